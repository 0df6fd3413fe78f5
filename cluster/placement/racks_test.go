package placement

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/metafsm"
)

var oneEach = Params{DataShardsPerNode: 1}

// grown returns a cluster whose nodes joined one by one, in the racks that the letters name.
func grown(t testing.TB, racks string) *rig {
	r := formed(t, 0)
	for n, rack := range racks {
		c := &metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", n+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel}
		if rack != '-' {
			c.Rack = string(rack)
		}
		r.must(c)
		r.settle(oneEach)
	}
	return r
}

func drawRacks(t *rapid.T) string { return rapid.StringMatching(`[a-d]{4,9}`).Draw(t, "racks") }

// racksOf returns the number of racks that a shard's staying members are in.
func racksOf(i *metafsm.Image, s *metafsm.Shard) int {
	seen := make(map[string]bool)
	for _, n := range stayingNodes(s) {
		seen[i.Broker(n).Rack] = true
	}
	return len(seen)
}

// Goal: however a cluster grew, a rebalance ends, also if it is interrupted, with every shard in as
// many racks as it has replicas or the cluster has racks, and with the same preferred leaders.
func TestRebalanceSpreadsShardsOverRacks(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		r := grown(t, drawRacks(rt))
		r.create("manual", 1, Request{Manual: [][]int32{{1, 2, 3}}})
		before := r.m.Image()
		r.evenOut()
		after := r.m.Image()
		for _, s := range after.Shards()[1:] {
			require.Len(rt, s.Replicas, 3)
			require.Equal(rt, min(3, Racks(after)), racksOf(after, s), "shard %d: %v", s.ID, s.Replicas)
			require.Equal(rt, before.Shard(s.ID).Replicas[0], s.Replicas[0])
		}
		for _, risk := range RackRisks(after) {
			require.True(rt, Racks(after) < SafeRacks || slices.Equal(risk.Shards, []uint64{1}), "%+v", risk)
		}
	})
}

// Goal: the successors that drain, remove and the controller choose keep a shard in as many racks
// as the other nodes allow.
func TestSuccessorsKeepTheSpreadOverRacks(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		racks := drawRacks(rt)
		r := grown(t, racks)
		r.evenOut()
		node := rapid.IntRange(1, len(racks)).Draw(rt, "node")
		left := []byte(racks[:node-1] + racks[node:])
		slices.Sort(left)
		want := min(3, len(slices.Compact(left)))
		how := rapid.SampledFrom([]string{"drain", "remove", "idle"}).Draw(rt, "how")
		if how != "drain" {
			r.must(&metafsm.FenceBroker{ID: int32(node), BootEpoch: 1, Fenced: true})
		}
		commands := Evacuate(r.m.Image(), int32(node), false, true, oneEach).Commands
		if how == "idle" {
			commands = []metafsm.Command{ReplaceIdle(r.m.Image(), func(*metafsm.Broker) bool { return true })}
		}
		require.NotEmpty(rt, commands)
		for _, c := range commands {
			if add, ok := c.(*metafsm.AddReplica); ok {
				r.must(add)
				old, _ := r.m.Image().Shard(add.Shard).Replica(int32(node))
				r.must(&metafsm.SetReplicaRole{Shard: add.Shard, ReplicaID: old.ReplicaID, Role: metafsm.Leaving})
				require.Equal(rt, want, racksOf(r.m.Image(), r.m.Image().Shard(add.Shard)), "shard %d", add.Shard)
			}
		}
	})
}

// Goal: a risk is reported exactly where the voters outside a rack are no majority.
func TestRackRisksEqualAModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		r := grown(t, rapid.StringMatching(`[a-c-]{1,7}`).Draw(rt, "racks"))
		r.create("single", 1, Request{Partitions: 1, Factor: 1})
		image := r.m.Image()
		var want, got []string
		for _, s := range image.Shards() {
			for _, rack := range []string{"a", "b", "c"} {
				outside := slices.DeleteFunc(nodesIn(s, metafsm.Voter), func(n int32) bool { return image.Broker(n).Rack == rack })
				if Racks(image) > 1 && len(outside) <= s.Voters()/2 {
					want = append(want, fmt.Sprint(rack, s.ID, s.Kind != metafsm.Meta && s.Factor == 1))
				}
			}
		}
		for _, risk := range RackRisks(image) {
			for _, id := range risk.Shards {
				got = append(got, fmt.Sprint(risk.Rack, id, risk.Unreplicated))
			}
		}
		require.ElementsMatch(rt, want, got)
	})
}

func TestMetadataHasFewerVotersIfOnlyThatSurvivesARack(t *testing.T) {
	t.Parallel()
	for racks, want := range map[string]int{"-----": 5, "aaaaa": 5, "aaabb": 5, "aaabc": 3, "aaaabc": 3, "aabbc": 5, "aabcd": 5, "aaabc-": 5} {
		image := grown(t, racks).m.Image()
		require.Equal(t, want, WantedVoters(image, image.Shard(1), Params{}), racks)
	}
}

// Goal: a shard that one topic's manual assignment put into a single rack gets no other partitions,
// neither new nor moved ones.
func TestManualAssignmentExposesNoOtherTopic(t *testing.T) {
	t.Parallel()
	r := grown(t, "abcaa")
	manual := r.create("manual", 1, Request{Manual: [][]int32{{1, 4, 5}}}).Shards[0]
	require.NotContains(t, r.create("other", 2, Request{Partitions: 30, Factor: -1}).Shards, manual)
	sizes := make(map[uint64]int64)
	for _, topic := range r.m.Image().SortedTopics() {
		for _, p := range topic.Partitions {
			sizes[p.ID] = 100 << 20
		}
	}
	for _, m := range EvenPartitions(r.m.Image(), sizes, oneEach) {
		require.NotEqual(t, manual, m.Command.To)
	}
}
