package replica

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/cluster/shardfsm"
	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal"
	"chronik/wal/invariant"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

type noSink struct{}

func (noSink) Applied(uint64, *shardfsm.Result) {}
func (noSink) Flush()                           {}
func (noSink) Restored([]uint64)                {}

// stride is the step of tests that crash at every operation: all of them, but only
// one of n in the slow builds with assertions or the race detector, which look for
// something else.
func stride(n int) int {
	if invariant.Enabled {
		return n
	}
	return 1
}

// sampled is stride for a test that also takes only one of n in the quick tier.
func sampled(t testing.TB, n int) int { return tier.Pick(t, n, stride(n)) }

var errStopped = errors.New("stopped half-way")

// host is a node's storage with one replica, without Raft: the test delivers
// the committed entries, which Raft's log would hold.
type host struct {
	t    *testing.T
	rng  *rand.Rand
	mem  *vfs.Mem
	log  *wal.LogStore
	data *Data
	stop int // a flush ends with errStopped after that many writes; 0: never
}

func openHost(t *testing.T, rng *rand.Rand, mem *vfs.Mem) (*host, uint64) {
	t.Helper()
	h := makeHost(t, rng, mem)
	applied, err := h.data.Open(nil)
	require.NoError(t, err)
	return h, applied
}

// makeHost opens the storage, but not the replica.
func makeHost(t *testing.T, rng *rand.Rand, mem *vfs.Mem) *host {
	t.Helper()
	h := &host{t: t, rng: rng, mem: mem}
	var err error
	h.log, err = wal.Open(wal.Options{
		FS: mem.Boot(), Dir: "/data/wal", FileBytes: 16 << 10, FirstFileBytes: 16 << 10, ReserveBytes: 1,
		PrewriteBytesPerSecond: 1 << 40,
	})
	require.NoError(t, err)
	h.data = NewData(DataOptions{
		ShardID: 3, ReplicaID: 1, FS: mem.Boot(), Dir: "/data/shards", Log: h.log, Sink: noSink{},
		Partlog: partlog.Options{SegmentBytes: 4 << 10, SpillBytes: 512, SyncBytes: 1 << 10, Pace: h.pace},
		Fatal:   func(err error) { panic(err) }, CheckpointDue: func(uint64) {}, Logger: zerolog.Nop(),
	})
	return h
}

func (h *host) pace(context.Context, int) error {
	if h.stop > 0 {
		if h.stop--; h.stop == 0 {
			return errStopped
		}
	}
	return nil
}

// crash ends the host as a power cut does.
func (h *host) crash(torn bool) {
	if torn {
		h.mem.CrashTorn()
	} else {
		h.mem.Crash()
	}
	_ = h.log.Close()
	_ = h.data.Close()
}

// content reads a partition's whole log.
func (h *host) content(id uint64) (out []byte, view *partlog.View) {
	l := h.data.Log(id)
	require.NotNil(h.t, l, "partition %d", id)
	view = l.View()
	var dst partlog.Read
	for offset := view.LogStart(); offset < view.HighWatermark(); {
		require.NoError(h.t, view.Read(&dst, offset, 1<<20, true, view.HighWatermark()))
		require.Positive(h.t, dst.Bytes)
		part := bytes.Join(dst.Bufs, nil)
		dst.Release()
		out = append(out, part...)
		for len(part) > 0 {
			b, rest, err := batch.Next(part)
			require.NoError(h.t, err)
			offset, part = b.LastOffset()+1, rest
		}
	}
	return out, view
}

