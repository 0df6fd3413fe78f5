package broker

import (
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/cluster/gossip"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft/rafttest"
	"chronik/wal"
	"chronik/wal/vfs"
)

// founded returns the metadata of a cluster that has come to life.
func founded(t *testing.T) *metafsm.Image {
	cmd, err := metafsm.Encode(&metafsm.InitCluster{ClusterID: "ours", MetaShard: MetaShard, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	require.NoError(t, err)
	m := metafsm.New()
	res := m.Apply(1, cmd)
	require.True(t, res.OK(), res.Message)
	return m.Image()
}

// Goal: a node leaves the cluster that it has founded only if most founders are in another one
// and nothing on its own disk comes from a leader. Method: one change at a time to a node of which
// all of that is true.
func TestOnlyAStillbornClusterIsLeft(t *testing.T) {
	t.Parallel()
	founders := []member{{"n1", 1}, {"n2", 2}, {"n3", 3}}
	for name, c := range map[string]struct {
		change    func(b *Broker)
		strangers []string
		last      uint64 // index in the log of the metadata
		left      bool
	}{
		"others formed another":     {strangers: []string{"n2", "n3"}, last: 3, left: true},
		"it has not started Raft":   {strangers: []string{"n2", "n3"}, left: true},
		"one may come":              {strangers: []string{"n2", "n4"}, last: 3},
		"a leader was there":        {strangers: []string{"n2", "n3"}, last: 4},
		"it is registered":          {strangers: []string{"n2", "n3"}, last: 3, change: func(b *Broker) { b.identity.NodeID = 1 }},
		"it has joined":             {strangers: []string{"n2", "n3"}, last: 3, change: func(b *Broker) { b.identity.Founders = nil }},
		"it founded a node's own":   {strangers: []string{"n2", "n3"}, last: 1, change: func(b *Broker) { b.identity.Founders = founders[:1] }},
		"it has the metadata":       {strangers: []string{"n2", "n3"}, last: 3, change: func(b *Broker) { b.node.Image.Store(founded(t)) }},
		"it has shards to recover":  {strangers: []string{"n2", "n3"}, last: 3, change: func(b *Broker) { b.pending.Shards = []pendingReplica{{Shard: 3}} }},
		"its metadata are empty":    {strangers: []string{"n2", "n3"}, last: 3, left: true, change: func(b *Broker) { b.node.Image.Store(metafsm.New().Image()) }},
		"nobody is known elsewhere": {last: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log, err := wal.Open(wal.Options{FS: vfs.NewMem(1), Dir: "wal", Logger: zerolog.Nop()})
			require.NoError(t, err)
			defer log.Close()
			b := &Broker{identity: identity{Name: "n1", ClusterID: "ours", MetaReplica: 1, Founders: founders}}
			b.storage.log = log
			b.net.strangers = make(map[string]string)
			for _, n := range c.strangers {
				b.net.heardOf(&gossip.Stranger{Name: n, ClusterID: "theirs"})
			}
			if c.last > 0 {
				require.NoError(t, rafttest.Append(log, MetaShard, 1, 1, nil, c.last, 0))
			}
			if c.change != nil {
				c.change(b)
			}
			require.Equal(t, c.left, b.isStillborn())
		})
	}
}
