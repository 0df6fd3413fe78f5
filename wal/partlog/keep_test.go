package partlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// entryLog is a write-ahead log for tests: each entry is durable when append returns, and
// files are written again as soon as they come back.
type entryLog struct {
	t    fataler
	mem  *vfs.Mem
	size int64 // of a file

	mu       sync.Mutex
	seq      int
	f        vfs.File
	at       int64
	entries  []entryAt // by index - 1
	recycled int
}

type entryAt struct {
	path string
	end  int64
}

const entryLogDir = "/data/wal"

func newEntryLog(t fataler, mem *vfs.Mem, size int64) *entryLog {
	t.Helper()
	require.NoError(t, vfs.MkdirAllDurable(mem, entryLogDir))
	return &entryLog{t: t, mem: mem, size: size}
}

// append returns the index of an entry.
func (l *entryLog) append(entry []byte) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.f == nil || l.at+int64(len(entry)) > l.size {
		l.begin()
	}
	if _, err := l.f.WriteAt(entry, l.at); err != nil {
		l.t.Fatal(err)
	}
	require.NoError(l.t, l.f.Sync())
	l.at += int64(len(entry))
	l.entries = append(l.entries, entryAt{path: l.f.Name(), end: l.at})
	return uint64(len(l.entries))
}

func (l *entryLog) begin() {
	l.seq++
	f, err := l.mem.Create(filepath.Join(entryLogDir, fmt.Sprintf("%d.wal", l.seq)))
	if err == nil {
		err = f.Preallocate(l.size)
	}
	if err == nil {
		err = l.mem.SyncDir(entryLogDir)
	}
	require.NoError(l.t, err)
	l.f, l.at = f, 0
}

func (l *entryLog) Complete() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.f = nil
	return nil
}

func (l *entryLog) Locate(index uint64) (path string, size, end int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if index == 0 || index > uint64(len(l.entries)) {
		return "", 0, 0, false
	}
	e := l.entries[index-1]
	return e.path, l.size, e.end, l.f == nil || l.f.Name() != e.path
}

// Recycle writes over the file at once: who still reads it reads something else.
func (l *entryLog) Recycle(path string) bool {
	info, err := l.mem.Stat(path)
	if err != nil || info.Links != 1 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seq++
	l.recycled++
	to := filepath.Join(entryLogDir, fmt.Sprintf("%d.wal", l.seq))
	require.NoError(l.t, l.mem.Rename(path, to))
	f, err := l.mem.OpenReadWrite(to)
	require.NoError(l.t, err)
	defer f.Close()
	if _, err := f.WriteAt(bytes.Repeat([]byte{0xff}, int(info.Size)), 0); err != nil {
		l.t.Fatal(err)
	}
	return true
}

// release removes all names that the log itself has, as if everything were in a
// checkpoint.
func (l *entryLog) release() {
	names, err := l.mem.List(entryLogDir)
	require.NoError(l.t, err)
	for _, name := range names {
		require.NoError(l.t, l.mem.Remove(filepath.Join(entryLogDir, name)))
	}
	require.NoError(l.t, l.mem.SyncDir(entryLogDir))
}

// keepOptions are testOptions with a log of which nearly everything is kept.
func keepOptions(t fataler, mem *vfs.Mem) (Options, *entryLog) {
	t.Helper()
	log := newEntryLog(t, mem, 8<<10)
	opts := testOptions(mem)
	opts.ChunkBytes, opts.Log, opts.KeepBytes, opts.KeepRunBytes = 2048, log, 1, 64
	opts.SegmentBytes = 1 << 20
	return opts, log
}

func keptSegments(l *Log) (n int) {
	for _, seg := range l.View().files.segs {
		if seg.kept {
			n++
		}
	}
	return n
}

