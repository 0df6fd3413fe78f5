package partlog

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// sweepRig is a store whose partitions 1 and 2 share a spill file. The records of partition 1
// consist of the byte 'D' and get deleted.
type sweepRig struct {
	t      *testing.T
	mem    *vfs.Mem
	disk   *vfs.Fault
	s      *Store
	models map[uint64]*modelLog
}

func newSweepRig(t *testing.T, seed uint64, deletedBytes, keptBytes int) *sweepRig {
	r := &sweepRig{t: t, mem: vfs.NewMem(seed), models: map[uint64]*modelLog{1: {}, 2: {}}}
	r.open()
	mustAppend(t, mustCreate(t, r.s, 1, 0), r.models[1], testBatch(t, 1, deletedBytes, 1000, 'D'), 0)
	mustCreate(t, r.s, 2, 0)
	if keptBytes > 0 {
		mustAppend(t, r.s.Log(2), r.models[2], testBatch(t, 1, keptBytes, 1000, 'k'), 0)
	}
	mustFlush(t, r.s)
	require.True(t, r.holdsDeleted())
	return r
}

func (r *sweepRig) open(durable ...Durable) {
	r.disk = vfs.NewFault(r.mem)
	opts := testOptions(r.disk)
	opts.MaxSpillFiles = 8 // so that no flush merges a deleted extent with a live one
	r.s = mustOpen(r.t, opts, durable...)
}

func (r *sweepRig) drop() {
	r.s.Drop(1)
	delete(r.models, 1)
}

// trim deletes the records of partition 1, which goes on with another one.
func (r *sweepRig) trim() {
	m := r.models[1]
	m.logStart = m.end
	mustAppend(r.t, r.s.Log(1), m, testBatch(r.t, 1, 10, 1000, 'k'), 0)
	mustFlush(r.t, r.s)
	r.s.Log(1).AdvanceStart(m.logStart)
}

func (r *sweepRig) holdsDeleted() bool {
	for _, path := range listFiles(r.t, r.mem, r.s.opts.Dir) {
		b, err := readFile(r.mem, path)
		require.NoError(r.t, err)
		if bytes.Contains(b, []byte("DDDDDDDD")) {
			return true
		}
	}
	return false
}

// restart opens the store after a power loss, at a checkpoint of the models.
func (r *sweepRig) restart() {
	r.s.Close()
	r.mem.CrashTorn()
	var durable []Durable
	for id, m := range r.models {
		durable = append(durable, m.durable(id))
	}
	r.open(durable...)
}

// sweep checks that a sweep removes the deleted records and no others, and that the next one
// does not touch the disk.
func (r *sweepRig) sweep() {
	require.NoError(r.t, r.s.Sweep(r.t.Context()))
	require.False(r.t, r.holdsDeleted())
	broken := r.disk.Inject(vfs.Rule{Err: syscall.EIO})
	require.NoError(r.t, r.s.Sweep(r.t.Context()))
	require.Zero(r.t, broken.Fired())
	broken.Remove()
	for id, m := range r.models {
		checkLog(r.t, r.s.Log(id), m, 1000)
	}
	checkLayouts(r.t, r.s)
}

// Goal: deleted records leave the spill files without a further write or checkpoint, and a crash
// at any operation of the sweep loses nothing. Method: the sweep crashes at operation 1, 2, ...
// and is repeated after a restart.
func TestR10SweepRemovesDeletedRecords(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		deleted, kept int
		remove        func(*sweepRig)
	}{
		"dropped, alone in its file":   {500, 0, (*sweepRig).drop},
		"dropped, beside a small one":  {900, 20, (*sweepRig).drop},
		"dropped, beside a larger one": {20, 800, (*sweepRig).drop},
		"trimmed, alone in its file":   {500, 0, (*sweepRig).trim},
		"trimmed, beside a small one":  {700, 20, (*sweepRig).trim},
	} {
		t.Run(name, func(t *testing.T) {
			for k, crashed := 1, true; crashed; k++ {
				r := newSweepRig(t, uint64(k), c.deleted, c.kept)
				c.remove(r)
				mustFlush(t, r.s)
				r.disk.CrashAt(k)
				err := r.s.Sweep(t.Context())
				if crashed = r.disk.Crashed(); !crashed {
					require.NoError(t, err)
					require.Greater(t, k, 1, "there was nothing to sweep")
					r.sweep()
				}
				r.restart()
				r.sweep()
			}
		})
	}
}

// Goal: a sweep removes nothing that the last durable checkpoint needs.
func TestR10SweepWaitsForTheCheckpoint(t *testing.T) {
	t.Parallel()
	r := newSweepRig(t, 1, 500, 0)
	r.s.Log(1).AdvanceStart(r.models[1].end)
	require.NoError(t, r.s.BeginFlush().Run(t.Context())) // its checkpoint is never written
	require.NoError(t, r.s.Sweep(t.Context()))
	r.restart()
	checkLog(t, r.s.Log(1), r.models[1], 1000)
}

// Goal: a sweep that finds the disk full is repeated by the next call.
func TestSweepIsRepeatedAfterAFullDisk(t *testing.T) {
	t.Parallel()
	r := newSweepRig(t, 1, 900, 20)
	r.drop()
	mustFlush(t, r.s)
	full := r.disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Err: syscall.ENOSPC, Torn: true})
	require.ErrorIs(t, r.s.Sweep(t.Context()), syscall.ENOSPC)
	checkLog(t, r.s.Log(2), r.models[2], 1000)
	full.Remove()
	r.sweep()
	r.restart()
	r.sweep()
}
