package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/cluster/raft/rafttest"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
	"chronik/wal"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// story makes the entries of a shard: those of script, then more of them in
// which partition 2 loses nearly all of its log, also a part of a batch, and
// partition 4 appears.
func story(rng *rand.Rand, n int) []raft.Entry {
	out := script(rng, n)
	var last entry.Entry
	for i := len(out) - 1; ; i-- {
		e, err := entry.Parse(out[i].Cmd)
		if err != nil {
			panic(err)
		}
		if e.Run == 0 {
			last = e
			break
		}
	}
	var b entry.Builder
	add := func(fill func()) {
		last.Seq++
		b.Reset(entry.Header{Term: last.Term, Seq: last.Seq, TimeMs: int64(len(out))})
		fill()
		out = append(out, raft.Entry{Index: uint64(len(out))*2 + 1, Cmd: bytes.Clone(b.Bytes())})
	}
	item := func(it entry.Item) func() {
		return func() {
			if err := b.Add(it); err != nil {
				panic(err)
			}
		}
	}
	add(item(entry.Open{Partition: 4}))
	add(item(entry.Open{Partition: 5, StartOffset: 77}))
	for range 12 {
		add(func() {
			for range 3 {
				b.AddAppend([]uint64{1, 2, 4}[rng.IntN(3)], someBatch(rng))
			}
		})
	}
	var res shardfsm.Result
	m := shardfsm.New(3)
	for _, e := range out {
		m.Apply(e.Index, e.Cmd, &res)
	}
	p, _ := m.Partition(2)
	add(item(entry.AdvanceLogStart{Partition: 2, Offset: p.NextOffset() - 1}))
	for range 3 {
		add(func() { b.AddAppend(2, someBatch(rng)) })
	}
	add(item(entry.AdvanceLogStart{Partition: 4, Offset: 7}))
	return out
}

// snapshotOf returns what a replica sends.
func snapshotOf(t *testing.T, d *Data) []byte {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, d.PrepareSnapshot().Save(&b, nil))
	return b.Bytes()
}

// follower is a replica whose files break on purpose.
type follower struct {
	*host
	fault  *vfs.Fault
	failed error
}

// openFollower opens a replica whose files are behind a fault file system,
// and its log directly on mem.
func openFollower(t *testing.T, mem *vfs.Mem, tune ...func(*DataOptions)) (*follower, uint64) {
	t.Helper()
	f := &follower{host: &host{t: t, mem: mem}, fault: vfs.NewFault(mem.Boot())}
	var err error
	f.log, err = wal.Open(wal.Options{
		FS: mem.Boot(), Dir: "/data/wal", FileBytes: 16 << 10, FirstFileBytes: 16 << 10, ReserveBytes: 1, PrewriteBytesPerSecond: 1 << 40,
	})
	require.NoError(t, err)
	opts := DataOptions{
		ShardID: 3, ReplicaID: 1, FS: f.fault, Dir: "/data/shards", Log: f.log, Sink: noSink{},
		Partlog: partlog.Options{SegmentBytes: 4 << 10, SpillBytes: 512, SyncBytes: 1 << 10},
		Fatal: func(err error) {
			f.failed = err
			runtime.Goexit()
		},
		CheckpointDue: func(uint64) {}, Logger: zerolog.Nop(),
	}
	for _, set := range tune {
		set(&opts)
	}
	f.data = NewData(opts)
	applied, err := f.data.Open(nil)
	require.NoError(t, err)
	return f, applied
}

// recover recovers from a snapshot and returns the error that ended it.
func (f *follower) recover(snapshot io.Reader) error {
	done := make(chan error, 1)
	go func() {
		var err error
		defer func() { done <- errors.Join(err, f.failed) }()
		err = f.data.RecoverFromSnapshot(snapshot, nil)
	}()
	return <-done
}

// sameState compares two replicas at rest.
func sameState(t *testing.T, want, got *host, what string) {
	t.Helper()
	require.Equal(t, want.data.machine.StateDigest(), got.data.machine.StateDigest(), what)
	for _, id := range want.data.machine.IDs() {
		a, va := want.content(id)
		b, vb := got.content(id)
		require.True(t, bytes.Equal(a, b), "%s: partition %d differs", what, id)
		require.Equal(t, va.LogStart(), vb.LogStart(), what)
		require.Equal(t, va.HighWatermark(), vb.HighWatermark(), what)
		require.Equal(t, va.LastStable(), vb.LastStable(), what)
	}
	for id := range uint64(7) {
		require.Equal(t, want.data.Log(id) == nil, got.data.Log(id) == nil, "%s: partition %d", what, id)
	}
}

