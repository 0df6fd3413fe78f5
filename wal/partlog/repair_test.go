package partlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// sourceOf is a healthy replica: it answers some batches at a time.
func sourceOf(m *modelLog) Source {
	return func(_ context.Context, from, to int64) (Chunk, error) {
		c := Chunk{Batches: m.read(from, 700, true, to), Next: to}
		for b := range (&Read{Bufs: [][]byte{c.Batches}}).batches {
			c.Next = b.NextOffset()
		}
		return c, nil
	}
}

// repair verifies and mends until nothing is found.
func repair(t *testing.T, l *Log, source Source) (mended int64) {
	t.Helper()
	for range 4 {
		known := l.Damage()
		found, err := l.Verify(t.Context(), nil)
		require.NoError(t, err)
		if found.Damage == nil {
			if !l.Heal(known) {
				t.Fatal("damage was found beside")
			}
			return mended
		}
		if l.Damage() == nil {
			t.Fatal("damage was not reported")
		}
		n, err := l.Repair(t.Context(), found.Bad, source, nil)
		if errors.Is(err, ErrCompacted) {
			n, err = l.Rebuild(t.Context(), found.Bad, source, nil)
		}
		require.NoError(t, err)
		mended += n
	}
	t.Fatal("damage is still found")
	return 0
}

// mendRig is a store with segments, a spill chain and two epochs.
func mendRig(t *testing.T, mem *vfs.Mem) *rig {
	t.Helper()
	r := newRig(t, mem, mem)
	r.opts.SegmentBytes = 2048
	require.NoError(t, r.open())
	r.create()
	r.create()
	for i := range 24 {
		r.append(1, 2, 150+10*i, int32(i/12)-int32((i-1)/12))
		r.append(2, 1, 20, 0)
	}
	require.NoError(t, r.flush())
	for range 3 {
		r.append(1, 2, 60, 0)
		r.append(2, 1, 30, 1)
		require.NoError(t, r.flush())
	}
	r.s.Close()
	return r
}

// reopen opens the files of r in mem.
func (r *rig) reopen(t *testing.T, mem *vfs.Mem) *rig {
	t.Helper()
	c := newRig(t, mem, mem)
	c.opts.SegmentBytes = r.opts.SegmentBytes
	c.live, c.ckpt, c.nextID, c.clock = cloneModels(r.live), cloneModels(r.ckpt), r.nextID, r.clock
	require.NoError(t, c.open())
	return c
}

// Goal: whatever happens to files, verification finds it, and a partition that
// was mended from a healthy replica is whole, takes records, and stays whole
// over a restart. An index that lies is made anew. Method: flip a bit, cut or
// remove each file in turn, mend, compare with the model.
func TestMendedPartitionIsWhole(t *testing.T) {
	mem := vfs.NewMem(1)
	r := mendRig(t, mem)
	mended, indexes := 0, 0
	for i, path := range listFiles(t, mem, "/data") {
		info, err := mem.Stat(path)
		require.NoError(t, err)
		for j, hurt := range []func(fsys vfs.FS){
			func(fsys vfs.FS) { flipBit(t, fsys, path, info.Size/2, i%8) },
			func(fsys vfs.FS) { flipBit(t, fsys, path, info.Size/7, i%8) },
			func(fsys vfs.FS) { writeWhole(t, fsys, path, readWhole(t, fsys, path)[:info.Size/3]) },
			func(fsys vfs.FS) {
				require.NoError(t, fsys.Remove(path))
			},
		} {
			c := mem.Clone()
			hurt(c)
			x := r.reopen(t, c)
			found := false
			for _, id := range x.ids() {
				v, err := x.s.Log(id).Verify(t.Context(), nil)
				require.NoError(t, err)
				indexes += v.Indexes
				if v.Damage == nil {
					continue
				}
				found = true
				repair(t, x.s.Log(id), sourceOf(x.live[id]))
				mended++
			}
			if isLog := strings.HasSuffix(path, logSuffix) || strings.HasSuffix(path, spillSuffix); found != isLog && (isLog || found) && j != 3 {
				// A spill file may hold nothing of use, or lose its directory. The end of
				// a segment may be in a spill file, too: open has cut it off then.
				now, err := c.Stat(path)
				cut := err == nil && j < 2 && now.Size <= info.Size/[]int64{2, 7}[j]
				if !strings.HasSuffix(path, spillSuffix) && !cut {
					t.Fatalf("%s, %d: damage found: %t", path, j, found)
				}
			}
			x.check(1000)
			for range 2 {
				for _, id := range x.ids() {
					x.append(id, 2, 300, 0)
				}
				require.NoError(t, x.flush())
			}
			x.check(1000)
			x.s.Close()
			c.Crash()
			x = x.reopen(t, c)
			for _, id := range x.ids() {
				if v, err := x.s.Log(id).Verify(t.Context(), nil); err != nil || v.Damage != nil || v.Indexes > 0 {
					t.Fatalf("%s, %d: after a restart: %+v, %v", path, j, v, err)
				}
			}
			x.check(1000)
			x.s.Close()
		}
	}
	if mended < 20 || indexes < 5 {
		t.Fatalf("%d partitions were mended, %d indexes made anew", mended, indexes)
	}
}

