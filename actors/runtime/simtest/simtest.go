// Package simtest runs the simulation of an actor with many seeds.
package simtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/internal/tier"
	"chronik/wal/invariant"
)

// Run is the result of one seed.
type Run struct {
	Sim    *runtime.Sim
	Counts map[string]int // occurrences, by event
	Err    error          // violated invariant, if any
}

// Seeds runs the first many seeds, or the first few in the quick tier and in slow builds such as
// those with the race detector. Each event in happens must occur in at least one run: otherwise
// the seeds do not cover what they are meant to test.
func Seeds(t *testing.T, many, few uint64, run func(seed uint64) Run, happens ...string) {
	t.Helper()
	if few < many && tier.Pick(t, true, testing.Short() || invariant.Enabled) {
		many = few
	}
	total := make(map[string]int)
	for seed := uint64(1); seed <= many; seed++ {
		r := run(seed)
		require.NoError(t, r.Err, "seed %d", seed)
		for what, n := range r.Counts {
			total[what] += n
		}
		total["killed"] += r.Sim.Injected().Killed
	}
	t.Logf("over %d seeds: %v", many, total)
	for _, what := range happens {
		require.Positive(t, total[what], "nothing %s", what)
	}
}

// Repeats fails unless each of the first seeds produces the same run twice.
func Repeats(t *testing.T, seeds uint64, run func(seed uint64) Run) {
	t.Helper()
	for seed := uint64(1); seed <= seeds; seed++ {
		a, b := run(seed), run(seed)
		require.Equal(t, a.Sim.TraceHash(), b.Sim.TraceHash(), "seed %d", seed)
		require.Equal(t, a.Counts, b.Counts, "seed %d", seed)
	}
}
