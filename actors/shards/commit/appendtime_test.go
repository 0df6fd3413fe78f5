package commit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/protocol/batch"
)

// commitOne takes an operation through the queue and the machine.
func (r *rig) commitOne(ctx *runtime.Context, op *Op) {
	op.Done = &r.done
	r.q.accept(op, 0)
	r.q.Drained(ctx)
	r.q.applied(ctx, r.apply())
}

// stampedAt returns a batch that got its LogAppendTime at a time.
func (r *rig) stampedAt(ms int64) batch.Batch {
	b := append(batch.Batch(nil), r.one...)
	b.SetLogAppendTime(ms)
	return b
}

// appendStamped appends a batch that arrived at a time, and returns the time it is stored with.
func (r *rig) appendStamped(t *testing.T, ctx *runtime.Context, arrivedMs int64) int64 {
	t.Helper()
	op := &Op{Lane: &r.lanes[0], Partition: 1, Batch: r.stampedAt(arrivedMs)}
	r.commitOne(ctx, op)
	require.NoError(t, op.Result.Err)
	stored := batch.Batch(r.res.Items[0].Batch)
	require.True(t, stored.VerifyCRC())
	require.Equal(t, stored.MaxTimestamp(), op.Result.AppendTimeMs, "the producer is told the stored time")
	return stored.MaxTimestamp()
}

// failOver has the queue lead in the next term, as a node that has never seen an append.
func (r *rig) failOver(t *testing.T, ctx *runtime.Context) {
	t.Helper()
	r.q.clock = appendClock{}
	r.q.leaderChanged(raft.LeaderInfo{Term: r.q.term + 1, LeaderID: 1, ReplicaID: 1})
	r.q.resume(ctx)
	r.q.applied(ctx, r.apply())
	require.True(t, r.q.opts.Role.Load().Ready)
}

// Goal: LogAppendTime does not decrease when a batch is overtaken on its way to the queue, when
// the clock steps back, or when a leader with a slower clock takes over.
func TestAppendTimeNeverDecreases(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, 10)
	r.inTurn(t, func(ctx *runtime.Context) {
		first := ctx.Now().UnixMilli()
		require.Equal(t, first, r.appendStamped(t, ctx, first))
		require.Equal(t, first, r.appendStamped(t, ctx, first-20))
		r.sim.SetClock(r.sim.System(), -5*time.Second)
		require.Equal(t, first, r.appendStamped(t, ctx, ctx.Now().UnixMilli()))
		r.failOver(t, ctx)
		require.Equal(t, first, r.appendStamped(t, ctx, ctx.Now().UnixMilli()))
		r.sim.SetClock(r.sim.System(), time.Second)
		require.Equal(t, first+1000, r.appendStamped(t, ctx, first))

		r.commitOne(ctx, &Op{Lane: &r.lanes[0], Partition: 1, Batch: r.one})
		require.Zero(t, batch.Batch(r.res.Items[0].Batch).MaxTimestamp(), "CreateTime is left alone")
	})
}

// Goal: stamps continue after those that a move has brought from a node with a faster clock,
// also under the next leader.
func TestAppendTimeFollowsImports(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, 10)
	r.inTurn(t, func(ctx *runtime.Context) {
		now := ctx.Now().UnixMilli()
		r.commitOne(ctx, &Op{Control: entry.Prepare{Partition: 9, EpochBase: 1}})
		for offset, ms := range []int64{now + 365*24*maxHoldMs, now + 5000} { // a wrong clock, then a fast one
			b := r.stampedAt(ms)
			b.SetBaseOffset(int64(offset))
			b.SetLeaderEpoch(0)
			r.commitOne(ctx, &Op{Lane: &r.lanes[1], Partition: 9, Bytes: len(b), Control: entry.Import{Partition: 9, Batch: b}})
			require.True(t, r.res.Items[0].Changed)
		}
		require.Equal(t, now+5000, r.machine.TimeMs())
		require.Equal(t, now+5000, r.appendStamped(t, ctx, now))
		r.failOver(t, ctx)
		require.Equal(t, now+5000, r.appendStamped(t, ctx, now))
	})
}

// Goal: a clock that was far ahead does not freeze timestamps once it is corrected.
func TestAppendTimeRecoversFromAWrongClock(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, 10)
	r.inTurn(t, func(ctx *runtime.Context) {
		now := ctx.Now().UnixMilli()
		r.sim.SetClock(r.sim.System(), 365*24*time.Hour)
		r.appendStamped(t, ctx, ctx.Now().UnixMilli())
		r.sim.SetClock(r.sim.System(), 0)
		require.Equal(t, now, r.appendStamped(t, ctx, now))
		r.failOver(t, ctx)
		require.Equal(t, now, r.appendStamped(t, ctx, now))
	})
}
