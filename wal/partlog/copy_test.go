package partlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// chunksOf serves a log in small chunks, as the node with the given name.
func chunksOf(l *Log, name string) Source {
	return func(_ context.Context, from, to int64) (Chunk, error) {
		c, err := l.View().ReadChunk(from, to, 600)
		c.Origin.Node = name
		return c, err
	}
}

// startedRig returns an open rig that closes with the test.
func startedRig(t *testing.T, mem *vfs.Mem, fsys vfs.FS) *cleanRig {
	t.Helper()
	r := newCleanRig(t, mem)
	r.opts.FS = fsys
	require.NoError(t, r.begin())
	t.Cleanup(func() { r.s.Close() })
	return r
}

func plainRig(t *testing.T) *cleanRig {
	t.Helper()
	mem := vfs.NewMem(1)
	return startedRig(t, mem, mem)
}

// deletion writes a value and an aborted record, and several segments later their tombstone and marker.
func (r *cleanRig) deletion() {
	r.append(batch.None, 0, false, keyValue{"deleted", []byte("value")})
	r.append(batch.None, 5, true, keyValue{"other", []byte("aborted")})
	r.fillKeys(12, 1000)
	r.append(batch.None, 0, false, keyValue{"deleted", nil})
	r.end(5, false)
	r.fillKeys(12, 1000)
	require.NoError(r.t.(*testing.T), r.flush())
}

// purge cleans until all tombstones and markers in closed segments are gone.
func (r *cleanRig) purge() {
	for range 3 {
		r.now++
		_, err := r.clean(Cleaning{})
		require.NoError(r.t.(*testing.T), err)
	}
}

// R24. Goal: whichever replica each chunk comes from and whenever the replicas are cleaned, a copy
// that the splice admits is a valid compaction, and an undisturbed copy is always admitted.
func TestR24AdmittedCopiesAreValid(t *testing.T) {
	t.Parallel()
	admitted, rejected := 0, 0
	for seed := range uint64(120) {
		rng := rand.New(rand.NewPCG(seed, 24))
		rigs := []*cleanRig{plainRig(t), plainRig(t)}
		for _, r := range rigs {
			r.deletion()
			if rng.IntN(2) == 0 {
				r.purge()
			}
		}
		var splice Splice
		var got [][]byte
		var err error
		disturbed, at := false, 0
		for from := int64(0); from < rigs[0].all.end && err == nil; {
			switch rng.IntN(14) {
			case 0:
				at, disturbed = 1-at, true
			case 1:
				rigs[at].purge()
				disturbed = true
			}
			c, readErr := chunksOf(rigs[at].s.Log(1), fmt.Sprint(at))(t.Context(), from, rigs[0].all.end)
			require.NoError(t, readErr)
			err = splice.Admit(from, c)
			for b := range (&Read{Bufs: [][]byte{c.Batches}}).batches {
				got = append(got, b)
			}
			from = c.Next
		}
		if err != nil {
			require.ErrorIs(t, err, ErrCompacted)
			require.True(t, disturbed, "seed %d", seed)
			rejected++
			continue
		}
		admitted++
		require.Equal(t, rigs[0].truth(rigs[0].all.batches), rigs[0].truth(got), "seed %d", seed)
		open := false
		for _, b := range got {
			open = batch.Batch(b).IsTransactional() && !batch.Batch(b).IsControl() || open && !batch.Batch(b).IsControl()
		}
		require.False(t, open, "seed %d: a transaction has lost its marker", seed)
	}
	require.Greater(t, min(admitted, rejected), 10)
}

// R24. Goal: a log knows where it lacks records, also after a restart and when it got them from
// another replica instead of its own cleaner.
func TestR24CompleteFrom(t *testing.T) {
	t.Parallel()
	for name, thin := range map[string]func(t *testing.T, r *cleanRig){
		"cleaned": func(_ *testing.T, r *cleanRig) { r.purge() },
		"rebuilt": func(t *testing.T, r *cleanRig) {
			peer := plainRig(t)
			peer.deletion()
			peer.purge()
			_, err := r.s.Log(1).Rebuild(t.Context(), []Range{{0, 1}}, chunksOf(peer.s.Log(1), "peer"), nil)
			require.NoError(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := plainRig(t)
			r.deletion()
			completeFrom := func(offset int64) bool {
				ok, err := r.s.Log(1).Freeze().CompleteFrom(offset)
				require.NoError(t, err)
				return ok
			}
			require.True(t, completeFrom(0))
			thin(t, r)
			const marker = 27
			for range 2 {
				require.True(t, completeFrom(r.all.end-4))
				require.False(t, completeFrom(marker))
				require.False(t, completeFrom(0))
				r.s.Close()
				require.NoError(t, r.begin())
			}
		})
	}
}