// arrival makes the items that bring partition 6 here from another shard, where
// it has open transactions and an epoch change.
func arrival(rng *rand.Rand, n int) []entry.Item {
	var (
		b     entry.Builder
		m     = shardfsm.New(9)
		res   shardfsm.Result
		items = []entry.Item{entry.Prepare{Partition: 6, StartOffset: 40, EpochBase: 3}}
		index uint64
		apply = func(h entry.Header, fill func()) {
			index++
			b.Reset(h)
			fill()
			m.Apply(index, b.Bytes(), &res)
			for _, it := range res.Items {
				if it.Batch != nil {
					x := batch.Batch(bytes.Clone(it.Batch))
					x.SetBaseOffset(it.BaseOffset)
					x.SetLeaderEpoch(it.LeaderEpoch)
					items = append(items, entry.Import{Partition: 6, Batch: x})
				}
			}
		}
		add = func(it entry.Item) func() {
			return func() {
				if err := b.Add(it); err != nil {
					panic(err)
				}
			}
		}
	)
	apply(entry.Header{Term: 1}, add(entry.Fence{}))
	apply(entry.Header{Term: 1, Seq: 1}, add(entry.Open{Partition: 2, StartOffset: 40}))
	for i := range n {
		if i == n/2 {
			apply(entry.Header{Term: 2}, add(entry.Fence{}))
		}
		h := entry.Header{Term: m.Position().Term, Seq: m.Position().Seq + 1, TimeMs: int64(i)}
		apply(h, func() {
			if i == n-3 {
				b.AddAppend(2, transactional(7))
				return
			}
			b.AddAppend(2, someBatch(rng))
		})
	}
	h := entry.Header{Term: 2, Seq: m.Position().Seq + 1}
	apply(h, add(entry.Seal{Partition: 2, For: 6}))
	state, ok := m.EncodeMoved(nil, 2, 6)
	if !ok {
		panic("not sealed")
	}
	return append(items, entry.Open{Partition: 6, StartOffset: 41, EpochBase: 9, State: state})
}