// filled makes the disk of a replica that has applied some entries, the last
// few behind its checkpoint, and holds a received snapshot.
func filled(t *testing.T, rng *rand.Rand, seed uint64, entries []raft.Entry, index, state uint64) *vfs.Mem {
	t.Helper()
	mem := newMem(t, seed)
	h, _ := openHost(t, rng, mem)
	if n := len(entries); n > 0 {
		h.data.Apply(entries[:n/2])
		h.mustCheckpoint(t)
		h.data.Apply(entries[n/2 : n*3/4])
		h.mustCheckpoint(t)
		h.data.Apply(entries[n*3/4:])
	}
	require.NoError(t, rafttest.Install(h.log, 3, 1, index, state))
	require.NoError(t, h.log.Close())
	require.NoError(t, h.data.Close())
	return mem
}

// restOf returns what a replica sends to one with this disk.
func restOf(t *testing.T, d *Data, mem *vfs.Mem) []byte {
	t.Helper()
	f, _ := openFollower(t, mem.Clone())
	held := f.data.Held()
	f.crash(false)
	s := d.PrepareSnapshot()
	s.LeaveOut(held)
	var b bytes.Buffer
	require.NoError(t, s.Save(&b, nil))
	return b.Bytes()
}

// TestRecoverCrashAtEveryOperation recovers replicas that hold nothing, a part
// or nearly all from the leader's snapshot, whole or without what they hold,
// crashes at every operation on the disk, opens and recovers again. The state is
// then the leader's, byte for byte.
func TestRecoverCrashAtEveryOperation(t *testing.T) {
	for seed := range uint64(2) {
		rng := rand.New(rand.NewPCG(seed, 3))
		entries := story(rng, 45)
		leader, _ := openHost(t, rng, newMem(t, seed))
		leader.data.Apply(entries[:len(entries)-8])
		leader.mustCheckpoint(t)
		leader.data.Apply(entries[len(entries)-8:])
		snapshot := snapshotOf(t, leader.data)
		last := entries[len(entries)-1].Index
		for _, has := range []int{0, len(entries) / 3, len(entries) - 2} {
			mem := filled(t, rng, seed, entries[:has], last+3, last)
			torn := seed == 1
			rest := restOf(t, leader.data, mem)
			require.Equal(t, has > 0, len(rest) < len(snapshot))
			images := [][]byte{rest}
			if has > 0 && seed == 0 {
				images = append(images, snapshot)
			}
			for _, image := range images {
				for k := 1; ; k += sampled(t, 5) {
					what := fmt.Sprintf("seed %d, %d entries, %d bytes, crash at %d, torn %v", seed, has, len(image), k, torn)
					if through := crashRecovery(t, mem.Clone(), leader, image, k, torn, last+3, what); through {
						require.Greater(t, k, 10)
						break
					}
				}
			}
		}
		leader.crash(false)
	}
}

func crashRecovery(t *testing.T, mem *vfs.Mem, leader *host, snapshot []byte, k int, torn bool, index uint64, what string) (through bool) {
	f, applied := openFollower(t, mem)
	require.Less(t, applied, index, what)
	f.fault.CrashAt(k)
	err := f.recover(bytes.NewReader(snapshot))
	if through = !f.fault.Crashed(); through {
		require.NoError(t, err, what)
		sameState(t, leader, f.host, what)
	} else if err != nil { // it may have been about to remove files that nobody needs
		require.ErrorIs(t, err, vfs.ErrCrashed, what)
	}
	f.crash(torn)

	f, applied = openFollower(t, mem)
	if through {
		require.Equal(t, index, applied, what)
	}
	if applied < index {
		require.NoError(t, f.recover(bytes.NewReader(snapshot)), what)
	}
	sameState(t, leader, f.host, what)
	require.Equal(t, index, f.data.CheckpointIndex(), what)
	f.crash(torn)

	f, applied = openFollower(t, mem)
	require.Equal(t, index, applied, what)
	sameState(t, leader, f.host, what)
	require.Empty(t, f.data.store.Damaged(), what)
	f.crash(torn)
	return through
}

