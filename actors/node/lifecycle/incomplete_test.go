package lifecycle

import (
	"context"
	"errors"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/control/formation"
	"chronik/actors/node/core"
	"chronik/actors/node/core/coretest"
	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft/rafttest"
	"chronik/cluster/replica"
	"chronik/wal"
	"chronik/wal/vfs"
)

type realLog struct {
	*wal.LogStore
}

func (realLog) Rescue(context.Context, replica.DataOptions, replica.Rescue) error {
	return errors.ErrUnsupported
}

// founded returns the metadata of a cluster that has come to life.
func founded(t *testing.T) *metafsm.Image {
	cmd, err := metafsm.Encode(&metafsm.InitCluster{ClusterID: "ours", MetaShard: core.MetaShard, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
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
	founders := []formation.Founder{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}
	for name, c := range map[string]struct {
		change    func(l *Manager)
		strangers []string
		last      uint64 // index in the log of the metadata
		left      bool
	}{
		"others formed another":     {strangers: []string{"n2", "n3"}, last: 3, left: true},
		"it has not started Raft":   {strangers: []string{"n2", "n3"}, left: true},
		"one may come":              {strangers: []string{"n2", "n4"}, last: 3},
		"a leader was there":        {strangers: []string{"n2", "n3"}, last: 4},
		"it is registered":          {strangers: []string{"n2", "n3"}, last: 3, change: func(l *Manager) { l.Place.Load().NodeID = 1 }},
		"it has joined":             {strangers: []string{"n2", "n3"}, last: 3, change: func(l *Manager) { l.Place.Load().Founders = nil }},
		"it founded a node's own":   {strangers: []string{"n2", "n3"}, last: 1, change: func(l *Manager) { l.Place.Load().Founders = founders[:1] }},
		"it has the metadata":       {strangers: []string{"n2", "n3"}, last: 3, change: func(l *Manager) { l.Image.Store(founded(t)) }},
		"it has shards to recover":  {strangers: []string{"n2", "n3"}, last: 3, change: func(l *Manager) { l.pending = []datadir.PendingReplica{{Shard: 3}} }},
		"its metadata are empty":    {strangers: []string{"n2", "n3"}, last: 3, left: true, change: func(l *Manager) { l.Image.Store(metafsm.New().Image()) }},
		"nobody is known elsewhere": {last: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log, err := wal.Open(wal.Options{FS: vfs.NewMem(1), Dir: "wal", Logger: zerolog.Nop()})
			require.NoError(t, err)
			defer log.Close()
			l := newManager(&coretest.Peers{Strangers: c.strangers})
			l.Place.Store(&formation.Membership{ClusterID: "ours", MetaReplica: 1, Founders: founders})
			l.Log = realLog{LogStore: log}
			if c.last > 0 {
				require.NoError(t, rafttest.Append(log, core.MetaShard, 1, 1, nil, c.last, 0))
			}
			if c.change != nil {
				c.change(l)
			}
			require.Equal(t, c.left, l.isBootstrapIncomplete())
		})
	}
}