func transactional(producer int64) []byte {
	b := batch.NewBuilder(batch.Options{Transactional: true, Producer: &batch.Producer{ID: producer, BaseSequence: -1}})
	if err := b.Append(1, nil, []byte("open")); err != nil {
		panic(err)
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// script makes the committed entries of a shard with three partitions, one of
// which is closed and one whose start moves, and a fourth one that arrives.
func script(rng *rand.Rand, n int) []raft.Entry {
	var (
		b   entry.Builder
		out []raft.Entry
		add = func(h entry.Header, items ...entry.Item) {
			b.Reset(h)
			for _, it := range items {
				if err := b.Add(it); err != nil {
					panic(err)
				}
			}
			if len(items) == 0 {
				for range 1 + rng.IntN(3) {
					b.AddAppend(1+rng.Uint64N(3), someBatch(rng))
				}
			}
			// Raft's own entries take indexes too.
			out = append(out, raft.Entry{Index: uint64(len(out))*2 + 1, Cmd: bytes.Clone(b.Bytes())})
		}
	)
	term, seq := uint64(1), uint64(0)
	arriving := arrival(rng, n/6)
	add(entry.Header{Term: term}, entry.Fence{})
	for len(out) < n {
		seq++
		h := entry.Header{Term: term, Seq: seq, TimeMs: int64(len(out))}
		switch dice := rng.IntN(40); {
		case seq == 1 && term == 1:
			add(h, entry.Open{Partition: 1}, entry.Open{Partition: 2}, entry.Open{Partition: 3})
		case dice == 0:
			term, seq = term+1, 0
			add(entry.Header{Term: term}, entry.Fence{})
		case dice == 1:
			add(h, entry.AdvanceLogStart{Partition: 2, Offset: rng.Int64N(int64(len(out)))})
		case dice == 2 && len(out) > n/2:
			add(h, entry.Close{Partition: 3, EpochBase: entry.CloseForever})
		case dice == 20 && term > 1:
			add(h, entry.SetLevel{Level: 2})
		case dice == 21 || dice == 22:
			b.Reset(h)
			for range 2 {
				b.AddAppend(1+rng.Uint64N(2), transactional(rng.Int64N(4)))
			}
			out = append(out, raft.Entry{Index: uint64(len(out))*2 + 1, Cmd: bytes.Clone(b.Bytes())})
		case dice == 23 || dice == 24:
			var markers []entry.Item
			for id := range int64(4) {
				markers = append(markers, entry.Marker{
					Partition: 1 + rng.Uint64N(2), ProducerID: id, Ordinal: uint64(len(out)), Commit: rng.IntN(3) == 0,
				})
			}
			add(h, markers...)
		case dice == 4:
			add(h, entry.Seal{Partition: 1, For: 50})
		case dice == 5 || dice == 6:
			add(h, entry.Unseal{Partition: 1, For: 50})
		case dice < 20 && len(arriving) > 0:
			add(h, arriving[0])
			arriving = arriving[1:]
		case dice == 3:
			add(entry.Header{Term: term, Run: 9, Seq: seq}) // of a run that is not, refused
			seq--
		default:
			add(h)
		}
	}
	return out
}

func someBatch(rng *rand.Rand) []byte {
	b := batch.NewBuilder(batch.Options{})
	for range 1 + rng.IntN(3) {
		if err := b.Append(1, nil, make([]byte, rng.IntN(900))); err != nil {
			panic(err)
		}
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

func newMem(t *testing.T, seed uint64) *vfs.Mem {
	t.Helper()
	mem := vfs.NewMem(seed)
	require.NoError(t, mem.MkdirAll("/data"))
	require.NoError(t, mem.SyncDir("/"))
	return mem
}

// TestR11CrashEqualsReplay crashes a replica at any time, also half-way through
// a checkpoint. What it opens with is what the entries up to the returned index
// make, and after the rest is delivered again, state and logs are those of a
// replica that never crashed.
func TestR11CrashEqualsReplay(t *testing.T) {
	for seed := range uint64(25) {
		for _, torn := range []bool{false, true} {
			crashRun(t, seed, torn)
		}
		if t.Failed() {
			return
		}
	}
}

func crashRun(t *testing.T, seed uint64, torn bool) {
	rng := rand.New(rand.NewPCG(seed, 7))
	entries := script(rng, 120)
	mem := newMem(t, seed)
	h, applied := openHost(t, rng, mem)
	require.Zero(t, applied)
	next, durable := 0, uint64(0)
	for crashes := 0; next < len(entries) || crashes < 3; {
		switch dice := rng.IntN(10); {
		case dice < 6 && next < len(entries):
			n := min(1+rng.IntN(8), len(entries)-next)
			h.data.Apply(entries[next : next+n])
			next += n
		case dice < 8:
			if rng.IntN(4) == 0 {
				h.stop = 1 + rng.IntN(6)
			}
			index, err := h.data.Checkpoint(t.Context())
			h.stop = 0
			if err == nil {
				durable = index
				continue
			}
			require.ErrorIs(t, err, errStopped, "seed %d", seed)
			fallthrough
		case dice == 9:
			crashes++
			h.crash(torn)
			h, applied = openHost(t, rng, mem)
			require.GreaterOrEqual(t, applied, durable, "seed %d torn %v", seed, torn)
			for next = 0; next < len(entries) && entries[next].Index <= applied; {
				next++
			}
			sameAsReplay(t, h, entries[:next], seed, torn)
		}
	}
	sameAsReplay(t, h, entries, seed, torn)
	h.crash(torn)
}

// sameAsReplay compares a replica with one that just applied entries.
func sameAsReplay(t *testing.T, h *host, entries []raft.Entry, seed uint64, torn bool) {
	t.Helper()
	want, _ := openHost(t, h.rng, newMem(t, seed))
	defer want.crash(false)
	want.data.Apply(entries)
	require.Equal(t, want.data.machine.StateDigest(), h.data.machine.StateDigest(), "seed %d torn %v", seed, torn)
	for _, id := range want.data.machine.IDs() {
		a, va := want.content(id)
		b, vb := h.content(id)
		require.True(t, bytes.Equal(a, b), "seed %d torn %v: partition %d differs", seed, torn, id)
		require.Equal(t, va.LogStart(), vb.LogStart(), "seed %d torn %v", seed, torn)
		require.Equal(t, va.HighWatermark(), vb.HighWatermark(), "seed %d torn %v", seed, torn)
		require.Equal(t, va.LastStable(), vb.LastStable(), "seed %d torn %v", seed, torn)
		aborted, _ := want.data.machine.Partition(id)
		for _, v := range []*partlog.View{va, vb} {
			require.Equal(t, aborted.AbortedIn(nil, 0, va.HighWatermark()), v.AbortedIn(nil, 0, va.HighWatermark()), "seed %d torn %v", seed, torn)
		}
	}
	for id := range uint64(7) {
		require.Equal(t, want.data.Log(id) == nil, h.data.Log(id) == nil, "seed %d torn %v: partition %d", seed, torn, id)
		if l := want.data.Log(id); l != nil {
			require.Equal(t, l.Sealed(), h.data.Log(id).Sealed(), "seed %d torn %v: partition %d", seed, torn, id)
		}
	}
}