// lendAll appends n batches for each log, which lie in turn in common entries. Every other
// one is of a transaction.
func lendAll(t fataler, s *Store, log *entryLog, n int, models map[*Log]*modelLog, logs ...*Log) {
	t.Helper()
	for i := range n {
		var entry []byte
		var at []int
		for _, l := range logs {
			var opts batch.Options
			if i%2 == 1 {
				opts = batch.Options{Transactional: true, Producer: &batch.Producer{ID: 7}}
			}
			b := batch.Batch(testBatchOf(t, opts, 2, 300, int64(i), byte(l.id)))
			b.SetBaseOffset(models[l].end)
			b.SetLeaderEpoch(1)
			at = append(at, len(entry))
			entry = append(entry, b...)
		}
		s.Lend(log.append(entry), entry)
		for j, l := range logs {
			b := batch.Batch(entry[at[j]:])
			b = b[:b.Size()]
			m := models[l]
			base := m.end
			m.append(b, 1)
			require.NoError(t, l.AppendStable(b, base, 1, m.end))
		}
		s.Lend(0, nil)
	}
}

// Goal: what a flush finds in the log's files is not written again, reads like any other
// segment, outlives the log's own names, and goes back to the log when retention or a
// drop has taken the last of it.
func TestFlushKeepsLogFiles(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	opts, log := keepOptions(t, mem)
	s := mustOpen(t, opts)
	a, b := mustCreate(t, s, 1, 0), mustCreate(t, s, 2, 0)
	models := map[*Log]*modelLog{a: {}, b: {}}
	for range 3 {
		lendAll(t, s, log, 40, models, a, b)
		mustFlush(t, s)
	}
	require.Equal(t, 3, keptSegments(a))
	require.Len(t, a.View().files.segs, 3, "and nothing was written to others")
	require.Zero(t, s.opts.Budget.Used())
	log.release()
	for l, m := range models {
		checkLog(t, l, m, 5000)
	}
	require.NoError(t, s.Close())

	mem.Crash()
	var durable []Durable
	for l, m := range models {
		durable = append(durable, m.durable(l.id))
	}
	s = mustOpen(t, opts, durable...)
	reopened := map[*Log]*modelLog{s.Log(1): models[a], s.Log(2): models[b]}
	for l, m := range reopened {
		checkLog(t, l, m, 300)
		require.Equal(t, 3, keptSegments(l))
	}
	var dumped []byte
	require.NoError(t, DumpSegment(mem, s.path(s.Log(1).segmentKey(&s.Log(1).View().files.segs[0])), func(_ int64, b batch.Batch) error {
		dumped = append(dumped, b...)
		return nil
	}))
	require.Equal(t, models[a].read(0, len(dumped), true, 1<<40), dumped)

	a, b = s.Log(1), s.Log(2)
	half := a.View().files.segs[1].end
	a.AdvanceStart(half)
	reopened[a].logStart = half
	mustFlush(t, s)
	require.Equal(t, 1, keptSegments(a))
	require.Zero(t, log.recycled, "the other partition still needs them")
	checkLog(t, b, reopened[b], 5000)
	s.Drop(2)
	mustFlush(t, s)
	require.Positive(t, log.recycled)
	checkLog(t, a, reopened[a], 5000)
	names, err := mem.List(s.partitionDir(1))
	require.NoError(t, err)
	require.Equal(t, "kept", strings.TrimPrefix(filepath.Ext(names[len(names)-1]), "."))
}

// Goal: a read looks at no more of a kept segment than it may return, and has each part
// read ahead once. Method: the log files that it opens are counted.
func TestKeptSegmentIsReadSparingly(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	opts, log := keepOptions(t, mem)
	fault := vfs.NewFault(mem)
	opts.FS, opts.IndexIntervalBytes, opts.SegmentBytes = fault, DefaultIndexIntervalBytes, 8<<20
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	model := new(modelLog)
	lendAll(t, s, log, 4000, map[*Log]*modelLog{l: model}, l)
	mustFlush(t, s)
	require.Equal(t, 1, keptSegments(l))
	opens := func(maxBytes int) int {
		before := fault.Count(vfs.OpOpen)
		var read Read
		defer read.Release()
		require.NoError(t, l.View().Read(&read, 0, maxBytes, false, model.end))
		return fault.Count(vfs.OpOpen) - before
	}
	opens(1) // also loads the index
	files := func(bytes int) int { return bytes/(8<<10) + 2 }
	const around = DefaultIndexIntervalBytes + usualBatchBytes
	require.LessOrEqual(t, opens(1), files(4<<10+around))
	require.Greater(t, opens(200<<10), files(1<<20), "reads ahead")
	require.LessOrEqual(t, opens(200<<10), files(200<<10+around), "has read ahead")
}

