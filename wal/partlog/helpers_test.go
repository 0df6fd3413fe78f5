package partlog

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/invariant"
	"chronik/wal/vfs"
)

// testBatch returns a batch of n records with about valueBytes each, and
// timestamps ts, ts+1, ...
func testBatch(t fataler, n, valueBytes int, ts int64, fill byte) []byte {
	t.Helper()
	return testBatchOf(t, batch.Options{}, n, valueBytes, ts, fill)
}

func testBatchOf(t fataler, opts batch.Options, n, valueBytes int, ts int64, fill byte) []byte {
	t.Helper()
	b := batch.NewBuilder(opts)
	for i := range n {
		require.NoError(t, b.Append(ts+int64(i), []byte{fill}, bytes.Repeat([]byte{fill}, valueBytes)))
	}
	out, err := b.Build()
	require.NoError(t, err)
	return bytes.Clone(out)
}

// modelLog is the simple truth: every batch as it must be read back.
type modelLog struct {
	batches  [][]byte // with base offset and epoch
	bases    []int64
	logStart int64
	end      int64
	stable   int64
	epochs   []EpochStart
}

func (m *modelLog) append(b []byte, epoch int32) {
	c := batch.Batch(bytes.Clone(b))
	c.SetBaseOffset(m.end)
	c.SetLeaderEpoch(epoch)
	if n := len(m.epochs); n == 0 || m.epochs[n-1].Epoch < epoch {
		m.epochs = append(m.epochs, EpochStart{Epoch: epoch, Start: m.end})
	}
	m.batches = append(m.batches, c)
	m.bases = append(m.bases, m.end)
	m.end = c.NextOffset()
	m.stable = m.end
}

// read is what View.Read must return.
func (m *modelLog) read(offset int64, maxBytes int, minOne bool, maxOffset int64) []byte {
	var out []byte
	for _, b := range m.batches {
		v := batch.Batch(b)
		if v.LastOffset() < offset {
			continue
		}
		if v.LastOffset() >= min(maxOffset, m.end) {
			break
		}
		if len(out)+len(b) > maxBytes && (!minOne || len(out) > 0) {
			break
		}
		out = append(out, b...)
	}
	return out
}

func (m *modelLog) clone() *modelLog {
	c := *m
	c.batches = slices.Clone(m.batches)
	c.bases = slices.Clone(m.bases)
	c.epochs = slices.Clone(m.epochs)
	return &c
}

// durable is the model's part of a checkpoint.
func (m *modelLog) durable(id uint64) Durable {
	return Durable{ID: id, LogStart: m.logStart, End: m.end, StableEnd: m.stable, Epochs: trimEpochs(m.epochs, m.logStart)}
}

// testOptions are small limits, so that little data meets all of them.
func testOptions(fsys vfs.FS) Options {
	return Options{
		FS:                 fsys,
		Dir:                "/data/s1/r1",
		SegmentBytes:       4096,
		IndexIntervalBytes: 256,
		SpillBytes:         1024,
		MaxSpillFiles:      2,
		SyncBytes:          8192,
	}
}

