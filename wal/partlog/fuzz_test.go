package partlog

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// segmentFixture returns a store directory with one partition, all of whose
// data is in one segment, and its model.
func segmentFixture(t testing.TB) (*vfs.Mem, *modelLog) {
	t.Helper()
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	opts.SegmentBytes = 1 << 20
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	for i := range 40 {
		mustAppend(t, l, m, testBatch(t, 2, 60+i%7, int64(1000+10*i), 'x'), 1)
	}
	mustFlush(t, s)
	return mem, m
}

const fixtureStem = "/data/s1/r1/p1/00000000000000000000"

func readWhole(t testing.TB, fsys vfs.FS, path string) []byte {
	t.Helper()
	b, err := readFile(fsys, path)
	require.NoError(t, err)
	return b
}

func writeWhole(t testing.TB, fsys vfs.FS, path string, b []byte) {
	t.Helper()
	f, err := fsys.Create(path)
	require.NoError(t, err)
	defer f.Close()
	if _, err := f.WriteAt(b, 0); err != nil {
		t.Fatal(err)
	}
}

// Goal: whatever the index files hold, reads and lookups by time are right
// and the next flush works: an index is a hint.
func FuzzIndexRecovery(f *testing.F) {
	mem, m := segmentFixture(f)
	offsets, times := readWhole(f, mem, fixtureStem+indexSuffix), readWhole(f, mem, fixtureStem+timeIndexSuffix)
	f.Add(offsets, times)
	f.Add([]byte{}, []byte{})
	f.Add(offsets[:len(offsets)-3], times[:len(times)/2])
	f.Add(append(bytes.Clone(offsets), make([]byte, 80)...), append(bytes.Clone(times), make([]byte, 120)...))
	f.Add(times, offsets)
	f.Add(offsets[8:], times[12:])
	f.Fuzz(func(t *testing.T, offsets, times []byte) {
		mem := mem.Clone()
		writeWhole(t, mem, fixtureStem+indexSuffix, offsets)
		writeWhole(t, mem, fixtureStem+timeIndexSuffix, times)
		opts := testOptions(mem)
		opts.SegmentBytes = 1 << 20
		s := mustOpen(t, opts, m.durable(1))
		defer s.Close()
		for i := range m.bases {
			checkOneRead(t, s.Log(1), m, i)
		}
		for ts := int64(990); ts < 1420; ts += 7 {
			checkOneTime(t, s.Log(1), m, ts)
		}
		m := m.clone()
		mustAppend(t, s.Log(1), m, testBatch(t, 2, 1500, 5000, 'y'), 1)
		mustFlush(t, s)
		checkLog(t, s.Log(1), m, 500)
		s.Close()
		s = mustOpen(t, opts, m.durable(1))
		defer s.Close()
		checkLog(t, s.Log(1), m, 500)
		checkOneTime(t, s.Log(1), m, 5000)
	})
}

func checkOneRead(t *testing.T, l *Log, m *modelLog, i int) {
	t.Helper()
	var r Read
	defer r.Release()
	err := l.View().Read(&r, m.bases[i], 1, true, math.MaxInt64)
	if err != nil || !bytes.Equal(bytes.Join(r.Bufs, nil), m.batches[i]) {
		t.Fatalf("batch %d: %v", i, err)
	}
}

func checkOneTime(t *testing.T, l *Log, m *modelLog, ts int64) {
	t.Helper()
	want := int64(-1)
	for _, b := range m.batches {
		for rec := range batch.Records(b) {
			if want < 0 && rec.Timestamp >= ts {
				want = rec.Offset
			}
		}
	}
	offset, _, epoch, found, err := l.View().OffsetForTimestamp(ts)
	if err != nil || found != (want >= 0) || (found && (offset != want || epoch != 1)) {
		t.Fatalf("OffsetForTimestamp(%d) is %d, %t, %v, want %d", ts, offset, found, err, want)
	}
}

// Goal: whatever a log file holds, nothing panics, and what is served is a
// whole batch with a good CRC at the right offset.
func FuzzSegmentRecovery(f *testing.F) {
	mem, m := segmentFixture(f)
	log := readWhole(f, mem, fixtureStem+logSuffix)
	f.Add(log, m.end)
	f.Add(log[:len(log)-10], m.end)
	f.Add(log[:70], m.end)
	f.Add([]byte{}, m.end)
	f.Add(append(bytes.Clone(log), log...), m.end)
	f.Add(log, m.bases[20])
	f.Add(log, m.bases[20]+1)
	f.Add(log, m.end+1000)
	f.Fuzz(func(t *testing.T, log []byte, end int64) {
		if end < 0 || end > 1<<40 {
			return
		}
		mem := mem.Clone()
		writeWhole(t, mem, fixtureStem+logSuffix, log)
		opts := testOptions(mem)
		opts.SegmentBytes = 1 << 20
		s := mustOpen(t, opts, Durable{ID: 1, End: end, StableEnd: end})
		defer s.Close()
		l := s.Log(1)
		served := serveAll(t, l.View(), m.bases)
		_, _, _, _, _ = l.View().OffsetForTimestamp(1100)
		_, _, _, _, _ = l.View().MaxTimestamp()
		_ = l.View().RetentionStart(1<<60, 1, 1)
		b := testBatch(t, 1, 2000, 1, 'z')
		require.NoError(t, l.Append(b, end, 5))
		mustFlush(t, s)
		if again := serveAll(t, l.View(), m.bases); again < served {
			t.Fatalf("%d batches served, %d after a flush", served, again)
		}
		if got, err := readAll(l.View(), end, 10); err != nil || len(got) != len(b) {
			t.Fatalf("new batch: %d bytes, %v", len(got), err)
		}
		_ = DumpSegment(mem, fixtureStem+logSuffix, func(int64, batch.Batch) error { return nil })
	})
}

