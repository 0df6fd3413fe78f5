package simulation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/invariant"
)

// Goal: whatever fails on the way, the cluster becomes whole again, and nothing
// of what clients were told turns out wrong.
func TestSimulation(t *testing.T) {
	t.Parallel()
	seeds := uint64(100) // CI runs more, see make sim
	if testing.Short() || invariant.Enabled {
		seeds = 15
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
	_, wrong := Unmet(met)
	require.Empty(t, wrong)
	for _, what := range []string{
		"transactions committed", "transactions aborted", "transaction forgotten", "copier replaced", "records copied", "call doubled",
		"topic deleted in a transaction", "call formation.promise", "node joined", "disk full", "write refused", "power cut in a job",
	} {
		require.Positive(t, total[what], "no seed has: %s", what)
	}
}

// Goal: a seed that fails can be run again, step by step.
func TestSameSeedSameTrace(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= 10; seed++ {
		a, err := Run(seed, Options{})
		require.NoError(t, err)
		b, err := Run(seed, Options{})
		require.NoError(t, err)
		require.Equal(t, a, b, "seed %d", seed)
	}
}

// Goal: what was found once stays found. Each seed had failed in the code of its
// time; the events of a seed change with the code, so that the tests beside the
// fixed code tell more.
func TestSeedsThatFailed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		seed uint64
		was  string
	}{
		{76, "a partition taken for damaged: a snapshot's view was older than a trim and the first look at the files"},
		{64, "a group that loaded for ever: its log had been compacted, which the coordinator took for a gap"},
	} {
		_, err := Run(c.seed, Options{})
		require.NoError(t, err, c.was)
	}
}
