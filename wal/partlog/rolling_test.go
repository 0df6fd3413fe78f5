package partlog

import (
	"testing"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// segmentBases returns where the partition's segments begin.
func segmentBases(l *Log) []int64 {
	var bases []int64
	if f := l.View().files; f != nil {
		for _, seg := range f.segs {
			bases = append(bases, seg.base)
		}
	}
	return bases
}

func wantBases(t *testing.T, l *Log, want ...int64) {
	t.Helper()
	got := segmentBases(l)
	if len(got) != len(want) {
		t.Fatalf("segments begin at %v, want %v", got, want)
	}
	for i := range got {
		if got[i] != want[i] {
			t.Fatalf("segments begin at %v, want %v", got, want)
		}
	}
}

// Goal: segment.bytes of one partition holds for it alone, also after it was
// changed, and never beyond the store's bound.
func TestSegmentBytesOfAPartition(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	limits := map[uint64]Rolling{1: {Bytes: 2048}, 2: {}, 3: {Bytes: 1 << 30}}
	opts.Rolling = func(id uint64) Rolling { return limits[id] }
	s := mustOpen(t, opts)
	models := map[uint64]*modelLog{}
	fill := func() {
		for id := uint64(1); id <= 3; id++ {
			if models[id] == nil {
				mustCreate(t, s, id, 0)
				models[id] = &modelLog{}
			}
			for range 8 {
				mustAppend(t, s.Log(id), models[id], testBatch(t, 1, 900, 1, 'a'), 0)
			}
		}
		mustFlush(t, s)
	}
	fill()
	wantBases(t, s.Log(1), 0, 2, 4, 6)
	wantBases(t, s.Log(2), 0, 4)
	wantBases(t, s.Log(3), 0, 4)
	limits[1] = Rolling{}
	fill()
	wantBases(t, s.Log(1), 0, 2, 4, 6, 10, 14)
	for id, m := range models {
		checkLog(t, s.Log(id), m, 5000)
	}
}

// Goal: segment.ms ends a segment by the batches' timestamps, also one that
// was written before a restart, and takes small remainders out of spill files,
// so that retention.ms finds whole segments that are old.
func TestSegmentMsEndsSegments(t *testing.T) {
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	opts.Rolling = func(uint64) Rolling { return Rolling{Millis: 100} }
	s := mustOpen(t, opts)
	m := &modelLog{}
	l := mustCreate(t, s, 1, 0)
	large := func(ts int64) { mustAppend(t, s.Log(1), m, testBatch(t, 1, 1200, ts, 'l'), 0) }
	small := func(ts int64) { mustAppend(t, s.Log(1), m, testBatch(t, 1, 10, ts, 's'), 0) }
	large(1000)
	large(1100) // still within
	mustFlush(t, s)
	wantBases(t, l, 0)
	s.Close()
	mem.Crash()
	s = mustOpen(t, opts, m.durable(1))
	l = s.Log(1)
	large(1101)
	mustFlush(t, s)
	wantBases(t, l, 0, 2)
	small(1102)
	mustFlush(t, s)
	wantBases(t, l, 0, 2)
	if len(l.View().files.spill) != 1 {
		t.Fatal("a small remainder belongs into a spill file")
	}
	small(1300)
	mustFlush(t, s)
	wantBases(t, l, 0, 2, 4)
	if len(l.View().files.spill) != 0 {
		t.Fatal("the remainder has become old")
	}
	small(2000)
	small(3000)
	mustFlush(t, s) // both at once, with no chain before
	wantBases(t, l, 0, 2, 4, 5, 6)
	for now, want := range map[int64]int64{1100: 0, 1111: 2, 1300: 4, 2010: 5, 2011: 6, 4000: 7} {
		if got := l.View().RetentionStart(now, 10, -1); got != want {
			t.Errorf("at %d the log may start at %d, want %d", now, got, want)
		}
	}
	checkLog(t, l, m, 1000)
}

// Goal: segment.ms holds also for a segment that begins with a batch without records, as
// in a compacted log that was moved or filled: only later ones have a time.
func TestSegmentMsBehindBatchWithoutRecords(t *testing.T) {
	opts := testOptions(vfs.NewMem(1))
	opts.Rolling = func(uint64) Rolling { return Rolling{Millis: 100} }
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	mustAppend(t, l, m, batch.AppendFiller(nil, 0, 9, 0), 0)
	mustFlush(t, s)
	for _, ts := range []int64{1000, 1101} {
		mustAppend(t, l, m, testBatch(t, 1, 1200, ts, 'l'), 0)
		mustFlush(t, s)
	}
	wantBases(t, l, 0, 11)
	mustAppend(t, l, m, batch.AppendFiller(nil, 12, 19, 0), 0)
	for _, ts := range []int64{3000, 4000} {
		mustAppend(t, l, m, testBatch(t, 1, 10, ts, 's'), 0)
	}
	mustFlush(t, s)
	wantBases(t, l, 0, 11, 20, 21)
}

// Goal: a partition with few records gets segments that end by segment.ms, too, although
// its spill chain is merged again and again, by flushes or because the node restarts
// often. Method: one small batch every 10 ms, each with a flush, for a second, behind one
// without records.
func TestSegmentMsEndsMergedChains(t *testing.T) {
	for _, restartEvery := range []int{1000, 7} {
		opts := testOptions(vfs.NewMem(1))
		opts.SpillBytes = 64 << 10
		opts.Rolling = func(uint64) Rolling { return Rolling{Millis: 400} }
		s := mustOpen(t, opts)
		mustCreate(t, s, 1, 0)
		m := &modelLog{}
		mustAppend(t, s.Log(1), m, batch.AppendFiller(nil, 0, 9, 0), 0)
		mustFlush(t, s)
		for i := range 100 {
			mustAppend(t, s.Log(1), m, testBatch(t, 1, 10, 1000+int64(i)*10, 's'), 0)
			mustFlush(t, s)
			if i%restartEvery == restartEvery-1 {
				s.Close()
				s = mustOpen(t, opts, m.durable(1))
			}
		}
		wantBases(t, s.Log(1), 0, 51, 92)
		checkLog(t, s.Log(1), m, 1000)
	}
}