// Goal: batches that were copied when they were appended, because their entry was short or
// not as expected, do not tear a kept segment apart: it takes them along in a file of its
// own, which is as durable and goes with it.
func TestKeptSegmentTakesCopiedBatchesAlong(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	opts, log := keepOptions(t, mem)
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	for i := range 20 {
		lendAll(t, s, log, 3, map[*Log]*modelLog{l: m}, l)
		b, base := testBatch(t, 2, 300, int64(i), 'x'), m.end
		m.append(b, 1)
		require.NoError(t, l.AppendStable(b, base, 1, m.end))
	}
	mustFlush(t, s)
	segs := l.View().files.segs
	require.Len(t, segs, 1)
	require.True(t, segs[0].kept)
	own := keptLogPath(s.path(l.segmentKey(&segs[0])), int(segs[0].logs)-1)
	info, err := mem.Stat(own)
	require.NoError(t, err)
	require.EqualValues(t, 20*len(testBatch(t, 2, 300, 0, 'x')), info.Size)
	checkLog(t, l, m, 5000)
	log.release()
	require.NoError(t, s.Close())

	mem.Crash()
	s = mustOpen(t, opts, m.durable(1))
	l = s.Log(1)
	checkLog(t, l, m, 5000)
	l.AdvanceStart(m.end)
	mustFlush(t, s)
	names, err := mem.List(s.partitionDir(1))
	require.NoError(t, err)
	require.Empty(t, names)
}

// Goal: a partition that gets many short batches does not have others written again whose
// batches are long.
func TestShortBatchesDoNotKeepOthersFromBeingKept(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	opts, log := keepOptions(t, mem)
	opts.KeepRunBytes = 500
	s := mustOpen(t, opts)
	long, short := mustCreate(t, s, 1, 0), mustCreate(t, s, 2, 0)
	models := map[*Log]*modelLog{long: {}, short: {}}
	lendAll(t, s, log, 40, models, long)
	for i := range 400 {
		mustAppend(t, short, models[short], testBatch(t, 1, 10, int64(i), 'x'), 1)
	}
	mustFlush(t, s)
	require.Positive(t, keptSegments(long))
	require.Zero(t, keptSegments(short))
	for l, m := range models {
		checkLog(t, l, m, 5000)
	}
}

// Goal: if a log file cannot be kept its batches are written, like those that the log has
// in short runs or that share their file with strangers.
func TestFlushWritesWhatItCannotKeep(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*Options, *vfs.Fault, *entryLog){
		"no links": func(_ *Options, f *vfs.Fault, _ *entryLog) {
			f.Inject(vfs.Rule{Ops: vfs.OpLink, Err: errors.ErrUnsupported})
		},
		"third link": func(_ *Options, f *vfs.Fault, _ *entryLog) {
			f.Inject(vfs.Rule{Ops: vfs.OpLink, Nth: 3, Times: 1, Err: fs.ErrNotExist})
		},
		"short runs": func(o *Options, _ *vfs.Fault, _ *entryLog) { o.KeepRunBytes = 1 << 20 },
		"strangers":  func(_ *Options, _ *vfs.Fault, l *entryLog) { l.size = 1 << 20 },
		"too little": func(o *Options, _ *vfs.Fault, _ *entryLog) { o.KeepBytes = 1 << 30 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mem := vfs.NewMem(1)
			opts, log := keepOptions(t, mem)
			fault := vfs.NewFault(mem)
			opts.FS = fault
			spoil(&opts, fault, log)
			s := mustOpen(t, opts)
			l := mustCreate(t, s, 1, 0)
			models := map[*Log]*modelLog{l: {}}
			lendAll(t, s, log, 40, models, l)
			mustFlush(t, s)
			checkLog(t, l, models[l], 5000)
			names, err := mem.List(s.partitionDir(1))
			require.NoError(t, err)
			for _, name := range names {
				if kept, ok := parseKeptLogName(name); ok {
					require.Contains(t, names, kept, "nothing is left of an attempt")
				}
			}
			require.NoError(t, s.Close())
			s = mustOpen(t, opts, models[l].durable(1))
			checkLog(t, s.Log(1), models[l], 5000)
		})
	}
}