// Goal: R10: a crash at any operation of a mend leaves a partition that can be
// mended again, and nothing but the truth is read. Method: crash at operation
// 1, 2, ... in three ways.
func TestR10CrashWhileMending(t *testing.T) {
	base := vfs.NewMem(1)
	r := mendRig(t, base)
	flipBit(t, base, "/data/s1/r1/p1/00000000000000000000.log", 200, 3)
	for _, path := range listFiles(t, base, "/data/s1/r1/spill") {
		flipBit(t, base, path, 40, 1)
	}
	for name, crash := range map[string]func(*vfs.Mem){
		"power loss": (*vfs.Mem).Crash, "torn": (*vfs.Mem).CrashTorn, "kill": (*vfs.Mem).Kill,
	} {
		t.Run(name, func(t *testing.T) {
			for k := 1; ; k += sampled(t, 2) {
				mem := base.Clone()
				fault := vfs.NewFault(mem)
				x := newRig(t, mem, fault)
				x.opts.SegmentBytes = r.opts.SegmentBytes
				x.live, x.ckpt, x.nextID, x.clock = cloneModels(r.live), cloneModels(r.ckpt), r.nextID, r.clock
				require.NoError(t, x.open())
				fault.CrashAt(k)
				if found, err := x.s.Log(1).Verify(t.Context(), nil); err == nil {
					x.s.Log(1).Repair(t.Context(), found.Bad, sourceOf(x.live[1]), nil)
				}
				x.s.Close()
				crashed := fault.Crashed()
				crash(mem)
				x = r.reopen(t, mem)
				for _, id := range x.ids() {
					if _, ok := readsOnlyTruth(x.s.Log(id), x.live[id]); !ok {
						t.Fatalf("crash at %d: partition %d differs", k, id)
					}
					repair(t, x.s.Log(id), sourceOf(x.live[id]))
				}
				x.check(1000)
				x.s.Close()
				if !crashed {
					t.Logf("less than %d operations", k)
					return
				}
			}
		})
	}
}

