package placement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
)

func always(*metafsm.Broker) bool { return true }

// Goal: a voter of the metadata is given up only if its node was away for long, a
// live node follows, a majority is there, and nobody else is leaving.
func TestReplaceVoter(t *testing.T) {
	r := formed(t, 3)
	r.settle(Params{DataShardsPerNode: 1, CoordinationShards: 1})
	r.join(4)
	r.must(&metafsm.AddReplica{Shard: 1, Node: 4})
	fence := func(id int32, fenced bool) {
		r.must(&metafsm.FenceBroker{ID: id, BootEpoch: 1, Fenced: fenced})
	}
	replace := func() *metafsm.SetReplicaRole { return ReplaceVoter(r.m.Image(), always) }
	meta := func() *metafsm.Shard { return r.m.Image().Shard(1) }
	require.Equal(t, 3, meta().Voters())
	require.Len(t, meta().Replicas, 4)
	require.Nil(t, replace(), "all are there")
	fence(2, true)
	require.Nil(t, ReplaceVoter(r.m.Image(), func(*metafsm.Broker) bool { return false }), "not for long")
	gone, _ := meta().Replica(2)
	want := &metafsm.SetReplicaRole{Shard: 1, ReplicaID: gone.ReplicaID, Role: metafsm.Leaving}
	require.Equal(t, want, replace())
	fence(4, true)
	require.Nil(t, replace(), "nobody follows")
	fence(4, false)
	r.must(&metafsm.CordonBroker{ID: 4, Cordoned: true})
	require.Nil(t, replace(), "who follows is drained")
	r.must(&metafsm.CordonBroker{ID: 4})
	fence(3, true)
	require.Nil(t, replace(), "no majority is there")
	fence(3, false)
	r.must(want)
	fence(1, true)
	require.Nil(t, replace(), "another is leaving")
}

// Goal: a node that comes back as another one, again and again, does not take a majority away
// from the others. Method: four nodes, of which one has lost its disk and its place is not
// cleared yet; and five, of which one is only away.
func TestFormerSelvesBringNoVotes(t *testing.T) {
	r := formed(t, 3)
	r.join(4)
	r.settle(Params{})
	wanted := func() int { return WantedVoters(r.m.Image(), r.m.Image().Shard(1), Params{}) }
	require.Equal(t, 3, wanted())
	r.must(&metafsm.FenceBroker{ID: 4, BootEpoch: 1, Fenced: true})
	r.join(5)
	require.Equal(t, 3, wanted(), "five are registered, four live")
	r.must(&metafsm.FenceBroker{ID: 4, BootEpoch: 1})
	require.Equal(t, 5, wanted())
	r.settle(Params{})
	require.Equal(t, 5, r.m.Image().Shard(1).Voters())
	r.must(&metafsm.FenceBroker{ID: 2, BootEpoch: 1, Fenced: true})
	require.Equal(t, 5, wanted(), "who is away keeps its vote")
}

// Goal: a cordoned node is given no shard, replica, leadership or partition, by
// whoever looks for a place; the metadata it has like every other node.
func TestCordonedNodesGetNothing(t *testing.T) {
	r := formed(t, 4)
	r.must(&metafsm.CordonBroker{ID: 2, Cordoned: true})
	require.True(t, MayGrow(r.m.Image()))
	r.settle(Params{})
	onlyMeta := func() {
		t.Helper()
		for _, s := range r.m.Image().Shards() {
			_, member := s.Replica(2)
			require.Equal(t, s.Kind == metafsm.Meta, member, "shard %d", s.ID)
		}
	}
	onlyMeta()
	require.Empty(t, EvenLeaders(r.m.Image()))
	for _, id := range r.create("t", 1, Request{Partitions: 12, Factor: 3}).Shards {
		_, member := r.m.Image().Shard(id).Replica(2)
		require.False(t, member)
	}
	_, err := NewPlanner(r.m.Image(), Params{}).Topic(Request{Manual: [][]int32{{1, 2, 3}}})
	require.ErrorContains(t, err, "lists broker 2, which is drained")
	r.must(&metafsm.RegisterBroker{Name: "n2", BootEpoch: 2, MaxLevel: metafsm.MaxLevel})
	require.True(t, r.m.Image().Broker(2).Cordoned, "also over a restart")
	require.Empty(t, MissingReplicas(r.m.Image()))
	onlyMeta()

	// Of three nodes one is drained: nothing is made with fewer replicas.
	three := formed(t, 3)
	three.must(&metafsm.CordonBroker{ID: 3, Cordoned: true})
	require.False(t, MayGrow(three.m.Image()))
	three.must(&metafsm.CordonBroker{ID: 3})
	three.settle(Params{})
	require.Contains(t, Evacuate(three.m.Image(), 3, false, true, Params{}).Refused, "no other live broker can take")

	// New partitions avoid shards that the drained node is about to leave.
	four := formed(t, 4)
	four.settle(Params{})
	four.must(&metafsm.CordonBroker{ID: 1, Cordoned: true})
	for _, id := range four.create("u", 1, Request{Partitions: 12, Factor: 3}).Shards {
		_, member := four.m.Image().Shard(id).Replica(1)
		require.False(t, member, "shard %d", id)
	}
}
