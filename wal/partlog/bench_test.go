package partlog

import (
	"fmt"
	"math"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/invariant"
	"chronik/wal/vfs"
)

// bigBatch returns a batch of about n bytes with records of 1 KiB.
func bigBatch(t testing.TB, n int) batch.Batch {
	t.Helper()
	return testBatch(t, max(1, n>>10), 1010, 1000, 'x')
}

// Goal: an append costs a view and now and then a longer list, nothing per
// record; a read at the tail costs nothing.
func TestAllocations(t *testing.T) {
	if invariant.Enabled {
		t.Log("assertions allocate; the counts are those of the release build")
		return
	}
	s := mustOpen(t, Options{FS: vfs.NewMem(1), Dir: "/data"})
	l := mustCreate(t, s, 1, 0)
	b := bigBatch(t, 1<<10)
	end := int64(0)
	appends := testing.AllocsPerRun(5000, func() {
		if err := l.AppendStable(b, end, 0, end+1); err != nil {
			t.Fatal(err)
		}
		end++
	})
	if appends > 1.1 {
		t.Errorf("%.2f allocations per append", appends)
	}
	var r Read
	read := func(offset int64) float64 {
		return testing.AllocsPerRun(200, func() {
			if err := l.View().Read(&r, offset, 64<<10, true, math.MaxInt64); err != nil || r.Bytes == 0 {
				t.Fatal(err, r.Bytes)
			}
		})
	}
	if n := read(end - 50); n != 0 {
		t.Errorf("%.2f allocations per read at the tail", n)
	}
	mustFlush(t, s)
	if n := read(end / 2); n > 0.1 {
		t.Errorf("%.2f allocations per read of a segment", n)
	}
}

// Goal: reads at the tail make no system call, cold ones a bounded number,
// wherever they begin.
func TestReadsAreBounded(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem(1))
	s := mustOpen(t, Options{FS: fault, Dir: "/data", SegmentBytes: 64 << 20})
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	b := bigBatch(t, 1<<10)
	for range 8000 {
		mustAppend(t, l, m, b, 0)
	}
	var r Read
	defer r.Release()
	ops := func(offset int64) int {
		before := fault.Count(0xffffffff)
		if err := l.View().Read(&r, offset, 32<<10, true, math.MaxInt64); err != nil || r.Bytes < 30<<10 {
			t.Fatal(err, r.Bytes)
		}
		return fault.Count(0xffffffff) - before
	}
	if n := ops(100); n != 0 {
		t.Errorf("%d operations for a read at the tail", n)
	}
	mustFlush(t, s)
	ops(0)
	for offset := int64(0); offset < 7900; offset += 379 {
		if n := ops(offset); n > 1 {
			t.Errorf("%d operations for a read at %d", n, offset)
		}
	}
}

// Goal: a hot partition does not hold memory for cold ones: an idle
// partition costs well under 1 KiB, no descriptor and no chunk.
func TestIdlePartitionsAreSmall(t *testing.T) {
	const n = 10_000
	durable := make([]Durable, n)
	for i := range durable {
		durable[i] = Durable{ID: uint64(i + 1), Epochs: []EpochStart{{Epoch: 1}}}
	}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	opts := testOptions(vfs.NewMem(1))
	opts.Files = NewFileCache(10)
	s := mustOpen(t, opts, durable...)
	runtime.GC()
	runtime.ReadMemStats(&after)
	if per := int64(after.HeapAlloc-before.HeapAlloc) / n; per > 700 {
		t.Errorf("%d bytes per idle partition", per)
	}
	b := testBatch(t, 1, 10, 1, 'x')
	for id := uint64(1); id <= n; id++ {
		require.NoError(t, s.Log(id).AppendStable(b, 0, 1, 1))
	}
	if used := s.opts.Budget.Used(); used > 2<<20 {
		t.Errorf("%d small batches hold %d bytes of tail", n, used)
	}
	mustFlush(t, s)
	if s.opts.Budget.Used() != 0 || opts.Files.Open() > 10 {
		t.Errorf("%d bytes of tail, %d files open after a flush", s.opts.Budget.Used(), opts.Files.Open())
	}
	names, err := opts.FS.List(opts.Dir)
	if err != nil || len(names) != 1 {
		t.Errorf("%d names for small partitions, %v", len(names), err)
	}
}