// Goal: who alone is left to keep log files copies its few batches out, and the files go
// back to the log; nobody does while the others are there.
func TestReclaimCopiesTheLastOnesOut(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	opts, log := keepOptions(t, mem)
	s := mustOpen(t, opts)
	models := map[*Log]*modelLog{}
	var logs []*Log
	for id := range uint64(6) {
		l := mustCreate(t, s, id+1, 0)
		logs, models[l] = append(logs, l), &modelLog{}
	}
	lendAll(t, s, log, 40, models, logs...)
	mustFlush(t, s)
	log.release()
	reclaim := func() Cleaned {
		done, err := logs[0].Reclaim(t.Context(), nil)
		require.NoError(t, err)
		return done
	}
	require.Zero(t, reclaim())
	require.Equal(t, 1, keptSegments(logs[0]))
	for _, l := range logs[1:] {
		s.Drop(l.id)
	}
	mustFlush(t, s)
	require.Zero(t, log.recycled)
	require.Equal(t, 1, reclaim().Segments)
	require.Zero(t, keptSegments(logs[0]))
	require.Positive(t, log.recycled)
	checkLog(t, logs[0], models[logs[0]], 5000)
	require.NoError(t, s.Close())
	mem.Crash()
	s = mustOpen(t, opts, models[logs[0]].durable(1))
	checkLog(t, s.Log(1), models[logs[0]], 5000)
}

// Goal: a reader whose view is older than the end of a kept segment never takes what the
// log writes into its files for the partition's. Method: readers go on while segments are
// kept, pass out of retention and are written over.
func TestReadersNeverSeeRecycledFiles(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	opts, log := keepOptions(t, mem)
	damaged := make(chan *CorruptionError, 1)
	opts.OnDamage = func(_ uint64, damage *CorruptionError) { damaged <- damage }
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	models := map[*Log]*modelLog{l: {}}
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			var r Read
			defer r.Release()
			for {
				select {
				case <-done:
					return
				default:
				}
				v := l.View()
				for at := v.LogStart(); at < v.HighWatermark(); {
					if err := v.Read(&r, at, 3000, true, v.HighWatermark()); err != nil || r.Bytes == 0 {
						if !errors.Is(err, ErrOffsetOutOfRange) {
							t.Errorf("read at %d: %d bytes, %v", at, r.Bytes, err)
						}
						break
					}
					last := r.Bufs[len(r.Bufs)-1]
					for len(last) > 0 {
						b := batch.Batch(last)
						at, last = b.NextOffset(), last[b.Size():]
					}
				}
			}
		})
	}
	for range 60 {
		lendAll(t, s, log, 20, models, l)
		mustFlush(t, s)
		log.release()
		l.AdvanceStart(models[l].end - 10)
		mustFlush(t, s)
	}
	close(done)
	readers.Wait()
	require.Positive(t, log.recycled)
	select {
	case damage := <-damaged:
		t.Fatal(damage)
	default:
	}
}

