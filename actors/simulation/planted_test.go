//go:build planted

package simulation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/planted"
)

// caught is a bug and what the failure says that it makes.
type caught struct {
	bug  planted.Bug
	says string
}

// Goal: the simulation bites. Method: plant each bug, and run the same seeds
// with and without it.
func TestPlantedBugsAreCaught(t *testing.T) {
	catch(t, []caught{
		{planted.CheckpointUnsynced, ""},
		{planted.WatermarkAhead, ""},
		{planted.ProducersDropped, ""},
		{planted.OffsetReuse, ""},
		{planted.LostWakeUp, "waiting fetches are woken"},
		{planted.RetryNewOffset, "was acknowledged at"},
		{planted.ErrorAsSuccess, "acknowledged"},
		{planted.AfterLost, ""},
		{planted.UnlinkEarly, ""},
		{planted.HollowVoter, ""},
	})
}

// Goal: so does what it asks of transactions.
func TestPlantedBugsOfTransactionsAreCaught(t *testing.T) {
	catch(t, []caught{
		{planted.MarkerAgain, ""},
		{planted.EndAnsweredEarly, ""},
		{planted.CompleteEarly, ""},
		{planted.DecisionReversed, ""},
		{planted.StableAhead, ""},
		{planted.AbortedMissed, ""},
		{planted.ForgottenRead, ""},
		{planted.PendingDropped, ""},
		{planted.OffsetsBehind, ""},
	})
}

func catch(t *testing.T, bugs []caught) {
	const seeds = 600
	for _, c := range bugs {
		t.Run(string(c.bug), func(t *testing.T) {
			undo := planted.Plant(c.bug)
			defer undo()
			for seed := uint64(1); seed <= seeds; seed++ {
				_, err := Run(seed, Options{})
				if err == nil {
					continue
				}
				undo()
				t.Logf("seed %d: %.400v", seed, err)
				require.ErrorContains(t, err, c.says)
				_, err = Run(seed, Options{})
				require.NoError(t, err, "without the bug")
				return
			}
			t.Fatalf("not caught within %d seeds", seeds)
		})
	}
}
