package changes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/shards/progress"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
)

// stopCase is a cluster with the metadata shard and data shard 2, from which node 1 is stopped.
type stopCase struct {
	name     string
	nodes    int
	replicas []int32 // of shard 2
	leaving  int32   // its replica on this node, if any, is being replaced by one on the last node
	// spoil changes the second sample of shard 2; both show current replicas otherwise.
	spoil    func(*progress.Shard)
	unusable int32
	allow    bool
	want     string // in the reasons; empty if the node can be stopped
	warns    string
}

func (c *stopCase) facts(t *testing.T) *stopFacts {
	t.Helper()
	m, apply := metatest.New(t)
	founding := &metafsm.InitCluster{ClusterID: "c", MetaShard: 1}
	for i := range c.nodes {
		founding.Members = append(founding.Members, metafsm.Member{Name: fmt.Sprint("n", i+1), ReplicaID: uint64(i + 1)})
	}
	apply(founding)
	for _, member := range founding.Members {
		apply(&metafsm.RegisterBroker{Name: member.Name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: c.replicas})
	if old, ok := m.Image().Shard(2).Replica(c.leaving); ok {
		apply(&metafsm.AddReplica{Shard: 2, Node: int32(c.nodes)})
		apply(&metafsm.SetReplicaRole{Shard: 2, ReplicaID: old.ReplicaID, Role: metafsm.Leaving})
	}
	sample := func(ms int64) map[uint64]progress.Shard {
		out := make(map[uint64]progress.Shard)
		for _, s := range m.Image().Shards() {
			p := progress.Shard{ID: s.ID, Term: 5, Leader: s.Replicas[0].ReplicaID, Last: 100}
			for _, r := range s.Replicas {
				p.Replicas = append(p.Replicas, progress.Replica{ID: r.ReplicaID, NodeID: r.NodeID, Match: 100, InSync: true, ContactMs: ms})
			}
			out[s.ID] = p
		}
		return out
	}
	f := &stopFacts{
		image: m.Image(), node: 1, allowSingle: c.allow, first: sample(1000), last: sample(1150),
		usable: func(_ uint64, node int32) bool { return node != c.unusable },
	}
	if c.spoil != nil {
		p := f.last[2]
		c.spoil(&p)
		f.last[2] = p
	}
	return f
}

// Goal: a node may be stopped only if the remaining voters have proved to be a quorum.
func TestStopCheckFailsClosed(t *testing.T) {
	t.Parallel()
	three := []int32{1, 2, 3}
	behind := func(p *progress.Shard) { p.Replicas[1].Match = 99 }
	for _, c := range []stopCase{
		{name: "healthy", nodes: 3, replicas: three},
		{name: "in sync but behind", nodes: 3, replicas: three, spoil: behind, want: "shards 2 would have no quorum: their replicas on nodes 2 "},
		{name: "just failed", nodes: 3, replicas: three, spoil: func(p *progress.Shard) { p.Replicas[2].ContactMs = 990 }, want: "nodes 3 "},
		{name: "stopping or corrupt", nodes: 3, replicas: three, unusable: 3, want: "shards 1 2 would have no quorum"},
		{name: "the node itself is down", nodes: 3, replicas: three, unusable: 1},
		{name: "new term", nodes: 3, replicas: three, spoil: func(p *progress.Shard) { p.Term++ }, want: "shards 2 is unknown"},
		{name: "silent leader", nodes: 3, replicas: three, spoil: func(p *progress.Shard) { *p = progress.Shard{} }, want: "shards 2 is unknown"},
		{name: "not its shard", nodes: 5, replicas: []int32{2, 3, 4}, spoil: behind},
		{name: "five metadata voters", nodes: 5, replicas: three, unusable: 5},
		{name: "another voter is leaving", nodes: 5, replicas: three, leaving: 2, want: "nodes 2, 5 "},
		{name: "it is leaving", nodes: 5, replicas: three, leaving: 1},
		{name: "not yet replicated", nodes: 3, replicas: []int32{1}, allow: true, want: "too few other voters"},
		{name: "two nodes", nodes: 2, replicas: []int32{1, 2}, warns: "SIGTERM"},
		{name: "two nodes, one behind", nodes: 2, replicas: []int32{1, 2}, spoil: behind, want: "nodes 2 "},
		{name: "one node", nodes: 1, replicas: []int32{1}, want: "--allow-single-replica"},
		{name: "one node, allowed", nodes: 1, replicas: []int32{1}, allow: true, warns: "offline"},
	} {
		check := c.facts(t).judge()
		require.Equal(t, c.want == "", check.CanStop, "%s: %+v", c.name, check)
		require.Contains(t, strings.Join(check.Reasons, "\n"), c.want, c.name)
		require.Contains(t, strings.Join(check.Warnings, "\n"), c.warns, c.name)
	}
}
