package handlers

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/control/leaders"
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// Goal: a follower that is still importing a moved partition does not serve it. Its log has records
// by then, but no last stable offset and no aborted transactions.
func TestFollowerServesOnlyOpenPartitions(t *testing.T) {
	t.Parallel()
	store, err := partlog.Open(partlog.Options{FS: vfs.NewMem(1), Dir: "/d"}, nil)
	require.NoError(t, err)
	defer store.Close()
	importing, err := store.Create(7, 0)
	require.NoError(t, err)

	role := new(commit.RoleCell)
	sim := runtime.NewSim(1, runtime.SimOptions{Policy: runtime.FIFO, TimerRace: -1})
	_, err = sim.System().Spawn(runtime.Props{Name: "commit/1", New: func() runtime.Actor {
		return commit.New(commit.Options{
			ShardID: 1, Role: role, OnRole: func(commit.Role) {}, Metrics: commit.NewMetrics(prometheus.NewRegistry()),
			NewProposer: func(func(uint64)) commit.Proposer { return nil },
			Leader:      func() raft.LeaderInfo { return raft.LeaderInfo{Term: 3, LeaderID: 2} },
		})
	}})
	require.NoError(t, err)
	require.True(t, sim.RunUntil(1000, func() bool { return role.Load().Leader == 2 }))

	var table partition.Table
	handle := &partition.Handle{ID: 7, Shard: 1, Role: role, FindLog: store.Log}
	table.Put(handle)
	c := fetchCall{h: &Handler{opts: Options{Config: Config{RackAware: true, Rack: "a"}, Partitions: &table, Leaders: new(leaders.Table)}}}
	c.req.RackID = []byte("a")
	topic := &metafsm.Topic{Partitions: []metafsm.Partition{{ID: 7, Shard: 1}}}

	_, _, _, code := c.findReplica(topic, 0)
	require.Equal(t, kerr.NotLeaderForPartition, code)
	handle.MarkOpen()
	_, _, served, code := c.findReplica(topic, 0)
	require.Nil(t, code)
	require.Same(t, importing, served)
}