// R24. Goal: a part of a log is not replaced if either replica has compacted what follows.
func TestR24MendRejectsCompactedLogs(t *testing.T) {
	t.Parallel()
	for _, purged := range []string{"local", "peer"} {
		local, peer := plainRig(t), plainRig(t)
		local.deletion()
		peer.deletion()
		segs := local.s.Log(1).View().files.segs
		bad := segs[searchSegments(segs, 26)] // has the tombstone
		if purged == "peer" {
			peer.purge()
		} else {
			local.purge()
			bad = local.s.Log(1).View().files.segs[0]
		}
		_, err := local.s.Log(1).Repair(t.Context(), []Range{{bad.base, bad.end}}, chunksOf(peer.s.Log(1), "peer"), nil)
		require.ErrorIs(t, err, ErrCompacted, purged)
		local.check()
	}
}

// R24. Goal: a rebuild that is interrupted anywhere never serves the peer's old value without the
// tombstone that was removed locally. Method: a crash at operation 1, 2, ...
func TestR24CrashWhileRebuilding(t *testing.T) {
	t.Parallel()
	peer := plainRig(t)
	peer.deletion()
	offline := 0
	for k, crashed := 1, true; crashed; k++ {
		mem := vfs.NewMem(uint64(k))
		fault := vfs.NewFault(mem)
		r := startedRig(t, mem, fault)
		r.deletion()
		r.purge()
		fault.CrashAt(k)
		_, err := r.s.Log(1).Rebuild(t.Context(), []Range{{0, 1}}, chunksOf(peer.s.Log(1), "peer"), nil)
		if crashed = fault.Crashed(); !crashed {
			require.NoError(t, err)
		}
		r.s.Close()
		[]func(){mem.Crash, mem.CrashTorn, mem.Kill}[k%3]()
		r.opts.FS, r.opts.Files = mem, NewFileCache(4)
		require.NoError(t, r.begin())
		l := r.s.Log(1)
		if _, err := readAll(l.View(), 0, 700); err != nil {
			require.ErrorIs(t, err, errPartlyRebuilt, "crash at %d", k)
			require.NotNil(t, l.Damage())
			offline++
			repair(t, l, chunksOf(peer.s.Log(1), "peer"))
		}
		r.check()
	}
	require.Positive(t, offline)
}

// R24. Goal: a rebuild whose source removes a tombstone halfway fails and leaves the log offline.
func TestR24RebuildNoticesPurgedSource(t *testing.T) {
	t.Parallel()
	r, peer := plainRig(t), plainRig(t)
	r.deletion()
	peer.deletion()
	l := r.s.Log(1)
	_, err := l.Rebuild(t.Context(), []Range{{0, 1}}, func(ctx context.Context, from, to int64) (Chunk, error) {
		if from > 18 {
			peer.purge()
		}
		return chunksOf(peer.s.Log(1), "peer")(ctx, from, to)
	}, nil)
	require.ErrorIs(t, err, ErrCompacted)
	_, err = readAll(l.View(), 0, 700)
	require.ErrorIs(t, err, errPartlyRebuilt)
	_, err = r.clean(Cleaning{})
	require.ErrorIs(t, err, errPartlyRebuilt)
	repair(t, l, chunksOf(peer.s.Log(1), "peer"))
	r.check()
}

// R24. Goal: a frozen view reads one set of files, also if it was taken before they were listed.
func TestR24FrozenViewOutlivesPurge(t *testing.T) {
	t.Parallel()
	r := plainRig(t)
	r.deletion()
	r.s.Close()
	require.NoError(t, r.begin())
	defer r.s.Pin()()
	f := r.s.Log(1).Freeze()
	var read Read
	defer read.Release()
	var got []byte
	for at := int64(0); at < r.all.end; at = read.Next {
		require.NoError(t, f.Read(&read, at, 1))
		got = append(got, read.Bufs[0]...)
		r.purge()
	}
	require.Equal(t, r.all.read(0, math.MaxInt, true, math.MaxInt64), got)

	_, err := r.s.Replace(1, 0)
	require.NoError(t, err)
	require.True(t, errors.Is(f.Read(&read, 0, 1), ErrChanged))
}
