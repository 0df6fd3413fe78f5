package placement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
)

// Goal: shards that were made with a member on a node that had died get another one, as those do
// whose new replica was never filled; replicas with data wait for their node. Method: five
// nodes, of which one goes; what the leaders of shards do is done by the test.
func TestReplaceIdle(t *testing.T) {
	r := formed(t, 5)
	p := Params{DataShardsPerNode: 2, CoordinationShards: 1}
	r.settle(p)
	var used uint64
	for _, s := range r.m.Image().Shards() {
		if _, member := s.Replica(5); member && s.Kind == metafsm.Data {
			used = s.ID
		}
	}
	r.must(&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{1}, Factor: 3, Shards: []uint64{used}})
	require.Nil(t, ReplaceIdle(r.m.Image(), always), "all are there")
	for _, s := range r.m.Image().Shards() { // one that is being filled
		if _, member := s.Replica(5); !member && s.Kind == metafsm.Data {
			r.must(&metafsm.AddReplica{Shard: s.ID, Node: 5})
			break
		}
	}
	r.must(&metafsm.FenceBroker{ID: 5, BootEpoch: 1, Fenced: true})
	require.Nil(t, ReplaceIdle(r.m.Image(), func(*metafsm.Broker) bool { return false }), "not for long")
	for range 100 {
		cmd := ReplaceIdle(r.m.Image(), always)
		if cmd == nil {
			break
		}
		r.must(cmd)
		for _, s := range r.m.Image().Shards() {
			for _, rep := range s.Replicas {
				switch {
				case rep.Role == metafsm.Leaving && s.Voters() >= 3:
					r.must(&metafsm.RemoveReplica{Shard: s.ID, ReplicaID: rep.ReplicaID})
				case rep.Role == metafsm.NonVoter && rep.NodeID != 5 && s.Voters() < 3:
					r.must(&metafsm.SetReplicaRole{Shard: s.ID, ReplicaID: rep.ReplicaID, Role: metafsm.Voter})
				}
			}
		}
	}
	require.Nil(t, ReplaceIdle(r.m.Image(), always), "it ends")
	for _, s := range r.m.Image().Shards() {
		if s.Kind == metafsm.Meta {
			continue
		}
		rep, member := s.Replica(5)
		require.Equal(t, s.ID == used, member && rep.Role != metafsm.Leaving, "shard %d: %+v", s.ID, s.Replicas)
		require.Equal(t, 3, s.Voters(), "shard %d: %+v", s.ID, s.Replicas)
	}
}