// Goal: the cost of open follows neither the number of files nor bytes: a
// file operation per spill file, one listing, and nothing per partition.
func TestOpenIsIndependentOfFiles(t *testing.T) {
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	s := mustOpen(t, opts)
	models := map[uint64]*modelLog{}
	for id := uint64(1); id <= 300; id++ {
		l := mustCreate(t, s, id, 0)
		models[id] = &modelLog{}
		for range 2 + id%7 {
			mustAppend(t, l, models[id], testBatch(t, 1, 700, 1, 'x'), 0)
		}
	}
	mustFlush(t, s)
	s.Close()
	var durable []Durable
	for id, m := range models {
		durable = append(durable, m.durable(id))
	}
	fault := vfs.NewFault(mem)
	opts.FS = fault
	s = mustOpen(t, opts, durable...)
	if n := fault.Count(0xffffffff); n > 20 {
		t.Errorf("%d file operations to open 300 partitions", n)
	}
	for id, m := range models {
		checkLog(t, s.Log(id), m, 1000)
	}
}

func BenchmarkHotAppend(b *testing.B) {
	for _, size := range []int{1 << 10, 16 << 10} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s := mustOpen(b, Options{FS: vfs.NewMem(1), Dir: "/data"})
			l := mustCreate(b, s, 1, 0)
			data := bigBatch(b, size)
			records := int64(data.NumRecords())
			end, dirty := int64(0), 0
			b.ReportAllocs()
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				if err := l.AppendStable(data, end, 0, end+records); err != nil {
					b.Fatal(err)
				}
				if end, dirty = end+records, dirty+len(data); dirty > 64<<20 {
					dirty = 0
					b.StopTimer()
					mustFlush(b, s)
					l.AdvanceStart(end)
					mustFlush(b, s)
					b.StartTimer()
				}
			}
		})
	}
}

// BenchmarkHotRead reads 256 KiB at a time from the tail, as fetches of
// consumers that keep up do.
func BenchmarkHotRead(b *testing.B) {
	_, l, end := filledLog(b, Options{FS: vfs.NewMem(1), Dir: "/data"}, 400)
	readAround(b, l, end)
}

// BenchmarkReadCold reads the same from segments on the operating system's disk.
func BenchmarkReadCold(b *testing.B) {
	for _, skip := range []bool{false, true} {
		b.Run(fmt.Sprintf("skip-crc=%t", skip), func(b *testing.B) {
			s, l, end := filledLog(b, Options{FS: vfs.OS(), Dir: b.TempDir(), SkipReadCRC: skip}, 4000)
			mustFlush(b, s)
			readAround(b, l, end)
		})
	}
}

// filledLog returns a log with batches of 16 KiB and 16 records, and its end.
func filledLog(b *testing.B, opts Options, batches int) (*Store, *Log, int64) {
	b.Helper()
	s := mustOpen(b, opts)
	l := mustCreate(b, s, 1, 0)
	data := bigBatch(b, 16<<10)
	end := int64(0)
	for range batches {
		if err := l.AppendStable(data, end, 0, end+16); err != nil {
			b.Fatal(err)
		}
		end += 16
	}
	return s, l, end
}

func readAround(b *testing.B, l *Log, end int64) {
	b.Helper()
	var r Read
	defer r.Release()
	offset := int64(0)
	b.ReportAllocs()
	for b.Loop() {
		if err := l.View().Read(&r, offset, 256<<10, true, math.MaxInt64); err != nil || r.Bytes == 0 {
			b.Fatal(err, r.Bytes)
		}
		b.SetBytes(int64(r.Bytes))
		offset = (offset + 16*1237) % (end - 16*20)
	}
}

// BenchmarkOpen opens 10,000 partitions with 1 GiB in segments, or with the
// 256 MiB that fit in spill files.
func BenchmarkOpen(b *testing.B) {
	for _, kib := range []int{25, 105} {
		b.Run(fmt.Sprintf("10000x%dKiB", kib), func(b *testing.B) {
			opts := Options{FS: vfs.OS(), Dir: b.TempDir(), Budget: NewBudget(64 << 20)}
			s := mustOpen(b, opts)
			data := bigBatch(b, kib<<10)
			records := int64(data.NumRecords())
			var durable []Durable
			for id := uint64(1); id <= 10_000; id++ {
				if err := mustCreate(b, s, id, 0).AppendStable(data, 0, 0, records); err != nil {
					b.Fatal(err)
				}
				durable = append(durable, Durable{ID: id, End: records, StableEnd: records, Epochs: []EpochStart{{}}})
				if id%1000 == 0 {
					mustFlush(b, s)
				}
			}
			s.Close()
			for b.Loop() {
				s, err := Open(opts, durable)
				if err != nil {
					b.Fatal(err)
				}
				s.Close()
			}
		})
	}
}