// Goal: what does not belong into the partition is refused, whatever the other
// side sends, and the partition stays damaged. So do offsets that no checkpoint
// holds.
func TestMendRefusesWhatDoesNotFit(t *testing.T) {
	mem := vfs.NewMem(1)
	r := mendRig(t, mem)
	flipBit(t, mem, "/data/s1/r1/p1/00000000000000000000.log", 200, 3)
	x := r.reopen(t, mem)
	defer x.s.Close()
	l := x.s.Log(1)
	found, err := l.Verify(t.Context(), nil)
	if err != nil || len(found.Bad) != 1 {
		t.Fatalf("%+v, %v", found, err)
	}
	good := sourceOf(x.live[1])
	change := func(f func(b batch.Batch)) Source {
		return func(ctx context.Context, from, to int64) (Chunk, error) {
			c, err := good(ctx, from, to)
			if len(c.Batches) > 0 {
				c.Batches = bytes.Clone(c.Batches)
				f(c.Batches)
			}
			return c, err
		}
	}
	for name, source := range map[string]Source{
		"flipped": change(func(b batch.Batch) { b[len(b)-1] ^= 1 }),
		"epoch":   change(func(b batch.Batch) { b.SetLeaderEpoch(77) }),
		"offset":  change(func(b batch.Batch) { b.SetBaseOffset(b.BaseOffset() + 1) }),
		"beyond":  change(func(b batch.Batch) { b.SetBaseOffset(math.MaxInt32) }),
		"no step": func(_ context.Context, from, _ int64) (Chunk, error) { return Chunk{Next: from}, nil },
		"garbage": func(_ context.Context, _, to int64) (Chunk, error) {
			return Chunk{Batches: []byte("garbage"), Next: to}, nil
		},
	} {
		if _, err := l.Repair(t.Context(), found.Bad, source, nil); !errors.Is(err, ErrUnfit) {
			t.Fatalf("%s: %v", name, err)
		}
		if again, err := l.Verify(t.Context(), nil); err != nil || again.Damage == nil || l.Damage() == nil {
			t.Fatalf("%s: %+v, %v", name, again, err)
		}
	}
	for _, path := range listFiles(t, mem, "/data/s1/r1/p1") {
		if strings.HasSuffix(path, repairSuffix) {
			t.Fatalf("%s is left", filepath.Base(path))
		}
	}
	end := x.live[1].end
	x.append(1, 2, 100, 0)
	if _, err := l.Repair(t.Context(), []Range{{From: end, To: end + 1}}, good, nil); !errors.Is(err, ErrNotCheckpointed) {
		t.Fatal(err)
	}
	repair(t, l, good)
	x.check(1000)
}

// Goal: a partition is mended while it is appended to, flushed, compacted and
// read, and nobody reads anything but the truth.
func TestMendBesideEverything(t *testing.T) {
	mem := vfs.NewMem(1)
	r := mendRig(t, mem)
	rng := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // a seeded test
	for range 10 {
		c := mem.Clone()
		for _, path := range listFiles(t, c, "/data/s1/r1/p1") {
			if info, err := c.Stat(path); err == nil && strings.HasSuffix(path, logSuffix) && rng.IntN(2) == 0 {
				flipBit(t, c, path, rng.Int64N(info.Size), rng.IntN(8))
			}
		}
		x := r.reopen(t, c)
		l := x.s.Log(1)
		source := x.live[1].clone()
		stop := make(chan struct{})
		done := make(chan error, 1)
		go func() {
			var read Read
			defer read.Release()
			for {
				select {
				case <-stop:
					done <- nil
					return
				default:
				}
				for i, b := range source.batches {
					err := l.View().Read(&read, source.bases[i], 1, true, math.MaxInt64)
					if err == nil && !bytes.Equal(bytes.Join(read.Bufs, nil), b) {
						done <- errors.New("read something else")
						return
					}
				}
			}
		}()
		mended := make(chan struct{})
		go func() {
			defer close(mended)
			for {
				known := l.Damage()
				found, err := l.Verify(context.Background(), nil)
				if err == nil && found.Damage == nil && l.Heal(known) {
					return
				}
				l.Repair(context.Background(), found.Bad, sourceOf(source), nil) // what fails is tried again
			}
		}()
		for range 5 {
			x.append(1, 2, 500, 0)
			require.NoError(t, x.flush())
		}
		<-mended
		close(stop)
		require.NoError(t, <-done)
		repair(t, l, sourceOf(x.live[1])) // a reader may have met an old file late
		x.check(1000)
		x.s.Close()
	}
}