// A replica goes on behind a snapshot as if it had applied everything itself,
// and cuts its log, also right behind it.
func TestRecoveredReplicaGoesOn(t *testing.T) {
	rng := rand.New(rand.NewPCG(9, 3))
	entries := story(rng, 60)
	n := len(entries) - 10
	leader, _ := openHost(t, rng, newMem(t, 9))
	leader.data.Apply(entries[:n])
	snapshot := snapshotOf(t, leader.data)
	leader.data.Apply(entries[n:])
	last := entries[n-1].Index
	mem := filled(t, rng, 9, entries[:10], last+1, last)
	f, _ := openFollower(t, mem)
	held := f.data.Log(1)
	require.NoError(t, f.recover(bytes.NewReader(snapshot)))
	require.Same(t, held, f.data.Log(1), "who holds the log sees the rest of it")
	require.Equal(t, last+1, f.data.Applied())
	require.NoError(t, rafttest.Cut(f.log, 3, 1, last+1))
	f.crash(false)
	f, applied := openFollower(t, mem)
	require.Equal(t, last+1, applied)
	f.data.Apply(entries[n:])
	f.mustCheckpoint(t)
	f.crash(true)
	f, _ = openFollower(t, mem)
	sameState(t, leader, f.host, "behind the snapshot")
	f.crash(false)
	leader.crash(false)
}

// A partition whose move was given up while a replica was away is served there again.
func TestRecoveredReplicaKnowsWhatIsUnsealed(t *testing.T) {
	rng := rand.New(rand.NewPCG(15, 3))
	leader := &script1{}
	leader.host, _ = openHost(t, rng, newMem(t, 15))
	f := &script1{}
	f.host, _ = openHost(t, rng, newMem(t, 16))
	for _, s := range []*script1{leader, f} {
		s.fence(1)
		s.item(entry.Open{Partition: 1})
		s.item(entry.Open{Partition: 2})
		s.item(entry.Seal{Partition: 1, For: 9})
	}
	leader.item(entry.Unseal{Partition: 1, For: 9})
	leader.item(entry.Seal{Partition: 2, For: 10})
	require.NoError(t, rafttest.Install(f.log, 3, 1, leader.index, leader.index))
	require.NoError(t, f.data.RecoverFromSnapshot(bytes.NewReader(snapshotOf(t, leader.data)), nil))
	require.False(t, f.data.Log(1).Sealed())
	require.True(t, f.data.Log(2).Sealed())
	f.crash(false)
	leader.crash(false)
}

// A snapshot whose state the replica has already is not recovered from, but it
// replaces the log: only a checkpoint has the state then.
func TestSyncBehindInstalledSnapshot(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 3))
	entries := script(rng, 40)
	last := entries[len(entries)-1].Index
	mem := newMem(t, 4)
	h, _ := openHost(t, rng, mem)
	h.data.Apply(entries)
	require.NoError(t, h.data.Sync())
	require.Zero(t, h.data.CheckpointIndex(), "the log has everything")
	require.NoError(t, rafttest.Install(h.log, 3, 1, last+4, last))
	require.NoError(t, h.data.Sync())
	require.Equal(t, last+4, h.data.CheckpointIndex())
	h.crash(false)
	f, applied := openFollower(t, mem)
	require.Equal(t, last+4, applied)
	sameAsReplay(t, &host{t: t, rng: rng, mem: mem, log: f.log, data: f.data}, entries, 4, false)
	f.crash(false)
}

// Damage in what the replica holds is not built upon.
func TestRecoverReplacesDamagedLogs(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 3))
	entries := story(rng, 60)
	last := entries[len(entries)-1].Index
	leader, _ := openHost(t, rng, newMem(t, 5))
	leader.data.Apply(entries)
	snapshot := snapshotOf(t, leader.data)
	mem := filled(t, rng, 5, entries[:len(entries)-2], last, last)
	names, err := mem.List("/data/shards/s3/r1/p1")
	require.NoError(t, err)
	cut := 0
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			file, err := mem.OpenReadWrite("/data/shards/s3/r1/p1/" + name)
			require.NoError(t, err)
			require.NoError(t, file.Truncate(70))
			require.NoError(t, file.Sync())
			cut++
		}
	}
	require.Positive(t, cut)
	f, _ := openFollower(t, mem)
	require.NoError(t, f.recover(bytes.NewReader(snapshot)))
	sameState(t, leader, f.host, "damaged before")
	require.Empty(t, f.data.store.Damaged())
	f.crash(false)
	leader.crash(false)
}