func mustOpen(t testing.TB, opts Options, durable ...Durable) *Store {
	t.Helper()
	s, err := Open(opts, durable)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

func mustCreate(t fataler, s *Store, id uint64, logStart int64) *Log {
	t.Helper()
	l, err := s.Create(id, logStart)
	require.NoError(t, err)
	return l
}

// mustAppend appends to log and model alike. The batch comes in a log entry that is
// lent, with its place in it or without, or in a buffer that is used again.
func mustAppend(t fataler, l *Log, m *modelLog, b []byte, epoch int32) {
	t.Helper()
	base := m.end
	m.append(b, epoch)
	log, logged := l.store.opts.Log.(*entryLog)
	lent := base%3 != 0 || logged && base%7 != 0
	entry := slices.Concat([]byte("item"), b, []byte("next"))
	b = entry[4 : 4+len(b) : 4+len(b)]
	if lent {
		if base%3 != 2 || logged {
			batch.Batch(b).SetBaseOffset(base)
			batch.Batch(b).SetLeaderEpoch(epoch)
		}
		index := uint64(0)
		if logged {
			index = log.append(entry)
		}
		l.store.Lend(index, entry)
		defer l.store.Lend(0, nil)
	}
	require.NoError(t, l.AppendStable(b, base, epoch, m.end))
	if !lent {
		clear(entry)
	}
}

func mustFlush(t fataler, s *Store) {
	t.Helper()
	f := s.BeginFlush()
	require.NoError(t, f.Run(context.Background()))
	f.Commit()
}

// readAll reads [from, high watermark) in steps of maxBytes.
func readAll(v *View, from int64, maxBytes int) ([]byte, error) {
	var r Read
	defer r.Release()
	var out []byte
	for from < v.HighWatermark() {
		if err := v.Read(&r, from, maxBytes, true, math.MaxInt64); err != nil {
			return out, err
		}
		if r.Bytes == 0 {
			return out, fmt.Errorf("no bytes at %d below %d", from, v.HighWatermark())
		}
		n := 0
		for _, buf := range r.Bufs {
			n += len(buf)
			out = append(out, buf...)
			for len(buf) > 0 {
				b, rest, err := batch.Next(buf)
				if err != nil {
					return out, err
				}
				from, buf = b.NextOffset(), rest
			}
		}
		if n != r.Bytes {
			return out, fmt.Errorf("Bytes is %d, buffers have %d", r.Bytes, n)
		}
	}
	return out, nil
}

// checkLog compares a log with its model from the log start offset on.
func checkLog(t fataler, l *Log, m *modelLog, maxBytes int) {
	t.Helper()
	v := l.View()
	if v.LogStart() != m.logStart || v.HighWatermark() != m.end || v.LastStable() != max(m.stable, m.logStart) {
		t.Fatalf("partition %d: view [%d, %d) stable %d, want [%d, %d) stable %d", l.ID(),
			v.LogStart(), v.HighWatermark(), v.LastStable(), m.logStart, m.end, m.stable)
	}
	if want := trimEpochs(m.epochs, m.logStart); !slices.Equal(v.Epochs(), want) {
		t.Fatalf("partition %d: epochs %v, want %v", l.ID(), v.Epochs(), want)
	}
	got, err := readAll(v, v.LogStart(), maxBytes)
	if err != nil {
		t.Fatalf("partition %d: %v", l.ID(), err)
	}
	if want := m.read(m.logStart, math.MaxInt, true, math.MaxInt64); !bytes.Equal(got, want) {
		t.Fatalf("partition %d: read %d bytes, want %d, or other content", l.ID(), len(got), len(want))
	}
}

// checkLayouts checks that files follow each other without a gap up to where
// the view says, and that spill files know what is needed of them.
func checkLayouts(t fataler, s *Store) {
	t.Helper()
	live := map[*spillFile]int64{}
	for id, l := range s.logs {
		v := l.View()
		if v.files == nil {
			continue
		}
		at := int64(-1)
		next := func(base, end int64, what string) {
			gap := at >= 0 && at != base && (at > base || base > v.logStart) // what lies below the log start may be skipped
			if gap || end <= base {
				t.Fatalf("partition %d: %s [%d, %d) after offset %d", id, what, base, end, at)
			}
			at = end
		}
		for _, seg := range v.files.segs {
			next(seg.base, seg.end, "segment")
		}
		for i := range v.files.spill {
			x := &v.files.spill[i]
			next(x.base, x.end, "spill extent")
			live[x.file] += x.len
		}
		if v.files.loaded && at >= 0 && at != v.fileEnd && v.fileEnd > v.logStart {
			t.Fatalf("partition %d: files end at %d, the view says %d", id, at, v.fileEnd)
		}
		if len(v.files.spill) > maxExtents {
			t.Fatalf("partition %d: %d spill extents", id, len(v.files.spill))
		}
	}
	for _, d := range s.drops {
		if d.files != nil {
			for i := range d.files.spill {
				live[d.files.spill[i].file] += d.files.spill[i].len
			}
		}
	}
	if f := s.current.Load(); f == nil { // else its drops count too
		for _, sf := range s.spills {
			if sf.live != live[sf] {
				t.Fatalf("spill file %d: %d bytes live, layouts have %d", sf.seq, sf.live, live[sf])
			}
		}
	}
}

// stride is the step of tests that go through every operation or byte: all of
// them, but only one of n in the slow builds with assertions or the race
// detector, which look for something else.
func stride(n int) int {
	if invariant.Enabled {
		return n
	}
	return 1
}

// sampled is stride for a test that also takes only one of n in the quick tier.
func sampled(t testing.TB, n int) int { return tier.Pick(t, n, stride(n)) }

// fataler is what checks need of *testing.T and *rapid.T.
type fataler interface {
	require.TestingT
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Context() context.Context
}

// dirtyBytes returns the bytes of batches that are only in memory.
func (s *Store) dirtyBytes() (bytes int64) {
	for _, l := range s.logs {
		v := l.View()
		bytes += v.dirtyBytes(v.end)
	}
	return bytes
}
