package simulation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/invariant"
)

// Goal: whatever fails on the way, the cluster becomes whole again, and nothing
// of what clients were told turns out wrong.
func TestSimulation(t *testing.T) {
	t.Parallel()
	const all = 30 // CI runs more, see make sim
	seeds := tier.Pick[uint64](t, 5, all)
	if testing.Short() || invariant.Enabled {
		seeds = min(seeds, 10)
	}
	total, met := make(map[string]int), make(map[string]int)
	for seed := uint64(1); seed <= seeds; seed++ {
		r, err := Run(seed, Options{})
		require.NoError(t, err)
		require.Positive(t, r.Checked, "seed %d", seed)
		for what, n := range r.Counts {
			total[what] += n
		}
		for what, n := range r.Met {
			met[what] += n
		}
		total["steps"] += r.Steps
	}
	t.Logf("over %d seeds: %v", seeds, total)
	if seeds < all {
		return // a sample need not contain every rare event
	}
	_, wrong := Unmet(met)
	require.Empty(t, wrong)
	for _, what := range []string{
		"transactions committed", "transactions aborted", "transaction forgotten", "copier replaced", "records copied", "call doubled",
		"topic deleted in a transaction", "call formation.promise", "node joined", "disk full", "write refused", "power cut in a job",
		"replica compared with history", "records deleted within an open transaction", "compacted without a replica",
		"checkpoint audited", "log file", "start without room",
		"group stable", "group upgraded", "member fenced", "setting changed",
	} {
		require.Positive(t, total[what], "no seed has: %s", what)
	}
}

// Goal: the same for a single node, which grows or has a second one for a while, and for five.
func TestOtherSizes(t *testing.T) {
	t.Parallel()
	for nodes, seeds := range map[int]uint64{1: tier.Pick[uint64](t, 2, 10), 5: tier.Pick[uint64](t, 1, 2)} {
		for seed := uint64(1); seed <= seeds; seed++ {
			r, err := Run(seed, Options{Nodes: nodes})
			require.NoError(t, err, "%d nodes", nodes)
			require.Positive(t, r.Checked, "%d nodes, seed %d", nodes, seed)
		}
	}
}

// Goal: a seed that fails can be run again, step by step.
func TestSameSeedSameTrace(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= tier.Pick[uint64](t, 1, 5); seed++ {
		a, err := Run(seed, Options{})
		require.NoError(t, err)
		b, err := Run(seed, Options{})
		require.NoError(t, err)
		require.Equal(t, a, b, "seed %d", seed)
	}
}
