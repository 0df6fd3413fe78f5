package partlog

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// numbered returns a batch whose only record says partition and offset, so
// that a reader can tell what it must find where.
func numbered(t testing.TB, id uint64, offset int64) []byte {
	b := batch.NewBuilder(batch.Options{})
	value := fmt.Appendf(nil, "%d/%d/%0*d", id, offset, 20+offset%300, 0)
	require.NoError(t, b.Append(offset, nil, value))
	out, err := b.Build()
	require.NoError(t, err)
	return out
}

// Goal: readers that take no lock see whole batches with the right content at
// any moment of appends, evictions, flushes, commits, log start advances and
// drops (also run with the race detector). Method: one apply goroutine, one
// flusher, readers that check every record, with small limits and few
// descriptors.
func TestConcurrentReadersSeeTheTruth(t *testing.T) {
	const partitions, rounds = 5, 2500
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	opts.ChunkBytes = 4096
	opts.Budget = NewBudget(5 * 4096)
	opts.Files = NewFileCache(6)
	s := mustOpen(t, opts)
	for id := uint64(1); id <= partitions; id++ {
		mustCreate(t, s, id, 0)
	}
	var done atomic.Bool
	var wg sync.WaitGroup
	var reads atomic.Int64
	for n := range 3 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(n), 1))
			var r Read
			defer r.Release()
			for !done.Load() {
				id := rng.Uint64N(partitions) + 1
				if err := readNumbered(&r, s.Log(id), id, rng); err != nil {
					t.Error(err)
					return
				}
				reads.Add(1)
			}
		})
	}
	flushes := make(chan *Flush)
	idle := make(chan struct{}, 1)
	idle <- struct{}{}
	wg.Go(func() {
		for f := range flushes {
			if err := f.Run(t.Context()); err != nil {
				t.Error(err)
			}
			f.Commit()
			idle <- struct{}{}
		}
	})
	rng := rand.New(rand.NewPCG(7, 7))
	for range rounds {
		for id := uint64(1); id <= partitions; id++ {
			l := s.Log(id)
			if l == nil || rng.Uint64N(partitions) >= id {
				continue
			}
			v := l.View()
			end := v.HighWatermark()
			require.NoError(t, l.AppendStable(numbered(t, id, end), end, int32(end/1000), end+1))
			if rng.IntN(200) == 0 {
				l.AdvanceStart(v.LogStart() + rng.Int64N(end+1-v.LogStart()))
			}
		}
		select {
		case <-idle:
			flushes <- s.BeginFlush()
		default:
		}
		if rng.IntN(rounds) == 0 {
			s.Drop(1)
		}
	}
	<-idle
	close(flushes)
	for reads.Load() < 100 && !t.Failed() {
		<-idleTick()
	}
	done.Store(true)
	wg.Wait()
	mustFlush(t, s)
	if used := opts.Budget.Used(); used != 0 {
		t.Errorf("%d bytes of tail after a commit", used)
	}
	t.Logf("%d reads, %v chunks evicted", reads.Load(), counterValue(t, s.opts.Metrics.evictions))
}

// idleTick returns a closed channel: the loop above yields to the readers.
func idleTick() <-chan struct{} {
	c := make(chan struct{})
	go close(c)
	return c
}