// Retention and checkpoints that come while a snapshot is being sent take
// nothing from it; a deleted partition ends it.
func TestSnapshotIsOfOneMoment(t *testing.T) {
	rng := rand.New(rand.NewPCG(6, 3))
	entries := story(rng, 60)
	n := len(entries) - 20 // before partition 2 loses its log
	leader, _ := openHost(t, rng, newMem(t, 6))
	leader.data.Apply(entries[:n])
	leader.mustCheckpoint(t)
	want := snapshotOf(t, leader.data)
	s := leader.data.PrepareSnapshot()
	require.InDelta(t, len(want), s.Size(), float64(len(want)/5+1000))
	leader.data.Apply(entries[n:])
	for range 2 {
		leader.mustCheckpoint(t)
	}
	var got bytes.Buffer
	require.NoError(t, s.Save(&got, nil))
	require.True(t, bytes.Equal(want[snapshotHeaderBytes:], got.Bytes()[snapshotHeaderBytes:]))
	before := files(t, leader.mem)
	leader.data.store.Pin()()
	require.LessOrEqual(t, len(files(t, leader.mem)), len(before))
	require.Less(t, leader.data.Log(2).View().KnownBytes(), int64(20<<10))

	stop := make(chan struct{})
	close(stop)
	require.ErrorIs(t, leader.data.PrepareSnapshot().Save(io.Discard, stop), raft.ErrStopped)
	s = leader.data.PrepareSnapshot()
	leader.data.store.Drop(1)
	require.ErrorIs(t, s.Save(io.Discard, nil), partlog.ErrDropped)
	leader.crash(false)
}

func files(t *testing.T, mem *vfs.Mem) (out []string) {
	t.Helper()
	for _, dir := range []string{"p1", "p2", "spill"} {
		names, err := mem.List("/data/shards/s3/r1/" + dir)
		require.NoError(t, err)
		out = append(out, names...)
	}
	return slices.Sorted(slices.Values(out))
}

// A recovery that is stopped leaves what a crash would.
func TestRecoverStops(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 3))
	entries := story(rng, 60)
	last := entries[len(entries)-1].Index
	leader, _ := openHost(t, rng, newMem(t, 7))
	leader.data.Apply(entries)
	snapshot := snapshotOf(t, leader.data)
	mem := filled(t, rng, 7, entries[:20], last, last)
	f, _ := openFollower(t, mem)
	stop := make(chan struct{})
	half := io.MultiReader(bytes.NewReader(snapshot[:len(snapshot)/2]), readerFunc(func(b []byte) (int, error) {
		select {
		case <-stop:
		default:
			close(stop)
		}
		return 0, io.ErrUnexpectedEOF
	}))
	_ = f.recoverUntil(half, stop)
	index, err := f.data.Checkpoint(t.Context())
	require.NoError(t, err)
	require.Zero(t, index, "half a state is no checkpoint")
	f.crash(false)
	f, _ = openFollower(t, mem)
	require.NoError(t, f.recover(bytes.NewReader(snapshot)))
	sameState(t, leader, f.host, "stopped before")
	f.crash(false)
	leader.crash(false)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func (f *follower) recoverUntil(r io.Reader, stop <-chan struct{}) (err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = f.data.RecoverFromSnapshot(r, stop)
	}()
	<-done
	return err
}

// Every damaged snapshot is refused before it does harm that lasts: what comes
// through is the leader's state.
func TestDamagedSnapshotsAreRefused(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 3))
	entries := story(rng, 30)
	last := entries[len(entries)-1].Index
	leader, _ := openHost(t, rng, newMem(t, 8))
	leader.data.Apply(entries)
	snapshot := snapshotOf(t, leader.data)
	mem := filled(t, rng, 8, entries[:10], last, last)
	for range 150 {
		bad := slices.Clone(snapshot)
		if rng.IntN(3) == 0 {
			bad = bad[:rng.IntN(len(bad))]
		} else {
			at := rng.IntN(len(bad))
			if rng.IntN(2) == 0 {
				at = rng.IntN(200)
			}
			bad[at] ^= 1 << rng.IntN(8)
		}
		f, _ := openFollower(t, mem.Clone())
		require.Error(t, f.recover(bytes.NewReader(bad)))
		f.crash(false)
	}
	leader.crash(false)
}

