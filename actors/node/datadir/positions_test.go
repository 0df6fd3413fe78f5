package datadir

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/raft"
	"chronik/wal/vfs"
)

// Goal: what other nodes have promised is read as it was written, and a file that cannot be read costs
// a node nothing but that.
func TestPromisesAreRead(t *testing.T) {
	t.Parallel()
	said := []raft.Promise{{Node: "n2", ShardID: 1, ReplicaID: 2, Term: 3, Match: 4, Commit: 5}}
	for name, c := range map[string]struct {
		file any
		want []raft.Promise
	}{
		"written":          {positions{positionsFormat, "n1", said}, said},
		"none":             {nil, nil},
		"newer":            {positions{positionsFormat + 1, "n1", said}, nil},
		"to a former node": {positions{positionsFormat, "n0", said}, nil},
		"damaged":          {"promises", nil},
		"of no nodes":      {positions{Format: positionsFormat}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := &Dir{Options: Options{FS: vfs.NewMem(1), Path: "/data"}, id: Identity{Name: "n1"}}
			require.NoError(t, d.FS.MkdirAll(d.Path))
			if c.file != nil {
				require.NoError(t, d.Save(positionsFile, c.file))
			}
			require.Equal(t, c.want, d.Positions())
		})
	}
}
