package partlog

import (
	"context"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// sharingASpillFile opens a store in which partition 1 has offsets 0 and 1 in a spill file that stays
// as long as partition 2 needs it.
func sharingASpillFile(t *testing.T, opts Options) (s *Store, m, other *modelLog) {
	s, m, other = mustOpen(t, opts), &modelLog{}, &modelLog{}
	mustAppend(t, mustCreate(t, s, 1, 0), m, testBatch(t, 2, 40, 1000, 'o'), 0)
	mustAppend(t, mustCreate(t, s, 2, 0), other, testBatch(t, 1, 500, 1000, 'x'), 0)
	mustFlush(t, s)
	return s, m, other
}

// replaced has a snapshot put one batch in the place of what partition 1 has.
func replaced(t *testing.T, s *Store, b []byte) *modelLog {
	l, err := s.Replace(1, 0)
	require.NoError(t, err)
	now := &modelLog{}
	mustAppend(t, l, now, b, 0)
	mustFlush(t, s)
	return now
}

// damageSpilled flips a bit in the first batch that partition 1 has in a spill file.
func damageSpilled(t *testing.T, disk *vfs.Mem, s *Store) {
	x := s.Log(1).View().files.spill[0]
	flipBit(t, disk, s.path(s.spillKey(x.file.seq)), x.pos+80, 1)
}

// inTwos opens a store whose partition 1 has two batches in each segment. What is rewritten
// afterwards has segments of another size.
func inTwos(t *testing.T, opts Options, batches int, then int64) (*Store, *Log, *modelLog) {
	size := int64(1500)
	opts.Rolling = func(uint64) Rolling { return Rolling{Bytes: size} }
	s := mustOpen(t, opts)
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	for range batches {
		mustAppend(t, l, m, testBatch(t, 1, 600, 1000, byte(m.end)), 0)
	}
	mustFlush(t, s)
	size = then
	return s, l, m
}

// help answers as a replica that has these records.
func (m *modelLog) help(_ context.Context, from, to int64) (Chunk, error) {
	return Chunk{Batches: m.read(from, 1<<20, true, to), Next: to}, nil
}

// Goal: records that a snapshot from another replica has replaced do not come back with a restart,
// though they are still in a spill file that another partition needs: the sender may have
// compacted them away.
func TestReplacedRecordsDoNotComeBack(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	s, _, other := sharingASpillFile(t, opts)
	now := replaced(t, s, batch.AppendFiller(nil, 0, 1, 0)) // two offsets without records
	checkLog(t, s.Log(1), now, 1000)
	s.Close()

	s = mustOpen(t, opts, now.durable(1), other.durable(2))
	checkLog(t, s.Log(1), now, 1000)
}

// Goal: the same as long as a spill file that nothing needs is still there, because somebody reads it.
// Method: the node dies while the file is pinned; it had become useless before or after the snapshot.
func TestReplacedRecordsDoNotComeBackFromPinnedFiles(t *testing.T) {
	for _, before := range []bool{true, false} {
		opts := testOptions(vfs.NewMem(1))
		s, old, other := sharingASpillFile(t, opts)
		s.Pin()
		useless := func() {
			for id, m := range map[uint64]*modelLog{1: old, 2: other} {
				mustAppend(t, s.Log(id), m, testBatch(t, 1, 900, 1000, 'y'), 0)
			}
			mustFlush(t, s)
		}
		if before {
			useless()
		}
		now := replaced(t, s, batch.AppendFiller(nil, 0, 1, 0)) // two offsets without records
		if !before {
			mustAppend(t, s.Log(2), other, testBatch(t, 1, 900, 1000, 'y'), 0)
			mustFlush(t, s)
		}
		if n := len(s.pinned); n == 0 {
			t.Error("nothing is pinned")
		}
		s.Close()

		s = mustOpen(t, opts, now.durable(1), other.durable(2))
		checkLog(t, s.Log(1), now, 1000)
	}
}

// Goal: the same for damage, which may be the reason for the snapshot.
func TestReplacedDamageDoesNotComeBack(t *testing.T) {
	disk := vfs.NewMem(1)
	s, m, other := sharingASpillFile(t, testOptions(disk))
	damageSpilled(t, disk, s)

	l, err := s.Replace(1, 0)
	require.NoError(t, err)
	require.NoError(t, l.AppendStable(m.batches[0], 0, 0, m.end))
	mustFlush(t, s)
	checkLog(t, l, m, 1000)
	s.Close()

	s = mustOpen(t, testOptions(disk), m.durable(1), other.durable(2))
	checkLog(t, s.Log(1), m, 1000)
}

// Goal: a log is whole after a power loss, whatever was mended and cleaned at the same time. Method:
// while a segment is mended from another replica, the cleaner makes one of it and its neighbours,
// so that the mended one is not needed.
func TestMendingBesideCleaningAndPowerLoss(t *testing.T) {
	disk := vfs.NewMem(1)
	opts := testOptions(disk)
	_, l, m := inTwos(t, opts, 12, 4000)
	peer := func(ctx context.Context, from, to int64) (Chunk, error) {
		_, err := l.Clean(ctx, Cleaning{NowMs: 2000})
		return Chunk{Batches: m.read(from, 1<<20, true, to), Next: to}, err
	}
	second := l.View().files.segs[1]
	_, _ = l.Repair(context.Background(), []Range{{second.base, second.end}}, peer, nil) // ErrChanged
	checkLog(t, l, m, 1000)
	disk.Crash()

	opts.Files = NewFileCache(4)
	s := mustOpen(t, opts, m.durable(1))
	if err := s.Log(1).Load(); err != nil {
		t.Errorf("after the power loss: %v", err)
	}
	checkLog(t, s.Log(1), m, 1000)
}

// Goal: what tells that old batches do not count goes with the last spill file that has them, and
// also holds for a partition that was dropped and comes back with a snapshot.
func TestVoidsGoWithTheirSpillFiles(t *testing.T) {
	disk := vfs.NewMem(1)
	opts := testOptions(disk)
	s, _, other := sharingASpillFile(t, opts)
	s.Drop(1)
	mustFlush(t, s)
	l, now := mustCreate(t, s, 1, 0), &modelLog{}
	mustAppend(t, l, now, testBatch(t, 2, 30, 1000, 'n'), 0)
	mustFlush(t, s)
	voids := func() (n int) {
		for _, path := range listFiles(t, disk, s.spillDir()) {
			if filepath.Ext(path) == voidSuffix {
				n++
			}
		}
		return n
	}
	if voids() != 1 {
		t.Errorf("%d voids", voids())
	}
	for range 2 {
		s.Close()
		s = mustOpen(t, opts, now.durable(1), other.durable(2))
		checkLog(t, s.Log(1), now, 1000)
		checkLog(t, s.Log(2), other, 1000)
	}
	mustAppend(t, s.Log(2), other, testBatch(t, 1, 900, 1000, 'x'), 0)
	for range 2 {
		mustFlush(t, s)
		mustAppend(t, s.Log(1), now, testBatch(t, 1, 30, 1000, 'n'), 0)
	}
	if voids() != 0 {
		t.Errorf("%d voids are left", voids())
	}
}

// Goal: what is spilled after a snapshot counts, whatever number its file gets. Method: the newest
// spill files are gone at a restart, and the void that names one of them is still there.
func TestVoidsDoNotCoverLaterSpillFiles(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	s, old, other := sharingASpillFile(t, opts)
	mustAppend(t, s.Log(1), old, testBatch(t, 1, 40, 1000, 'o'), 0)
	mustFlush(t, s)
	now := replaced(t, s, testBatch(t, 3, 900, 1000, 'n')) // to a segment
	s.Close()

	s = mustOpen(t, opts, now.durable(1), other.durable(2))
	mustAppend(t, s.Log(1), now, testBatch(t, 1, 40, 1000, 'n'), 0)
	mustFlush(t, s)
	s.Close()

	s = mustOpen(t, opts, now.durable(1), other.durable(2))
	checkLog(t, s.Log(1), now, 1000)
}

// Goal: the very first read after a restart gets what was mended, not the damaged batch that is still
// in a spill file which another partition needs. While the directory cannot be read, it gets neither.
func TestMendedDamageDoesNotComeBack(t *testing.T) {
	disk := vfs.NewMem(1)
	s, m, other := sharingASpillFile(t, testOptions(disk))
	damageSpilled(t, disk, s)
	_, err := s.Log(1).Repair(t.Context(), []Range{{0, m.end}}, m.help, nil)
	require.NoError(t, err)
	s.Close()

	faulty := vfs.NewFault(disk)
	l := mustOpen(t, testOptions(faulty), m.durable(1), other.durable(2)).Log(1)
	var r Read
	defer r.Release()
	unlisted := faulty.Inject(vfs.Rule{Ops: vfs.OpList, Err: syscall.EIO})
	require.ErrorIs(t, l.View().Read(&r, 0, 1<<20, true, m.end), syscall.EIO)
	unlisted.Remove()
	require.NoError(t, l.View().Read(&r, 0, 1<<20, true, m.end))
	require.Nil(t, l.Damage())
}

// Goal: a lost segment costs no other. Method: the one before it was rewritten, and of the files that this
// has replaced some are back, as after a power cut in the middle of their removal.
func TestLostSegmentBehindARewrittenOne(t *testing.T) {
	disk := vfs.NewMem(1)
	opts := testOptions(disk)
	s, l, m := inTwos(t, opts, 8, 1<<20)
	segs := l.View().files.segs
	path := func(i int) string { return s.path(l.segmentKey(&segs[i])) }
	second, err := vfs.ReadFile(disk, path(1))
	require.NoError(t, err)
	_, err = l.Repair(t.Context(), []Range{{0, 4}}, m.help, nil)
	require.NoError(t, err)
	s.Close()
	require.NoError(t, vfs.ReplaceFile(disk, path(1), second))
	require.NoError(t, disk.Remove(path(2)))

	found, err := mustOpen(t, opts, m.durable(1)).Log(1).Verify(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, []Range{{4, 6}}, found.Bad)
}
