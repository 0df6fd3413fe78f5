package replica

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// script1 is a shard with partition 1 and a way to propose to it.
type script1 struct {
	*host
	b          entry.Builder
	term       uint64
	seq, index uint64
}

func (s *script1) apply(fill func()) {
	s.b.Reset(entry.Header{Term: s.term, Seq: s.seq, TimeMs: 1})
	fill()
	s.seq, s.index = s.seq+1, s.index+1
	s.data.Apply([]raft.Entry{{Index: s.index, Cmd: bytes.Clone(s.b.Bytes())}})
}

func (s *script1) item(it entry.Item) {
	s.t.Helper()
	s.apply(func() { require.NoError(s.t, s.b.Add(it)) })
}

func (s *script1) fence(term uint64) {
	s.term, s.seq = term, 0
	s.item(entry.Fence{})
}

func (s *script1) write(i int) {
	s.t.Helper()
	builder := batch.NewBuilder(batch.Options{})
	require.NoError(s.t, builder.Append(1, fmt.Appendf(nil, "key-%d", i%3), bytes.Repeat([]byte{byte(i)}, 300)))
	built, err := builder.Build()
	require.NoError(s.t, err)
	s.apply(func() { s.b.AddAppend(1, built) })
}

// Goal: what a moving partition's records are pulled as has no gap, whatever
// compaction and retention have removed, also across leader epochs; imported and
// opened elsewhere it reads the same, from memory and after a restart. Method: a
// compacted log, with its start advanced while it is pulled.
func TestPullCoversWhatIsGone(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 8))
	a := &script1{}
	a.host, _ = openHost(t, rng, newMem(t, 8))
	a.fence(1)
	a.item(entry.Open{Partition: 1})
	for i := range 80 {
		if i%20 == 0 {
			a.fence(uint64(2 + i/20)) // at offsets that compaction removes
		}
		a.write(i)
	}
	a.mustCheckpoint(t)
	cleaned, err := a.data.Log(1).Clean(t.Context(), partlog.Cleaning{NowMs: 10})
	require.NoError(t, err)
	require.Positive(t, cleaned.Segments)

	mem := newMem(t, 9)
	b := &script1{}
	b.host, _ = openHost(t, rng, mem)
	b.fence(1)
	first, err := a.data.Pull(1, -1, 0)
	require.NoError(t, err)
	require.Empty(t, first.Batches)
	b.item(entry.Prepare{Partition: 9, StartOffset: first.First})
	pull := func() (done bool) {
		t.Helper()
		h := b.data.Holding(9)
		require.Equal(t, Importing, h.Held)
		c, err := a.data.Pull(1, h.End, 600)
		require.NoError(t, err)
		for rest := c.Batches; len(rest) > 0; {
			var one batch.Batch
			one, rest, err = batch.Next(rest)
			require.NoError(t, err)
			require.True(t, one.VerifyCRC())
			require.Equal(t, b.data.Holding(9).End, one.BaseOffset())
			b.item(entry.Import{Partition: 9, Batch: one})
			require.Equal(t, one.NextOffset(), b.data.Holding(9).End)
		}
		return b.data.Holding(9).End == c.End
	}
	require.False(t, pull())
	// Retention passes what has arrived.
	a.item(entry.AdvanceLogStart{Partition: 1, Offset: 70})
	for !pull() {
		continue
	}
	a.item(entry.Seal{Partition: 1, For: 9})
	moved, ok := a.data.Moved(1, 9)
	require.True(t, ok)
	require.EqualValues(t, 80, moved.End)
	require.Equal(t, []uint64{1}, []uint64{a.data.Sealed()[0].ID})
	require.False(t, b.data.IsOpen(9, 0))
	b.item(entry.Open{Partition: 9, StartOffset: moved.Start, EpochBase: 1000, State: moved.State})
	require.True(t, b.data.IsOpen(9, 0))
	want := a.values(1)
	require.Equal(t, want, b.values(9))
	sealed, _ := a.data.machine.Partition(1)
	require.Equal(t, durableOf(1, sealed).Epochs, b.data.Log(9).View().Epochs())
	require.EqualValues(t, 70, b.data.Log(9).View().LogStart())

	b.mustCheckpoint(t)
	b.crash(false)
	b.host, _ = openHost(t, rng, mem)
	require.Equal(t, want, b.values(9), "read from files, with epochs checked")
	b.crash(false)

	// All of it is gone: only the place remains.
	a.item(entry.Unseal{Partition: 1, For: 9})
	a.item(entry.AdvanceLogStart{Partition: 1, Offset: 80})
	c, err := a.data.Pull(1, 75, 1<<20)
	require.NoError(t, err)
	one, rest, err := batch.Next(c.Batches)
	require.NoError(t, err)
	require.Empty(t, rest)
	require.Equal(t, []int64{75, 80}, []int64{one.BaseOffset(), one.NextOffset()})
	_, err = a.data.Pull(2, 0, 1)
	require.ErrorIs(t, err, errNoLog)
	a.crash(false)
}

// What retention removes in the middle of a move leaves the leader epochs behind it
// where they are: a client that has read all of an earlier one would else be told
// that its records were truncated (KIP-320).
func TestMovedPartitionKeepsItsEpochs(t *testing.T) {
	rng := rand.New(rand.NewPCG(10, 8))
	a, b := &script1{}, &script1{}
	a.host, _ = openHost(t, rng, newMem(t, 10))
	b.host, _ = openHost(t, rng, newMem(t, 11))
	b.fence(1)
	b.item(entry.Prepare{Partition: 9})
	pull := func() {
		t.Helper()
		c, err := a.data.Pull(1, b.data.Holding(9).End, 1<<20)
		require.NoError(t, err)
		for rest := c.Batches; len(rest) > 0; {
			var one batch.Batch
			one, rest, err = batch.Next(rest)
			require.NoError(t, err)
			b.item(entry.Import{Partition: 9, Batch: one})
		}
		require.Equal(t, c.End, b.data.Holding(9).End)
	}
	a.fence(1)
	a.item(entry.Open{Partition: 1})
	for i := range 20 {
		if i == 10 {
			pull()
			a.fence(2)
		}
		a.write(i)
		if i == 14 {
			a.fence(3)
		}
	}
	a.item(entry.AdvanceLogStart{Partition: 1, Offset: 15})
	pull()
	a.item(entry.Seal{Partition: 1, For: 9})
	moved, ok := a.data.Moved(1, 9)
	require.True(t, ok)
	b.item(entry.Open{Partition: 9, StartOffset: moved.Start, EpochBase: 1000, State: moved.State})
	_, end := b.data.Log(9).View().EndOffsetForEpoch(2)
	require.EqualValues(t, 15, end)
	require.Equal(t, a.values(1), b.values(9))
	a.crash(false)
	b.crash(false)
}