// serveAll reads at each offset and returns how many reads served a batch
// before the first that did not.
func serveAll(t *testing.T, v *View, offsets []int64) (served int) {
	t.Helper()
	whole := true
	var r Read
	defer r.Release()
	for _, offset := range offsets {
		if err := v.Read(&r, offset, 1, true, math.MaxInt64); err != nil || r.Bytes == 0 {
			if err == nil && offset < v.HighWatermark() {
				t.Fatalf("no bytes and no error at %d of %d", offset, v.HighWatermark())
			}
			whole = false
			continue
		}
		if whole {
			served++
		}
		b := batch.Batch(r.Bufs[0])
		if len(r.Bufs) != 1 || len(b) != b.Size() || !b.VerifyCRC() || b.BaseOffset() > offset || b.LastOffset() < offset {
			t.Fatalf("at %d: served %d..%d", offset, b.BaseOffset(), b.LastOffset())
		}
	}
	return served
}

// Goal: no bytes make the directory parser panic or return an extent outside
// the file, and what it accepts encodes to the same bytes.
func FuzzSpillDirectory(f *testing.F) {
	entries := []spillEntry{
		{partition: 1, extent: spillExtent{base: 0, end: 5, pos: 0, len: 400, maxTs: 77}},
		{partition: 9, extent: spillExtent{base: 100, end: 101, pos: 400, len: 70, maxTs: noTimestamp}},
	}
	f.Add(spillDirectory(3, 470, entries), int64(470))
	f.Add(spillDirectory(3, 400, entries), int64(400))
	f.Add(spillDirectory(1, 0, nil), int64(0))
	f.Add([]byte(spillMagic), int64(1))
	f.Fuzz(func(t *testing.T, b []byte, pos int64) {
		if n := len(b) - spillFooter; n >= 0 { // let the CRC pass
			b = bytes.Clone(b)
			binary.BigEndian.PutUint32(b[n+28:], crc32.Checksum(b[:n+28], castagnoli))
		}
		entries, ok := parseSpillDirectory(b, pos)
		if !ok {
			return
		}
		for _, e := range entries {
			if x := e.extent; x.pos < 0 || x.len <= 0 || x.pos+x.len > pos || x.end <= x.base || x.String() == "" {
				t.Fatalf("extent %+v of %d bytes", x, pos)
			}
		}
		again := spillDirectory(0, pos, entries)
		if n := len(b) - spillFooter; !bytes.Equal(again[:n], b[:n]) {
			t.Fatal("another directory")
		}
	})
}

// Goal: no bytes make the list of a kept segment panic or name a place outside it, and
// what is accepted encodes to the same bytes.
func FuzzKeptList(f *testing.F) {
	seg := segment{base: 7, end: 90, size: 3000, maxTs: 5, firstTs: 4, kept: true, sealed: true, logs: 2}
	k := keptBody{
		pieces:  []piece{{start: 0, file: 0, pos: 4096}, {start: 1000, file: 0, pos: 9000}, {start: 2500, file: 1, pos: 64}},
		offsets: encodeOffsetEntries([]offsetEntry{{rel: 40, pos: 1000}}),
		times:   encodeTimeEntries([]timeEntry{{ts: 5, rel: 40}}),
	}
	f.Add(k.encode(seg))
	f.Add([]byte(keptMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= keptHeadBytes { // let the CRCs pass
			b = bytes.Clone(b)
			binary.BigEndian.PutUint32(b[16:], crc32.Checksum(b[keptHeadBytes:], castagnoli))
			clear(b[12:16])
			binary.BigEndian.PutUint32(b[12:], crc32.Checksum(b[:keptHeadBytes], castagnoli))
		}
		h, err := decodeKeptHead(b)
		if err != nil {
			return
		}
		k, err := decodeKeptBody(&h, b[keptHeadBytes:])
		if err != nil {
			return
		}
		file := keptFile{size: h.seg.size, keptBody: k}
		at := int64(0)
		if err := file.each(0, math.MaxInt32, func(p keptPart) error {
			if p.len <= 0 || p.pos < 0 || p.file >= h.files {
				t.Fatalf("part %+v", p)
			}
			at += p.len
			return nil
		}); err != nil || at != h.seg.size {
			t.Fatalf("%d bytes of %d, %v", at, h.seg.size, err)
		}
		again := k.encode(h.seg)
		clear(b[12:16])
		clear(again[12:16])
		clear(b[36:40]) // zero in files that we write
		if !bytes.Equal(again, b) {
			t.Fatal("another list")
		}
	})
}
