package raft

import (
	"errors"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal"
)

// Rewritten describes a replica that is to be the first and only member of its
// shard, in the place of a membership that lost its majority (R20).
type Rewritten struct {
	ShardID   uint64
	ReplicaID uint64 // one that the shard never had; all lower ones may never come back
	Node      string // where it lives
	// Index is that of the last command in the replica's durable state, which
	// must be complete up to there, and Term the term of that entry or a later
	// one.
	Index, Term uint64
}

// Rewrite restarts the replica's log after the state that the replica holds. It is durable when it
// returns, and idempotent. No replica of the shard may be running on this node. Start the replica
// with ShardConfig.Join and NonVoting, like any replica that was not an initial member.
func Rewrite(log *wal.LogStore, r Rewritten) error {
	if r.Index == 0 || r.Term == 0 || !validName(r.Node) {
		return errors.New("raft: a rewritten replica needs a node, an index and a term")
	}
	m := pb.Membership{
		ConfigChangeId: r.Index,
		Addresses:      map[uint64]string{r.ReplicaID: r.Node},
		NonVotings:     map[uint64]string{},
		Witnesses:      map[uint64]string{},
		Removed:        make(map[uint64]bool),
	}
	for id := uint64(1); id < r.ReplicaID; id++ {
		m.Removed[id] = true
	}
	return log.ImportSnapshot(pb.Snapshot{
		ShardID: r.ShardID, Index: r.Index, Term: r.Term, OnDiskIndex: r.Index,
		Type: pb.OnDiskStateMachine, Dummy: true, Membership: m,
	}, r.ReplicaID)
}
