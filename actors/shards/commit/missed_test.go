package commit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
)

// idempotent returns a batch of one record of producer 7.
func idempotent(t *testing.T, sequence int32) batch.Batch {
	t.Helper()
	b := batch.NewBuilder(batch.Options{Producer: &batch.Producer{ID: 7, BaseSequence: sequence}})
	require.NoError(t, b.Append(0, nil, []byte("v")))
	built, err := b.Build()
	require.NoError(t, err)
	return built
}

// Goal: what a new producer sends one behind the other is appended in its order, though
// the first batches were refused: the later ones wait until those are sent again.
// Method: the first of three batches is refused before it gets to the queue, as by a node
// that does not lead yet; all are sent again and again in order until all are in.
func TestRefusedBatchOfNewProducerComesFirst(t *testing.T) {
	r := newRig(t, 3, 1)
	at, missed := Origin{Topic: [16]byte{1}, Partition: 2}, NewMissed(time.Now)
	missed.Note(at, idempotent(t, 0))
	r.inTurn(t, func(ctx *runtime.Context) {
		send := func(sequence int32) shardfsm.Code {
			op := &r.ops[sequence]
			op.Reset()
			op.Lane, op.Partition, op.Batch, op.Done = &r.lanes[0], 1, idempotent(t, sequence), &r.done
			op.Origin, op.Missed = at, missed
			r.q.accept(op, 0)
			r.q.Drained(ctx)
			r.q.applied(ctx, r.apply())
			require.NoError(t, op.Result.Err)
			return op.Result.Code
		}
		require.Equal(t, shardfsm.CodeOutOfOrderSequence, send(1))
		require.Equal(t, shardfsm.CodeOutOfOrderSequence, send(2))
		for sequence := range int32(3) {
			require.Equal(t, shardfsm.CodeOK, send(sequence))
		}
	})
}

// Goal: only what has to come before a batch holds it up, and not for ever.
func TestMissed(t *testing.T) {
	now := time.Unix(0, 0)
	m := NewMissed(func() time.Time { return now })
	at := Origin{Topic: [16]byte{1}}
	require.False(t, m.Before(at, idempotent(t, 5)))
	m.Note(at, idempotent(t, 5))
	m.Note(at, idempotent(t, 3))
	m.Note(at, idempotent(t, 4))
	require.True(t, m.Before(at, idempotent(t, 4)))
	require.False(t, m.Before(at, idempotent(t, 3)), "it is the one that was refused")
	require.False(t, m.Before(Origin{Topic: [16]byte{2}}, idempotent(t, 4)), "another topic, perhaps of the same name")
	newer := idempotent(t, 4)
	newer.SetProducer(7, 1, 4)
	require.False(t, m.Before(at, newer), "a new epoch begins anew")

	require.True(t, m.Behind(at, idempotent(t, 4)))
	now = now.Add(behindFor)
	require.False(t, m.Behind(at, idempotent(t, 4)), "it was sent later")
	require.True(t, m.Before(at, idempotent(t, 4)))

	now = now.Add(missedFor)
	require.False(t, m.Before(at, idempotent(t, 4)), "the client has given up")
	require.Zero(t, m.count.Load(), "batches need no lock again")
	m.Note(at, idempotent(t, 9))
	require.True(t, m.Before(at, idempotent(t, 10)))
	m.Appended(at, idempotent(t, 9))
	require.False(t, m.Before(at, idempotent(t, 10)))
	require.Zero(t, m.count.Load())
}

// Goal: refusals cannot fill the memory.
func TestMissedIsBounded(t *testing.T) {
	m := NewMissed(time.Now)
	b := idempotent(t, 0)
	for id := range int64(maxMissed + 1000) {
		b.SetProducer(id, 0, 0)
		m.Note(Origin{}, b)
	}
	require.LessOrEqual(t, len(m.first), maxMissed)
	require.Greater(t, len(m.first), maxMissed/2)
	require.EqualValues(t, len(m.first), m.count.Load())
}