func FuzzSnapshot(f *testing.F) {
	rng := rand.New(rand.NewPCG(8, 3))
	var b bytes.Buffer
	w, err := newSnapshotWriter(&b, snapshotHead{kind: kindData, shard: 3, index: 9})
	if err == nil {
		err = errors.Join(w.section(sectionRecord, 0, []byte("shard")), w.log(4, 5, 6),
			w.section(sectionBatches, 4, someBatch(rng)), w.finish())
	}
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b.Bytes())
	f.Add(b.Bytes()[:60])
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := newSnapshotReader(bytes.NewReader(raw))
		if err != nil {
			return
		}
		for {
			s, err := r.next()
			if err != nil {
				return
			}
			if s.typ == sectionLog {
				_, _, _ = s.log()
			}
		}
	})
}

// What log compaction has removed on the sender leaves no hole on the receiver:
// the records that are left are the same, at their offsets.
func TestRecoverFromCompactedLog(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	mem := newMem(t, 4)
	leader, _ := openHost(t, rng, mem)
	var b entry.Builder
	seq, index, term := uint64(0), uint64(0), uint64(1)
	var entries []raft.Entry
	apply := func(fill func()) {
		b.Reset(entry.Header{Term: term, Seq: seq, TimeMs: 1})
		fill()
		seq, index = seq+1, index+1
		entries = append(entries, raft.Entry{Index: index, Cmd: bytes.Clone(b.Bytes())})
		leader.data.Apply(entries[index-1:])
	}
	apply(func() { require.NoError(t, b.Add(entry.Fence{})) })
	apply(func() { require.NoError(t, b.Add(entry.Open{Partition: 1})) })
	for i := range 60 {
		if i%20 == 10 { // what compaction removes lies in several leader epochs
			term, seq = term+1, 0
			apply(func() { require.NoError(t, b.Add(entry.Fence{})) })
		}
		builder := batch.NewBuilder(batch.Options{})
		require.NoError(t, builder.Append(1, fmt.Appendf(nil, "key-%d", i%3), bytes.Repeat([]byte{byte(i)}, 300)))
		built, err := builder.Build()
		require.NoError(t, err)
		apply(func() { b.AddAppend(1, built) })
	}
	leader.mustCheckpoint(t)
	cleaned, err := leader.data.Log(1).Clean(t.Context(), partlog.Cleaning{NowMs: 10})
	require.NoError(t, err)
	require.Positive(t, cleaned.Segments)
	require.Less(t, cleaned.After, cleaned.Before)
	snapshot := snapshotOf(t, leader.data)

	to := newMem(t, 5)
	f, _ := openFollower(t, to)
	require.NoError(t, rafttest.Install(f.log, 3, 1, index, index))
	require.NoError(t, f.recover(bytes.NewReader(snapshot)))
	want, got := leader.values(1), f.values(1)
	require.Less(t, len(want), 60)
	require.Equal(t, want, got)
	require.EqualValues(t, 60, f.data.Log(1).View().HighWatermark())
	f.crash(false)
	f, _ = openFollower(t, to)
	require.Equal(t, want, f.values(1))
	found, err := f.data.Log(1).Verify(t.Context(), nil)
	require.NoError(t, err)
	require.Nil(t, found.Damage)

	// It can fill others in its turn, also those that have a part of what is one
	// batch without records there.
	snapshot = snapshotOf(t, f.data)
	for have := 3; have < len(entries); have += 7 {
		late, _ := openFollower(t, filled(t, rng, 4, entries[:have], index, index))
		require.NoError(t, late.recover(bytes.NewReader(snapshot)), "with %d entries", have)
		for offset, value := range want {
			require.Equal(t, value, late.values(1)[offset])
		}
		require.EqualValues(t, 60, late.data.Log(1).View().HighWatermark())
		late.crash(false)
	}
	// A move that began to pull elsewhere may go on here, at any of its offsets.
	for from := range int64(60) {
		c, err := f.data.Pull(1, from, 1<<20)
		require.NoError(t, err)
		next := from
		for rest := c.Batches; len(rest) > 0; {
			var one batch.Batch
			one, rest, err = batch.Next(rest)
			require.NoError(t, err)
			require.Equal(t, next, one.BaseOffset())
			next = one.NextOffset()
		}
		require.EqualValues(t, 60, next)
	}
	f.crash(false)
	leader.crash(false)
}