// Goal: a log file that several shards have kept goes back to the log only when no reader
// of any of them has it open. Method: a read hangs while all of them give the file up.
func TestReadersOfOtherStoresNeverSeeRecycledFiles(t *testing.T) {
	mem := vfs.NewMem(1)
	fault := vfs.NewFault(mem)
	opts, log := keepOptions(t, mem)
	opts.FS = fault
	var stores []*Store
	var logs []*Log
	models := map[*Log]*modelLog{}
	for _, dir := range []string{"/data/s1/r1", "/data/s2/r1"} {
		opts.Dir = dir
		s := mustOpen(t, opts)
		l := mustCreate(t, s, 1, 0)
		models[l] = &modelLog{}
		lendAll(t, s, log, 4, models, l)
		stores, logs = append(stores, s), append(logs, l)
	}
	for i, s := range stores {
		mustFlush(t, s)
		require.Equal(t, 1, keptSegments(logs[i]))
		checkLog(t, logs[i], models[logs[i]], 1<<20)
	}
	log.release()
	reading := stores[0]
	hung := make(chan struct{})
	hang := fault.Inject(vfs.Rule{Ops: vfs.OpRead, Dir: reading.opts.Dir, Path: "*.wal", Times: 1, Hang: hung})
	v := logs[0].View()
	read := make(chan error, 1)
	go func() {
		got, err := readAll(v, 0, 1<<20)
		if err == nil && !bytes.Equal(got, models[logs[0]].read(0, math.MaxInt, true, math.MaxInt64)) {
			err = errors.New("other bytes")
		}
		read <- err
	}()
	<-hang.Reached()
	var gone atomic.Bool
	var giving sync.WaitGroup
	giving.Go(func() {
		for i, s := range stores {
			logs[i].AdvanceStart(models[logs[i]].end)
			f := s.BeginFlush()
			if err := f.Run(context.Background()); err != nil {
				t.Error(err)
			}
			f.Commit()
		}
		gone.Store(true)
	})
	for !gone.Load() && reading.reading.TryRLock() { // fails when somebody waits for the reader
		reading.reading.RUnlock()
		runtime.Gosched()
	}
	close(hung)
	require.NoError(t, <-read)
	giving.Wait()
	require.Empty(t, reading.Damaged())
	require.Positive(t, log.recycled)
}

// Goal: damage in a list of pieces or in a kept log file is found, reported, and mended
// from elsewhere.
func TestDamagedKeptSegmentIsMended(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{keptSuffix, ".0" + keptLogSuffix} {
		for _, at := range []int64{20, 100} {
			t.Run(fmt.Sprintf("%s/%d", suffix, at), func(t *testing.T) {
				t.Parallel()
				mem := vfs.NewMem(1)
				opts, log := keepOptions(t, mem)
				s := mustOpen(t, opts)
				l := mustCreate(t, s, 1, 0)
				models := map[*Log]*modelLog{l: {}}
				lendAll(t, s, log, 40, models, l)
				mustFlush(t, s)
				require.NoError(t, s.Close())
				f, err := mem.OpenReadWrite(filepath.Join(s.partitionDir(1), "00000000000000000000"+suffix))
				require.NoError(t, err)
				_, err = f.WriteAt([]byte{0xa5, 0x5a}, at)
				require.NoError(t, err)

				s = mustOpen(t, opts, models[l].durable(1))
				m := models[l]
				l = s.Log(1)
				found, err := l.Verify(t.Context(), nil)
				require.NoError(t, err)
				require.NotNil(t, found.Damage)
				require.NotNil(t, l.Damage())
				_, err = l.Repair(t.Context(), found.Bad, sourceOf(m), nil)
				require.NoError(t, err)
				found, err = l.Verify(t.Context(), nil)
				require.NoError(t, err)
				require.Nil(t, found.Damage)
				checkLog(t, l, m, 5000)
			})
		}
	}
}

// Goal: a kept segment whose end lies elsewhere, too, ends where that begins. Method: a
// checkpoint that knows less of the partition than the segment has.
func TestKeptSegmentEndsWhereTheCheckpointSays(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	opts, log := keepOptions(t, mem)
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	models := map[*Log]*modelLog{l: {}}
	lendAll(t, s, log, 25, models, l)
	m := models[l].clone()
	lendAll(t, s, log, 20, models, l)
	mustFlush(t, s)
	require.Equal(t, 1, keptSegments(l))
	require.NoError(t, s.Close())
	for range 2 {
		s = mustOpen(t, opts, m.durable(1))
		l = s.Log(1)
		checkLog(t, l, m, 5000)
		checkLog(t, l, m, 700)
		require.Nil(t, l.Damage())
		_, ts, _, found, err := l.View().MaxTimestamp()
		require.NoError(t, err)
		require.True(t, found)
		require.EqualValues(t, 25, ts)
		lendAll(t, s, log, 20, map[*Log]*modelLog{l: m}, l)
		mustFlush(t, s)
		checkLog(t, l, m, 5000)
		found2, err := l.Verify(t.Context(), nil)
		require.NoError(t, err)
		require.Nil(t, found2.Damage)
		require.NoError(t, s.Close())
	}
}
