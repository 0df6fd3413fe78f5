package lifecycle

import (
	"context"
	"fmt"

	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/cluster/shardfsm"
)

// recoverPending recovers the shards that the operator selected. None of their replicas is running
// here. If it is interrupted, the next start completes it.
func (l *Manager) recoverPending(ctx context.Context) error {
	for _, p := range l.pending {
		to, err := l.claim(ctx, p)
		if err != nil {
			return fmt.Errorf("recover shard %d: %w", p.Shard, err)
		}
		if to == 0 {
			continue
		}
		var failed error
		done := make(chan struct{})
		l.Work.Go("recover", func() { // a storage failure makes the node exit, but may block this call
			failed = l.Log.Rescue(ctx, l.Replicator.DataOptions(p.Shard, p.Replica, discardSink{}), replica.Rescue{Node: l.Name, From: p.Replica, To: to})
			close(done)
		})
		if l.Work.Await(ctx, done) != nil {
			return context.Cause(ctx)
		}
		if err := failed; err != nil {
			return fmt.Errorf("recover shard %d: %w", p.Shard, err)
		}
		l.Logger.Warn().Uint64("shard", p.Shard).Uint64("from_replica", p.Replica).Uint64("replica", to).
			Msg("shard recovered from the local replica; entries that only other replicas had are lost")
	}
	if len(l.pending) == 0 {
		return nil
	}
	l.pending = nil
	return l.Dir.Recovered()
}

// claim has the metadata assign a shard to this node and returns the new replica id, or 0 if the
// shard was deleted or recovered elsewhere.
func (l *Manager) claim(ctx context.Context, p datadir.PendingReplica) (uint64, error) {
	cmd := &metafsm.RecoverShard{Shard: p.Shard, Nodes: []int32{l.ID()}, Raise: metafsm.RecoverRaise, From: p.Replica}
	if s := l.Image.Load().Shard(p.Shard); s != nil && !s.Forgotten(p.Replica) {
		res, err := l.proposeUntilApplied(ctx, cmd)
		if err == nil {
			return res.ReplicaID, nil
		}
		if s := l.Image.Load().Shard(p.Shard); s != nil && !s.Forgotten(p.Replica) {
			return 0, err
		}
	}
	s := l.Image.Load().Shard(p.Shard)
	if s != nil && len(s.Initial) == 1 && s.Initial[0].NodeID == l.ID() && s.Initial[0].ReplicaID > p.Replica {
		return s.Initial[0].ReplicaID, nil // assigned before a crash
	}
	l.Logger.Error().Uint64("shard", p.Shard).Uint64("replica", p.Replica).
		Msg("shard not recovered from this node: it was deleted or recovered from another node")
	return 0, nil
}

// discardSink ignores applied entries.
type discardSink struct{}

func (discardSink) Applied(uint64, *shardfsm.Result) {}
func (discardSink) Flush()                           {}
func (discardSink) Restored([]uint64)                {}
