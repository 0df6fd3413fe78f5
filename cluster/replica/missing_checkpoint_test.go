package replica

import (
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/raft/rafttest"
	"chronik/wal"
)

// Goal: a replica that lacks a file of its checkpoint, after damage of the file system or from a
// backup that was made while the node ran, is refused before it deletes records that only this
// file knows. Method: take files away, open, put them back, and open again.
func TestMissingCheckpointCostsNoRecords(t *testing.T) {
	const dir, aside = "/data/shards/s3/r1/checkpoint", "/data/aside"
	for missing, from := range map[string]int{"newest file": 1, "all files": 0} {
		t.Run(missing, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 1))
			entries := script(rng, 60)
			mem := newMem(t, 1)
			open := func(stop chan struct{}) (*host, error) {
				h := makeHost(t, rng, mem)
				h.data.opts.Partlog.SpillBytes = 4 << 10 // most partitions are small
				h.data.opts.Fatal = func(err error) { t.Logf("refused: %v", err) }
				_, err := h.data.Open(stop)
				return h, err
			}
			h, err := open(nil)
			require.NoError(t, err)
			for _, part := range [][2]int{{0, 30}, {30, 60}} {
				h.data.Apply(entries[part[0]:part[1]])
				h.mustCheckpoint(t)
			}
			require.NoError(t, rafttest.Cut(h.log, 3, 1, entries[59].Index))
			h.crash(false)

			names, err := mem.List(dir)
			require.NoError(t, err)
			require.Len(t, names, 2)
			require.NoError(t, mem.MkdirAll(aside))
			for _, name := range names[from:] {
				require.NoError(t, mem.Rename(filepath.Join(dir, name), filepath.Join(aside, name)))
			}
			stop := make(chan struct{})
			close(stop)
			h, err = open(stop)
			require.Error(t, err)
			require.ErrorIs(t, h.data.Load(), wal.ErrNotRetained)
			_ = h.data.Close()
			_ = h.log.Close()

			for _, name := range names[from:] {
				require.NoError(t, mem.Rename(filepath.Join(aside, name), filepath.Join(dir, name)))
			}
			h, err = open(nil)
			require.NoError(t, err)
			sameAsReplay(t, h, entries, 1, false)
			h.crash(false)
		})
	}
}

// installed is a log that begins with a snapshot of the state at index 40.
type installed struct{ Log }

func (installed) Snapshot(uint64, uint64) wal.SnapshotRecord {
	return wal.SnapshotRecord{Installed: true, Index: 40, StateIndex: 40}
}

// Goal: what a snapshot has brought must be in the checkpoint, or still with Raft: the log never had it.
func TestWhatASnapshotBroughtMustBeSomewhere(t *testing.T) {
	unsound := func(checkpoint uint64, staged bool) bool {
		return IsCorrupt(reaches(installed{}, func(uint64, uint64) bool { return staged }, 3, 1, "/data", checkpoint))
	}
	require.False(t, unsound(40, false))
	require.False(t, unsound(0, true))
	require.True(t, unsound(0, false))
	require.True(t, unsound(39, false))
}
