package replica

import (
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/cluster/shardfsm"
)

// R5. A replica whose program cannot follow a shard's level stops before that
// counts as applied: its checkpoint is one that a newer program goes on from.
func TestR5OlderProgramStopsAtAHigherLevel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 5))
	mem := newMem(t, 1)
	h := makeHost(t, rng, mem)
	var failed error
	opts := h.data.opts
	opts.Fatal = func(err error) {
		failed = err
		runtime.Goexit()
	}
	h.data = NewData(opts)
	_, err := h.data.Open(nil)
	require.NoError(t, err)
	build := func(seq uint64, items ...entry.Item) []byte {
		var b entry.Builder
		b.Reset(entry.Header{Term: 1, Seq: seq})
		for _, it := range items {
			require.NoError(t, b.Add(it))
		}
		return b.Bytes()
	}
	entries := []raft.Entry{
		{Index: 1, Cmd: build(0, entry.Fence{})},
		{Index: 2, Cmd: build(1, entry.Open{Partition: 1})},
		{Index: 3, Cmd: build(2, entry.SetLevel{Level: shardfsm.MaxLevel + 1})},
		{Index: 4, Cmd: build(3, entry.Open{Partition: 2})},
	}
	h.data.Apply(entries[:2])
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer h.data.mu.Unlock() // as the end of the process does
		h.data.Apply(entries[2:])
	}()
	<-done
	var level *shardfsm.LevelError
	require.ErrorAs(t, failed, &level)
	require.EqualValues(t, 2, h.data.Applied())
	require.False(t, h.data.IsOpen(2, 0))
	h.mustCheckpoint(t)
	require.EqualValues(t, 2, h.data.CheckpointIndex())
	h.crash(false)

	// The newer program goes on.
	h = makeHost(t, rng, mem)
	opts = h.data.opts
	opts.MaxLevel = shardfsm.MaxLevel + 1
	h.data = NewData(opts)
	index, err := h.data.Open(nil)
	require.NoError(t, err)
	require.EqualValues(t, 2, index)
	h.data.Apply(entries[2:])
	require.Equal(t, shardfsm.MaxLevel+1, h.data.Level())
	require.True(t, h.data.IsOpen(2, 0))
	h.crash(false)
}
