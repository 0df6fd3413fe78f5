//go:build integration

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/sim"
)

// Goal: seeds run, and the result says how many and what they did.
func TestSimRunsSeeds(t *testing.T) {
	got := into[sim.Result](t, chronik(t, "", "sim", "--seeds", "1..4", "--json"))
	require.Equal(t, 4, got.Seeds)
	require.Empty(t, got.Failed)
	require.Positive(t, got.Steps)
	require.Positive(t, got.Checked)
	require.Positive(t, got.Counts["records acknowledged"])
	require.Contains(t, chronik(t, "", "sim", "--seed", "2").ok(t).out, "1 seeds, 0 failed")
}

// Goal: the trace of a seed is its steps, the same each time.
func TestSimTrace(t *testing.T) {
	args := []string{"sim", "--seed", "2", "--chaos", "50ms", "--trace"}
	a, b := chronik(t, "", args...).ok(t), chronik(t, "", args...).ok(t)
	require.Contains(t, a.out, "receive   replicas")
	require.Greater(t, len(b.out), len(a.out)/2)
	require.Equal(t, a.out[:len(a.out)/2], b.out[:len(a.out)/2])
}