// Compaction can remove more than 2^31 records in a row, which no single batch without
// records stands for.
func TestRecoverWideGap(t *testing.T) {
	rng := rand.New(rand.NewPCG(17, 4))
	leader := &script1{}
	leader.host, _ = openHost(t, rng, newMem(t, 17))
	leader.fence(1)
	leader.item(entry.Prepare{Partition: 1})
	const far = 3 * math.MaxInt32
	for i := range int64(40) {
		builder := batch.NewBuilder(batch.Options{})
		require.NoError(t, builder.Append(1, fmt.Appendf(nil, "key-%d", i), bytes.Repeat([]byte{byte(i)}, 300)))
		built, err := builder.Build()
		require.NoError(t, err)
		at := i
		if i >= 20 {
			at += far
		}
		built.SetBaseOffset(at)
		leader.item(entry.Import{Partition: 1, Batch: built})
		if i == 19 {
			for from := i + 1; from < 20+far; from += math.MaxInt32 {
				leader.item(entry.Import{Partition: 1, Batch: batch.AppendFiller(nil, from, from+math.MaxInt32-1, 0)})
			}
		}
	}
	leader.mustCheckpoint(t)
	cleaned, err := leader.data.Log(1).Clean(t.Context(), partlog.Cleaning{NowMs: 10})
	require.NoError(t, err)
	require.Positive(t, cleaned.Segments)

	f, _ := openFollower(t, newMem(t, 18))
	require.NoError(t, rafttest.Install(f.log, 3, 1, leader.index, leader.index))
	require.NoError(t, f.recover(bytes.NewReader(snapshotOf(t, leader.data))))
	require.Equal(t, leader.values(1), f.values(1))
	f.crash(false)
	leader.crash(false)
}

// values returns a partition's records by offset.
func (h *host) values(id uint64) map[int64]string {
	h.t.Helper()
	raw, _ := h.content(id)
	out := make(map[int64]string)
	for len(raw) > 0 {
		b, rest, err := batch.Next(raw)
		require.NoError(h.t, err)
		raw = rest
		for r, err := range batch.Records(b) {
			require.NoError(h.t, err)
			out[r.Offset] = string(r.Key) + string(r.Value)
		}
	}
	return out
}

// Goal: a replica whose disk has no room for a snapshot that was received waits for it, with no
// more in memory than else, and ends neither the node nor its stop. Method: the disk refuses all
// writes until the replica has tried; the snapshot is larger than the budget.
func TestRecoverWaitsForRoom(t *testing.T) {
	rng := rand.New(rand.NewPCG(19, 3))
	leader := &script1{}
	leader.host, _ = openHost(t, rng, newMem(t, 19))
	leader.fence(1)
	leader.item(entry.Open{Partition: 1})
	for range 60 {
		builder := batch.NewBuilder(batch.Options{})
		require.NoError(t, builder.Append(1, nil, bytes.Repeat([]byte("v"), 200<<10)))
		built, err := builder.Build()
		require.NoError(t, err)
		leader.apply(func() { leader.b.AddAppend(1, built) })
	}
	snapshot := snapshotOf(t, leader.data)
	budget, waits := partlog.NewBudget(2<<20), make(chan struct{}, 100)
	f, _ := openFollower(t, newMem(t, 20), func(o *DataOptions) {
		o.Partlog.Budget = budget
		o.Logger = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(*zerolog.Event, zerolog.Level, string) { waits <- struct{}{} }))
	})
	require.NoError(t, rafttest.Install(f.log, 3, 1, leader.index, leader.index))
	full := f.fault.Inject(vfs.Rule{Ops: vfs.OpCreate | vfs.OpWrite, Dir: "/data/shards", Err: syscall.ENOSPC})
	done := make(chan error, 1)
	go func() { done <- f.recover(bytes.NewReader(snapshot)) }()
	select {
	case err := <-done:
		t.Fatalf("did not wait: %v", err)
	case <-waits:
	}
	require.Less(t, budget.Used(), int64(5<<20))
	full.Remove()
	require.NoError(t, <-done)
	sameState(t, leader.host, f.host, "after the wait")
	f.crash(false)
	leader.crash(false)
}
