package membership

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// joinRacks registers a node for each letter in the rack that it names.
func (w *world) joinRacks(racks string) {
	for n, rack := range racks {
		w.apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", n+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel, Rack: string(rack)})
		w.up[int32(n+1)] = true
	}
}

// metaIsExposed reports whether the metadata shard loses its quorum with one rack.
func (w *world) metaIsExposed() bool {
	for _, risk := range placement.RackRisks(w.m.Image()) {
		if risk.Shards[0] == 1 {
			return true
		}
	}
	return false
}

// Goal: wherever the voters began, a few demotions spread them so that they survive the loss of any
// rack, and the replacement of a voter keeps that if its rack has another node.
func TestMetadataVotersSpreadOverRacks(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorldOf(rt, 3)
		w.params.MetaVoters = 5
		racks := rapid.StringMatching(`[a-d]{3,8}`).Draw(rt, "racks")
		if rapid.Bool().Draw(rt, "voters were chosen without racks") {
			w.joinRacks("aaaaaaaa"[:len(racks)])
			w.calm()
		}
		w.joinRacks(racks)
		w.calm()
		for demoted := 0; ; demoted++ {
			s := w.m.Image().Shard(1)
			crowded := placement.CrowdedVoters(w.m.Image(), s, w.params)
			if len(crowded) == 0 {
				break
			}
			require.Less(rt, demoted, 4)
			r, _ := s.Replica(rapid.SampledFrom(crowded).Draw(rt, "demoted"))
			w.apply(&metafsm.SetReplicaRole{Shard: 1, ReplicaID: r.ReplicaID, Role: metafsm.Leaving})
			w.calm()
		}
		if placement.Racks(w.m.Image()) < placement.SafeRacks {
			return
		}
		require.False(rt, w.metaIsExposed())

		gone, spare := w.node(), false
		for _, r := range w.m.Image().Shard(1).Replicas {
			spare = spare || r.Role == metafsm.NonVoter && r.NodeID != gone && racks[r.NodeID-1] == racks[gone-1]
		}
		w.up[gone] = false
		w.fence(gone)
		if c := placement.ReplaceVoter(w.m.Image(), func(*metafsm.Broker) bool { return true }); c != nil && spare {
			w.apply(c)
			w.calm()
			require.False(rt, w.metaIsExposed())
		}
	})
}

// Goal: a vote waits for a node in a better rack that is still catching up.
func TestPromotionWaitsForABetterRack(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorldOf(rt, 3)
		w.params.MetaVoters = 5
		w.joinRacks("abcaab")
		for w.grow() {
			continue
		}
		w.elect(w.groups[1])
		slow, _ := w.m.Image().Shard(1).Replica(6)
		for range 20 {
			w.look(1, w.m.Image(), func(r uint64) bool { return r != slow.ReplicaID }, taken)
		}
		w.calm()
		require.Equal(rt, 5, w.m.Image().Shard(1).Voters())
		require.False(rt, w.metaIsExposed())
	})
}
