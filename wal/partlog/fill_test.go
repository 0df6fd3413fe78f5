package partlog

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// fillLog appends n batches and flushes now and then.
func fillLog(t *testing.T, s *Store, l *Log, m *modelLog, n int) {
	t.Helper()
	for i := range n {
		mustAppend(t, l, m, testBatch(t, 3, 100, int64(i), byte(l.id)), 1)
		if i%7 == 6 {
			mustFlush(t, s)
		}
	}
}

// Goal: a pinned view can be read whole whatever goes meanwhile, and nothing
// stays for ever. Method: the log start passes all segments, spill files are
// emptied, two pins that overlap.
func TestPinKeepsFilesOfViews(t *testing.T) {
	mem := vfs.NewMem(1)
	s := mustOpen(t, testOptions(mem))
	l, small := mustCreate(t, s, 1, 0), mustCreate(t, s, 2, 0)
	m, ms := &modelLog{}, &modelLog{}
	fillLog(t, s, l, m, 60)
	fillLog(t, s, small, ms, 3)
	mustFlush(t, s)

	release, second := s.Pin(), s.Pin()
	v, vs := l.View(), small.View()
	wantSmall, err := readAll(vs, 0, 500)
	require.NoError(t, err)
	want, err := readAll(v, 0, 500)
	require.NoError(t, err)
	if n := v.KnownBytes(); n != int64(len(want)) {
		t.Fatalf("view of %d bytes says %d", len(want), n)
	}
	l.AdvanceStart(m.end)
	m.logStart = m.end
	fillLog(t, s, l, m, 20)
	fillLog(t, s, small, ms, 40)
	for range 3 {
		mustFlush(t, s)
	}
	release()
	s.opts.Files.removeMatching(func(fileKey) bool { return true }) // nothing is read through files that are open
	for _, x := range []struct {
		v    *View
		want []byte
	}{{v, want}, {vs, wantSmall}} {
		got, err := readAll(x.v, 0, 500)
		if err != nil || !bytes.Equal(got, x.want) {
			t.Fatalf("a pinned view has changed: %d bytes instead of %d, %v", len(got), len(x.want), err)
		}
	}
	second()
	names, err := mem.List(s.partitionDir(1))
	require.NoError(t, err)
	if segs := l.View().files.segs; len(names) > 3*len(segs) {
		t.Fatalf("%d files for %d segments after the last pin", len(names), len(segs))
	}
	if spills, err := mem.List(s.spillDir()); err != nil || len(spills) > s.opts.MaxSpillFiles+1 {
		t.Fatalf("spill files after the last pin: %v, %v", spills, err)
	}
	checkLog(t, l, m, 500)
	checkLog(t, small, ms, 500)
}

// Goal: a replaced log begins anew under the same name, without its old bytes,
// for those who hold it too. Method: logs in memory, spill files and segments.
func TestReplaceBeginsAnew(t *testing.T) {
	for _, batches := range []int{0, 2, 8, 60} {
		mem := vfs.NewMem(1)
		s := mustOpen(t, testOptions(mem))
		l, other := mustCreate(t, s, 1, 0), mustCreate(t, s, 2, 0)
		m, mo := &modelLog{}, &modelLog{}
		fillLog(t, s, other, mo, 3)
		fillLog(t, s, l, m, batches)
		before := l.View()
		start := m.end + 100
		got, err := s.Replace(1, start)
		if err != nil || got != l {
			t.Fatalf("another log, or %v", err)
		}
		if batches > 20 {
			var r Read
			if err := before.Read(&r, 0, 100, true, before.HighWatermark()); !errors.Is(err, ErrOffsetOutOfRange) {
				t.Fatalf("an old view reads its old beginning: %v", err)
			}
		}
		m = &modelLog{logStart: start, end: start, stable: start}
		checkLog(t, l, m, 500)
		fillLog(t, s, l, m, 30)
		m.logStart = start + 4 // inside a batch
		m.epochs = []EpochStart{{Epoch: 1, Start: start + 4}}
		require.NoError(t, l.Settle(m.durable(1)))
		require.NoError(t, l.Load())
		mustFlush(t, s)
		checkLog(t, l, m, 500)
		checkLog(t, other, mo, 500)
		if !slices.Equal(l.View().Epochs(), m.epochs) {
			t.Fatalf("epochs %v", l.View().Epochs())
		}
		s.Close()
		s = mustOpen(t, testOptions(mem), m.durable(1), mo.durable(2))
		checkLog(t, s.Log(1), m, 500)
		checkLog(t, s.Log(2), mo, 500)
	}
}

// Goal: Settle refuses a log that is not complete, Replace an id whose files
// wait, and creates one that is unknown.
func TestReplaceAndSettleRefuse(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem(1)))
	l, err := s.Replace(1, 5)
	if err != nil || l.View().LogStart() != 5 {
		t.Fatal(err)
	}
	if err := l.Settle(Durable{ID: 1, LogStart: 5, End: 6}); !errors.Is(err, ErrIncomplete) {
		t.Fatalf("settled at another end: %v", err)
	}
	if _, err := s.Replace(1, -1); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Fatalf("replaced at -1: %v", err)
	}
	s.Drop(1)
	if !s.Dropped(1) || s.Dropped(2) {
		t.Fatal("dropped and not committed")
	}
	if _, err := s.Replace(1, 0); !errors.Is(err, ErrExists) {
		t.Fatalf("replaced while files wait: %v", err)
	}
	if err := l.Settle(Durable{ID: 1, LogStart: 5, End: 5}); !errors.Is(err, ErrIncomplete) {
		t.Fatalf("settled a dropped log: %v", err)
	}
	mustFlush(t, s)
	if s.Dropped(1) {
		t.Fatal("still waits after the commit")
	}
}
