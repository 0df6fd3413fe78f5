package placement

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/metafsm"
)

// Goal: a plan that would cost something says what, and proposes nothing. Method:
// clusters in which it would. That accepted plans end is tested where they are
// carried out, in actors/control/membership.
func TestEvacuationIsRefusedInWords(t *testing.T) {
	three := formed(t, 3)
	three.settle(Params{DataShardsPerNode: 1, CoordinationShards: 1})
	three.must(&metafsm.SetLevel{Level: metafsm.MaxLevel})
	three.must(&metafsm.LabelBroker{ID: 2, Label: "kafka-2"})
	e := Evacuate(three.m.Image(), 2, false, true, Params{})
	require.Contains(t, e.Refused, "would be left with 2 replicas, and no other live broker can take over the replica of broker 2 (kafka-2)")
	require.Empty(t, e.Commands)
	require.False(t, e.Done())

	three.must(&metafsm.FenceBroker{ID: 1, BootEpoch: 1, Fenced: true})
	require.Empty(t, Evacuate(three.m.Image(), 1, true, false, Params{}).Refused, "the two others are a majority of two")
	require.Contains(t, Evacuate(three.m.Image(), 2, true, false, Params{}).Refused, "would lose its majority: without broker 2 (kafka-2) it would have 1 of 2 voters")
	three.must(&metafsm.FenceBroker{ID: 3, BootEpoch: 1, Fenced: true})
	require.Contains(t, Evacuate(three.m.Image(), 3, true, false, Params{}).Refused, "has 1 of its 3 voters, which is not a majority")

	one := formed(t, 1)
	one.settle(Params{DataShardsPerNode: 1, CoordinationShards: 1})
	require.Contains(t, Evacuate(one.m.Image(), 1, false, true, Params{}).Refused, "has the only replica of shard")
	require.True(t, new(Evacuation).Done())
}

// Goal: few shards are without a member at a time, and a successor is added
// before a member leaves.
func TestEvacuationIsPaced(t *testing.T) {
	r := formed(t, 4)
	r.settle(Params{DataShardsPerNode: 4, CoordinationShards: 4})
	e := Evacuate(r.m.Image(), 1, false, true, Params{})
	require.Empty(t, e.Refused)
	added := map[uint64]bool{}
	leaving := 0
	for _, c := range e.Commands {
		switch c := c.(type) {
		case *metafsm.AddReplica:
			require.NotEqual(t, int32(1), c.Node)
			added[c.Shard] = true
		case *metafsm.SetReplicaRole:
			require.True(t, added[c.Shard])
			leaving++
		}
		r.must(c)
	}
	require.Equal(t, evacuateAtOnce, leaving)
	require.Empty(t, MissingReplicas(r.m.Image()), "the controller adds no others")
	again := Evacuate(r.m.Image(), 1, false, true, Params{})
	require.Empty(t, again.Commands, "the same plan does not begin more")
	require.NotEmpty(t, again.Waiting)
}

// Goal: a plan that waits for a node which is away names it, and only then. It is not refused for the shards
// that have yet to begin, though no other node can take them.
func TestEvacuationWaitsForASuccessorThatIsAway(t *testing.T) {
	for _, shards := range []int{1, 4} {
		r := formed(t, 4)
		r.settle(Params{DataShardsPerNode: shards, CoordinationShards: 1})
		var successor *metafsm.AddReplica
		for _, c := range Evacuate(r.m.Image(), 1, false, true, Params{}).Commands {
			if add, ok := c.(*metafsm.AddReplica); ok {
				successor = add
			}
			r.must(c)
		}
		for away, what := range []string{
			"is waiting for its replacement to catch up",
			fmt.Sprintf("is waiting for its replacement on broker %d, which is unreachable: start or remove that node", successor.Node),
		} {
			r.must(&metafsm.FenceBroker{ID: successor.Node, BootEpoch: 1, Fenced: away == 1})
			e := Evacuate(r.m.Image(), 1, false, true, Params{})
			require.Empty(t, e.Refused)
			require.Empty(t, e.Commands)
			require.Contains(t, e.Waiting, fmt.Sprintf("shard %d: the replica on broker 1 %s", successor.Shard, what))
		}
	}
}

// Goal: afterwards no node is preferred by two shards more than another that
// could take one, every command is accepted, and a second plan is empty.
func TestPreferredLeadersAreEven(t *testing.T) {
	moved := 0
	rapid.Check(t, func(rt *rapid.T) {
		nodes := rapid.IntRange(1, 5).Draw(rt, "nodes")
		r := formed(t, nodes)
		for range rapid.IntRange(0, 12).Draw(rt, "shards") {
			set := rapid.Permutation([]int32{1, 2, 3, 4, 5}[:nodes]).Draw(rt, "set")
			if rapid.Bool().Draw(rt, "skewed") {
				set = []int32{1, 2, 3}[:min(3, nodes)]
			}
			r.must(&metafsm.CreateShard{ID: r.m.Image().NextShardID(), ShardKind: metafsm.Data, Nodes: set[:min(3, nodes)]})
		}
		for n := range nodes {
			if rapid.IntRange(0, 4).Draw(rt, "down") == 0 {
				r.must(&metafsm.FenceBroker{ID: int32(n + 1), BootEpoch: r.m.Image().Broker(int32(n + 1)).BootEpoch, Fenced: true})
			}
		}
		for _, p := range EvenLeaders(r.m.Image()) {
			require.NotEmpty(rt, p.Describe(r.m.Image()))
			r.must(&p.Command)
			moved++
		}
		i := r.m.Image()
		require.Empty(rt, EvenLeaders(i))
		count := map[int32]int{}
		for _, s := range i.Shards() {
			if s.Kind == metafsm.Data {
				count[s.Replicas[0].NodeID]++
			}
		}
		for _, s := range i.Shards() {
			first := i.Broker(s.Replicas[0].NodeID)
			if s.Kind != metafsm.Data || first.Fenced {
				continue
			}
			for _, m := range s.Replicas {
				if !i.Broker(m.NodeID).Fenced {
					liveCount := count[m.NodeID]
					require.LessOrEqual(rt, count[first.ID]-liveCount, 1, "shard %d could go from %d to %d", s.ID, first.ID, m.NodeID)
				}
			}
		}
	})
	require.Positive(t, moved)
}
