package lifecycle

import (
	"context"
	"fmt"

	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/cluster/shardfsm"
)

// recoverPending recovers the shards that the operator has asked for. No replica
// of theirs runs here. What it has begun, the next start completes.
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
		l.Work.Go("recover", func() { // a storage failure ends the node, and not this call
			failed = l.Log.Rescue(ctx, l.Host.DataOptions(p.Shard, p.Replica, discardSink{}), replica.Rescue{Node: l.Name, From: p.Replica, To: to})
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

// claim has the metadata give a shard to this node and returns the new replica
// id, or 0 if the shard is no more, or goes on elsewhere.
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
		return s.Initial[0].ReplicaID, nil // it was given before a crash
	}
	l.Logger.Error().Uint64("shard", p.Shard).Uint64("replica", p.Replica).
		Msg("shard not recovered from this node: it was deleted or recovered from another node")
	return 0, nil
}

// discardSink hears nothing of what is applied.
type discardSink struct{}

func (discardSink) Applied(uint64, *shardfsm.Result) {}
func (discardSink) Flush()                           {}
func (discardSink) Restored([]uint64)                {}