// Goal: replicas that have compacted differently mend each other: no last value
// is lost, and further compaction goes on. Method: damage segments of one that
// has compacted and of one that has not, take them from the other.
func TestMendBetweenCompactedAndWhole(t *testing.T) {
	for seed := range int64(20) {
		rng := rand.New(rand.NewPCG(uint64(seed), 3)) //nolint:gosec // a seeded test
		mem := vfs.NewMem(1)
		whole := newCleanRig(t, mem)
		require.NoError(t, whole.begin())
		for i := range 3 {
			whole.append(0, 0, false, keyValue{fmt.Sprint("gone", i), []byte("x")})
			whole.fillKeys(14, 5)
			whole.append(0, 0, false, keyValue{fmt.Sprint("gone", i), nil})
			require.NoError(t, whole.flush())
		}
		whole.s.Close()
		open := func(mem *vfs.Mem) *cleanRig {
			t.Helper()
			r := newCleanRig(t, mem)
			r.all, r.stables, r.ckpt, r.now = *whole.all.clone(), whole.stables, whole.ckpt, whole.now
			require.NoError(t, r.begin())
			return r
		}
		hurt := func(fsys vfs.FS) {
			t.Helper()
			for _, path := range listFiles(t, fsys, "/data/s1/r1/p1") {
				if info, err := fsys.Stat(path); err == nil && info.Size > 0 && strings.HasSuffix(path, logSuffix) && rng.IntN(2) == 0 {
					flipBit(t, fsys, path, rng.Int64N(info.Size), rng.IntN(8))
				}
			}
		}
		cleaned := vfs.NewMem(2)
		a := newCleanRig(t, cleaned)
		require.NoError(t, a.begin())
		for i, b := range whole.all.batches {
			a.add(b)
			if i%9 > 0 && i < len(whole.all.batches)-1 {
				continue
			}
			require.NoError(t, a.flush())
			if _, err := a.clean(Cleaning{}); err != nil {
				t.Fatal(err)
			}
			a.now++ // then tombstones may go
		}
		for _, compacted := range []bool{false, true} {
			victim, peer := mem.Clone(), a.s.Log(1)
			if compacted {
				a.s.Close()
				whole.ckpt = a.ckpt
				victim, peer = cleaned, open(mem.Clone()).s.Log(1)
			}
			hurt(victim)
			r := open(victim)
			repair(t, r.s.Log(1), chunksOf(peer, "peer"))
			r.check()
			for range 2 {
				r.fillKeys(14, 5)
				require.NoError(t, r.flush())
				if _, err := r.clean(Cleaning{}); err != nil {
					t.Fatal(err)
				}
				r.check()
			}
			r.s.Close()
			victim.Crash()
			require.NoError(t, r.begin())
			r.check()
			r.s.Close()
		}
	}
}

// Goal: an old segment stays until all of it is replaced. Method: all of a partition is mended from
// another replica, which goes away in the middle; segments are larger now than they were, so that
// the new ones end inside old ones.
func TestMendingThatEndsEarlyLosesNothing(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	size := int64(1500)
	opts.Rolling = func(uint64) Rolling { return Rolling{Bytes: size} }
	s := mustOpen(t, opts)
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	for range 12 {
		mustAppend(t, l, m, testBatch(t, 1, 600, 1000, byte(m.end)), 0) // two in each segment
	}
	mustFlush(t, s)

	size = 2200 // three
	peer := func(_ context.Context, from, _ int64) (Chunk, error) {
		if from == 4 {
			return Chunk{}, errors.New("the other replica is gone")
		}
		return Chunk{Batches: m.batches[from], Next: from + 1}, nil
	}
	if _, err := l.Repair(context.Background(), []Range{{0, 12}}, peer, nil); err == nil {
		t.Fatal("the partition was mended")
	}
	checkLog(t, l, m, 1000)
}

// Goal: a partition is mended wherever its log starts, also in the middle of a batch, of which only the
// file knew that is gone. Method: each start in the first segments, and each file lost in turn.
func TestMendedFromAnyStart(t *testing.T) {
	mem := vfs.NewMem(1)
	r := mendRig(t, mem)
	for start := int64(1); start < 14; start++ {
		trimmed := mem.Clone()
		x := r.reopen(t, trimmed)
		x.advance(1, start)
		require.NoError(t, x.flush())
		x.s.Close()
		for _, path := range listFiles(t, trimmed, "/data/s1/r1/p1") {
			if !strings.HasSuffix(path, logSuffix) {
				continue
			}
			c := trimmed.Clone()
			require.NoError(t, c.Remove(path))
			y := x.reopen(t, c)
			repair(t, y.s.Log(1), sourceOf(y.live[1]))
			y.check(1000)
			y.s.Close()
			y = y.reopen(t, c)
			y.check(1000)
			y.s.Close()
		}
	}
}
