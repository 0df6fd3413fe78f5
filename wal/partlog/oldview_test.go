package partlog

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: who reads with a view that is older than a trim is told that the offset
// is gone, also if the files were looked at only after it; nothing is taken for
// damaged. Method: reopen, take a view, trim, checkpoint, and read.
func TestOldViewOfATrimmedLogIsNoDamage(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	s := mustOpen(t, opts)
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	for range 12 {
		mustAppend(t, l, m, testBatch(t, 1, 900, 1, 'a'), 0)
	}
	mustFlush(t, s)
	s.Close()

	opts.OnDamage = func(id uint64, damage *CorruptionError) { t.Errorf("partition %d: %v", id, damage) }
	s = mustOpen(t, opts, m.durable(1))
	l = s.Log(1)
	old := l.View()
	mustAppend(t, l, m, testBatch(t, 1, 900, 1, 'a'), 0)
	l.AdvanceStart(m.end - 1)
	mustFlush(t, s)
	var r Read
	defer r.Release()
	if err := old.Read(&r, 0, 1<<20, true, old.HighWatermark()); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Errorf("read at 0: %v", err)
	}
	if err := l.Load(); err != nil {
		t.Errorf("load: %v", err)
	}
	if err := s.BeginFlush().Run(context.Background()); err != nil {
		t.Errorf("flush: %v", err)
	}
}

// openHook calls a function before files are opened.
type openHook struct {
	vfs.FS
	before func()
}

func (h *openHook) OpenReadWrite(name string) (vfs.File, error) {
	h.before()
	return h.FS.OpenReadWrite(name)
}

// Goal: a search by timestamp finds its record however often the files that it
// is about to open go. Method: each time that a file is opened, trim the log past
// the first segment, so that this very file is removed before.
func TestSearchFollowsFilesThatGo(t *testing.T) {
	const trims = 10
	opts := testOptions(vfs.NewMem(1))
	hook := &openHook{FS: opts.FS, before: func() {}}
	opts.FS, opts.SegmentBytes, opts.Files = hook, 1000, NewFileCache(1)
	s := mustOpen(t, opts)
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	for range 2 * trims {
		mustAppend(t, l, m, testBatch(t, 1, 900, 1, 'a'), 0)
		mustFlush(t, s)
	}
	s.opts.Files.removeMatching(func(fileKey) bool { return true })
	trimmed, busy := 0, false
	hook.before = func() {
		if busy || trimmed == trims {
			return
		}
		busy, trimmed = true, trimmed+1
		l.AdvanceStart(l.View().files.segs[0].end)
		mustFlush(t, s)
		busy = false
	}
	offset, _, _, found, err := l.View().MaxTimestamp()
	if err != nil || !found || trimmed != trims || offset < l.View().LogStart() {
		t.Errorf("after %d trims: offset %d, log start %d, found %v, %v", trimmed, offset, l.View().LogStart(), found, err)
	}
}

// Goal: a segment that is gone from the disk without anybody's doing is damage,
// to a read and to a search by timestamp alike. Method: remove its file.
func TestMissingSegmentIsDamage(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	opts.SegmentBytes, opts.Files = 1000, NewFileCache(1)
	s := mustOpen(t, opts)
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	for range 5 {
		mustAppend(t, l, m, testBatch(t, 1, 900, 1, 'a'), 0)
		mustFlush(t, s)
	}
	s.opts.Files.removeMatching(func(fileKey) bool { return true })
	v := l.View()
	require.NoError(t, opts.FS.Remove(s.path(l.segmentKey(&v.files.segs[0]))))
	var r Read
	defer r.Release()
	if err := v.Read(&r, 0, 1<<20, true, v.HighWatermark()); isCorruption(err) == nil {
		t.Errorf("read: %v", err)
	}
	if _, _, _, _, err := v.MaxTimestamp(); isCorruption(err) == nil {
		t.Errorf("search: %v", err)
	}
	if l.Damage() == nil {
		t.Error("nobody was told")
	}
}
