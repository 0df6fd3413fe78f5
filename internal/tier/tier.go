// Package tier tells a test which of the two test tiers it runs in. "go test ./..." is the
// quick tier. The build tag "integration" selects the integration tier, which runs every test
// at full depth.
//
// A file that holds only integration tests has "//go:build integration". An integration test
// in any other file calls [Integration]. A test that samples its seeds or crash points in the
// quick tier calls [Pick]. Both functions mark the test in the output of "go test -v", which
// is how .ci/integration finds the tests that the quick tier did not run in full.
package tier

import (
	"sync"
	"testing"
)

// marked holds the tests that are marked already: Pick may be called in a loop.
var marked sync.Map

// Integration skips the test in the quick tier.
func Integration(t testing.TB) {
	t.Helper()
	if Pick(t, true, false) {
		t.Skip("integration test: run with -tags integration")
	}
}

// Pick returns quick in the quick tier and full in the integration tier.
func Pick[T any](t testing.TB, quick, full T) T {
	if integration {
		return full
	}
	if _, again := marked.LoadOrStore(t, true); !again {
		t.Attr("tier", "reduced")
	}
	return quick
}
