package replica

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/cluster/raft/rafttest"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// replicaWithPartition returns a replica in which partition 1 is open.
func replicaWithPartition(t *testing.T, seed uint64) *script1 {
	t.Helper()
	s := &script1{}
	s.host, _ = openHost(t, rand.New(rand.NewPCG(seed, 3)), newMem(t, seed))
	t.Cleanup(func() { s.crash(false) })
	s.fence(1)
	s.item(entry.Open{Partition: 1})
	return s
}

func (s *script1) putKey(t *testing.T, key string, value []byte) {
	t.Helper()
	b := batch.NewBuilder(batch.Options{})
	require.NoError(t, b.Append(1, []byte(key), value))
	built, err := b.Build()
	require.NoError(t, err)
	s.apply(func() { s.b.AddAppend(1, built) })
}

func (h *host) mustCheckpoint(t *testing.T) {
	t.Helper()
	_, err := h.data.Checkpoint(t.Context())
	require.NoError(t, err)
}

// sendSnapshot brings another replica to the sender's state.
func (s *script1) sendSnapshot(t *testing.T, to *script1) {
	t.Helper()
	snapshot := s.data.PrepareSnapshot()
	snapshot.LeaveOut(to.data.Held())
	var stream bytes.Buffer
	require.NoError(t, snapshot.Save(&stream, nil))
	index := s.data.Applied()
	require.NoError(t, rafttest.Install(to.log, 3, 1, index, index))
	require.NoError(t, to.data.RecoverFromSnapshot(&stream, nil))
}

// R24: a replica that got a compacted partition from another one, and has not cleaned it itself,
// sends all of it to a replica that still holds a deleted value.
func TestR24SecondHandSnapshotKeepsKeysDeleted(t *testing.T) {
	t.Parallel()
	leader, first, second := replicaWithPartition(t, 1), replicaWithPartition(t, 2), replicaWithPartition(t, 3)
	for _, s := range []*script1{leader, first, second} {
		s.putKey(t, "deleted", []byte("value"))
		s.mustCheckpoint(t)
	}
	leader.putKey(t, "deleted", nil)
	for now := range int64(2) { // the first cleaning marks the tombstone, the second removes it
		for range 60 {
			leader.putKey(t, "padding", make([]byte, 300))
		}
		leader.mustCheckpoint(t)
		_, err := leader.data.Log(1).Clean(t.Context(), partlog.Cleaning{NowMs: 10 + now})
		require.NoError(t, err)
	}
	require.NotContains(t, leader.values(1), int64(1), "the tombstone is gone")

	leader.sendSnapshot(t, first)
	first.sendSnapshot(t, second)
	require.Equal(t, leader.values(1), second.values(1))
}

// A replica that is behind, and was rebuilt from one that has compacted its last records away, serves
// a move and a snapshot.
func TestLogThatEndsInCompactedOffsets(t *testing.T) {
	t.Parallel()
	peer, late := replicaWithPartition(t, 1), replicaWithPartition(t, 2)
	for s, records := range map[*script1]int{peer: 80, late: 30} {
		for range records {
			s.putKey(t, "key", make([]byte, 300))
		}
		s.mustCheckpoint(t)
	}
	_, err := peer.data.Log(1).Clean(t.Context(), partlog.Cleaning{NowMs: 10})
	require.NoError(t, err)
	_, err = late.data.Log(1).Rebuild(t.Context(), []partlog.Range{{To: 30}}, func(_ context.Context, from, to int64) (partlog.Chunk, error) {
		return peer.data.Log(1).View().ReadChunk(from, to, 1<<20)
	}, nil)
	require.NoError(t, err)

	for end := range int64(2) {
		c, err := late.data.Pull(1, 0, 1<<20)
		require.NoError(t, err)
		pulled, err := EndOf(c.Batches)
		require.NoError(t, err)
		require.Equal(t, 30+end, pulled)

		receiver := replicaWithPartition(t, 3)
		late.sendSnapshot(t, receiver)
		require.Equal(t, 30+end, receiver.data.Log(1).View().HighWatermark())
		require.Len(t, receiver.values(1), int(end))
		late.putKey(t, "key", []byte("next"))
	}
}