// readNumbered reads at a random offset of l's view and checks all records.
func readNumbered(r *Read, l *Log, id uint64, rng *rand.Rand) error {
	if l == nil {
		return nil
	}
	v := l.View()
	low, high := v.LogStart(), v.HighWatermark()
	offset := low + rng.Int64N(high-low+1)
	if rng.IntN(3) == 0 {
		offset = max(low, high-rng.Int64N(5))
	}
	err := v.Read(r, offset, rng.IntN(3000), true, math.MaxInt64)
	switch {
	case errors.Is(err, ErrDropped) && l.View().Dropped():
		return nil
	case errors.Is(err, ErrOffsetOutOfRange) && offset < l.View().LogStart():
		return nil
	case err != nil:
		return fmt.Errorf("partition %d at %d of [%d, %d): %w", id, offset, low, high, err)
	case r.Bytes == 0 && offset < high:
		return fmt.Errorf("partition %d at %d of [%d, %d): nothing", id, offset, low, high)
	}
	for _, buf := range r.Bufs {
		for len(buf) > 0 {
			b, rest, err := batch.Next(buf)
			if err != nil {
				return err
			}
			if b.BaseOffset() != offset || b.LeaderEpoch() != int32(offset/1000) || !b.VerifyCRC() {
				return fmt.Errorf("partition %d at %d: batch at %d, epoch %d", id, offset, b.BaseOffset(), b.LeaderEpoch())
			}
			want := fmt.Sprintf("%d/%d/%0*d", id, offset, 20+offset%300, 0)
			for rec, err := range batch.Records(b) {
				if err != nil || string(rec.Value) != want {
					return fmt.Errorf("partition %d at %d: %q, %w", id, offset, rec.Value, err)
				}
			}
			offset, buf = b.NextOffset(), rest
		}
	}
	return nil
}

// Goal: a view that is kept keeps its batches, whatever happens after it.
func TestViewKeepsItsTail(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem(1)))
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	for range 20 {
		mustAppend(t, l, m, testBatch(t, 2, 100, 1, 'a'), 0)
	}
	old, want := l.View(), m.clone()
	mustFlush(t, s)
	for range 20 {
		mustAppend(t, l, m, testBatch(t, 2, 100, 1, 'b'), 0)
	}
	l.AdvanceStart(50)
	mustFlush(t, s)
	got, err := readAll(old, 0, 300)
	if err != nil || string(got) != string(want.read(0, math.MaxInt, true, math.MaxInt64)) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
	s.Drop(1)
	var r Read
	if err := old.Read(&r, 0, 10, true, 100); !errors.Is(err, ErrDropped) {
		t.Fatalf("after a drop: %v", err)
	}
}

// Goal: a view from before a commit finds data that moved meanwhile, and says
// so if it is gone.
func TestStaleViewFollowsMovedFiles(t *testing.T) {
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	mustAppend(t, l, m, testBatch(t, 2, 100, 1, 'a'), 0)
	mustFlush(t, s) // spilled
	old := l.View()
	mustAppend(t, l, m, testBatch(t, 2, 2000, 1, 'b'), 0)
	mustFlush(t, s) // in a segment, the spill file is gone
	s.opts.Files.removeMatching(func(fileKey) bool { return true })
	if got, err := readAll(old, 0, 10); err != nil || string(got) != string(m.batches[0]) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
	old = l.View()
	l.AdvanceStart(m.end)
	mustFlush(t, s)
	s.opts.Files.removeMatching(func(fileKey) bool { return true })
	if _, err := readAll(old, 0, 10); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Fatalf("after the log start passed it: %v", err)
	}
}

// Goal: an append drops the entries that a flush marked and did not get to
// drop itself, with their memory.
func TestAppendDropsMarkedEntries(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem(1)))
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	for range 10 {
		mustAppend(t, l, m, testBatch(t, 1, 200, 1, 'x'), 0)
	}
	require.NoError(t, s.writeLogs([]*Log{l}, []int64{m.end}))
	l.releaseTo.Store(7)
	mustAppend(t, l, m, testBatch(t, 1, 200, 1, 'x'), 0)
	v := l.View()
	if len(v.tail) != 4 || v.tail[0].base != 7 {
		t.Fatalf("%d entries in the tail", len(v.tail))
	}
	live := int64(-1) // that the last one is filled counts as well
	for e := s.chunks.Front(); e != nil; e = e.Next() {
		live += e.Value.(*chunk).live.Load()
	}
	if want := tailBytes(v.tail); live != want {
		t.Fatalf("%d bytes of chunks are live, the tail has %d", live, want)
	}
	checkLog(t, l, m, 300)
}
