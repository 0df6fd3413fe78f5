package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// firstBetter says that node 1 serves better than all others.
type firstBetter struct{}

func (firstBetter) Healthier(a, b int32, _ []int32) bool { return a == 1 && b != 1 }
func (firstBetter) Recovered(int32) bool                 { return true }
func (firstBetter) DegradedFor(int32) time.Duration      { return 0 }
func (firstBetter) Stops(int32) bool                     { return false }

// clusterOf returns the metadata of a new cluster.
func clusterOf(t *testing.T, nodes int) *metafsm.Image {
	t.Helper()
	found := &metafsm.InitCluster{ClusterID: "c", MetaShard: 1}
	cmds := []metafsm.Command{found}
	for i := range nodes {
		name := fmt.Sprint("n", i+1)
		found.Members = append(found.Members, metafsm.Member{Name: name, ReplicaID: uint64(i + 1)})
		cmds = append(cmds, &metafsm.RegisterBroker{Name: name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	m := metafsm.New()
	for i, cmd := range cmds {
		raw, err := metafsm.Encode(cmd)
		require.NoError(t, err)
		res := m.Apply(uint64(i+1), raw)
		require.True(t, res.OK(), res.Message)
	}
	return m.Image()
}

// stopped knows which nodes stop.
type stopped struct {
	equalHealth
	nodes []int32
}

func (s stopped) Stops(node int32) bool { return slices.Contains(s.nodes, node) }

// Goal: nodes that are stopped one right after the other hand their leadership to one that stays,
// and not to one that has just gone: their shards would wait for it. Method: Raft still takes all
// replicas for present.
func TestWhoStopsIsNoSuccessor(t *testing.T) {
	m := clusterOf(t, 3)
	for _, c := range []struct {
		stops []int32
		heir  uint64
	}{{nil, 1}, {[]int32{1}, 2}, {[]int32{1, 2}, 0}} {
		f := &facts{image: m, shard: m.Shard(1), self: 3, last: 9, nodes: stopped{nodes: c.stops}, progress: make(map[uint64]raft.Progress)}
		for _, r := range f.shard.Replicas {
			f.progress[r.ReplicaID] = raft.Progress{ReplicaID: r.ReplicaID, Match: 9, Active: true}
		}
		f.assumeMembers()
		require.Equal(t, c.heir, f.successor(), "%v", c.stops)
	}
}

// Goal: a node that gives up its votes to stop is not given back what it has handed over, however
// well it serves: the other one could not let it go. Method: the better one of two nodes parts.
func TestWhoPartsGetsNoLeadership(t *testing.T) {
	m := clusterOf(t, 2)
	for parts, heir := range map[bool]uint64{false: 1, true: 0} {
		f := &facts{
			image: m, shard: m.Shard(1), self: 2, last: 9, nodes: firstBetter{},
			progress: map[uint64]raft.Progress{1: {ReplicaID: 1, Match: 9, Active: true}},
			parting:  func(node int32) bool { return parts && node == 1 },
		}
		f.assumeMembers()
		require.Equal(t, heir, f.better(), "parts: %t", parts)
	}
}
