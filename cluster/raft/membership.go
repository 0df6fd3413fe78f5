package raft

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Errors of membership changes and transfers.
var (
	// ErrNotLeader is returned if the local replica is not the leader. Nothing was changed.
	ErrNotLeader = errors.New("raft: this node does not lead the shard")
	// ErrNoShard is returned when no replica of the shard runs here.
	ErrNoShard = errors.New("raft: no replica of the shard is running on this node")
	// ErrRefused is returned if the current membership does not allow a change, or a concurrent
	// change was applied first. Nothing was changed.
	ErrRefused = errors.New("raft: membership change was rejected")
	// ErrRunning is returned by RemoveData for a running replica.
	ErrRunning = errors.New("raft: replica is still running")
)

// Members are a shard's replicas.
type Members struct {
	Voters    map[uint64]string // replica id to node name
	NonVoters map[uint64]string
	Removed   map[uint64]struct{} // IDs that cannot be reused
	// ChangeID is the index of the last applied change.
	ChangeID uint64
}

// Membership returns a shard's members, confirmed by a quorum. ctx needs a
// deadline. It blocks the caller.
func (h *Host) Membership(ctx context.Context, shardID uint64) (Members, error) {
	m, err := h.nh.SyncGetShardMembership(ctx, shardID)
	if err != nil {
		return Members{}, mapError(err)
	}
	return Members{
		Voters: m.Nodes, NonVoters: m.NonVotings, Removed: m.Removed, ChangeID: m.ConfigChangeID,
	}, nil
}

// AddNonVoting adds a non-voting replica. The named node then starts it with ShardConfig.Join and
// NonVoting. Like the other membership changes, it must be called on the leader with a deadline,
// blocks the caller, and succeeds if the change is already in effect. [ErrUnknownOutcome] means
// that the change may still be applied.
func (h *Host) AddNonVoting(ctx context.Context, shardID, replicaID uint64, node string) error {
	if !validName(node) {
		return fmt.Errorf("%w: %q is not a valid node name", ErrRefused, node)
	}
	return h.change(ctx, shardID, func(m Members, timeout time.Duration) (*dragonboat.RequestState, error) {
		if m.NonVoters[replicaID] == node || m.Voters[replicaID] == node {
			return nil, nil
		}
		return h.nh.RequestAddNonVoting(shardID, replicaID, node, m.ChangeID, timeout)
	})
}

// Promote makes a non-voting replica a voter. The replica should be caught up (see Progress),
// because it counts towards the quorum from now on.
func (h *Host) Promote(ctx context.Context, shardID, replicaID uint64) error {
	return h.change(ctx, shardID, func(m Members, timeout time.Duration) (*dragonboat.RequestState, error) {
		if _, ok := m.Voters[replicaID]; ok {
			return nil, nil
		}
		node, ok := m.NonVoters[replicaID]
		if !ok {
			return nil, fmt.Errorf("%w: replica %d is not a member of shard %d", ErrRefused, replicaID, shardID)
		}
		return h.nh.RequestAddReplica(shardID, replicaID, node, m.ChangeID, timeout)
	})
}

// RemoveReplica permanently removes a voter or non-voter from its shard; its ID cannot be reused.
// The last voter cannot be removed. The replica's own node may not learn of the removal; StopShard
// and RemoveData clean up there.
func (h *Host) RemoveReplica(ctx context.Context, shardID, replicaID uint64) error {
	return h.change(ctx, shardID, func(m Members, timeout time.Duration) (*dragonboat.RequestState, error) {
		_, voter := m.Voters[replicaID]
		if _, ok := m.NonVoters[replicaID]; !ok && !voter {
			return nil, nil
		}
		if voter && len(m.Voters) == 1 {
			return nil, fmt.Errorf("%w: replica %d is the last voter of shard %d", ErrRefused, replicaID, shardID)
		}
		return h.nh.RequestDeleteReplica(shardID, replicaID, m.ChangeID, timeout)
	})
}

// change reads the membership and requests a change that applies only if the membership is still
// the same.
func (h *Host) change(
	ctx context.Context, shardID uint64,
	ask func(Members, time.Duration) (*dragonboat.RequestState, error),
) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		return errors.New("raft: a membership change needs a deadline")
	}
	s := h.shard(shardID)
	if s == nil {
		return ErrNoShard
	}
	if !s.leads() {
		return ErrNotLeader
	}
	m, err := h.Membership(ctx, shardID)
	if err != nil {
		return err
	}
	rs, err := ask(m, time.Until(deadline))
	if err != nil {
		if errors.Is(err, ErrRefused) {
			return err
		}
		return mapError(err)
	}
	if rs == nil {
		return nil
	}
	select {
	case r := <-rs.AppliedC():
		switch {
		case r.Completed():
			return nil
		case r.Rejected():
			return ErrRefused
		case r.Dropped():
			return ErrNotReady
		}
		return ErrUnknownOutcome
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
	}
}

// nudgePause is the interval between TimeoutNow messages to the target of a transfer.
const nudgePause = 10 * time.Millisecond

// TransferLeadership asks the shard's leader, on any node, to transfer leadership to a voter. It
// waits until the local replica sees that voter as leader or ctx is done. Raft may ignore a request
// (another transfer is running, the target lags), so it is repeated every election timeout. The
// leader drops proposals during the transfer.
func (h *Host) TransferLeadership(ctx context.Context, shardID, replicaID uint64) error {
	s := h.shard(shardID)
	if s == nil {
		return ErrNoShard
	}
	again := time.NewTicker(time.Duration(h.opts.ElectionTicks) * h.opts.Tick)
	defer again.Stop()
	nudge := time.NewTicker(nudgePause)
	defer nudge.Stop()
	ask := true
	for {
		leader, changed := s.view()
		if leader.LeaderID == replicaID {
			return nil
		}
		if ask && leader.LeaderID != 0 {
			if err := h.nh.RequestLeaderTransfer(shardID, replicaID); err != nil && !errors.Is(err, dragonboat.ErrSystemBusy) {
				return mapError(err)
			}
			ask = false
		}
		select {
		case <-changed:
			ask = true // a new leader or term has no pending transfer
		case <-nudge.C:
			h.remind(s, leader, replicaID)
		case <-again.C:
			ask = true
		case <-ctx.Done():
			return fmt.Errorf("raft: transfer of shard %d to replica %d: %w", shardID, replicaID, ctx.Err())
		case <-h.ctx.Done():
			return ErrClosed
		}
	}
}

// remind resends TimeoutNow to the target of a transfer if the local replica leads and the target
// has its whole log. Raft sends it only once, and a target that has not applied all committed
// entries ignores it. That is the usual case under load, and would leave the shard without a leader
// for an election timeout.
func (h *Host) remind(s *shard, leader LeaderInfo, target uint64) {
	if !leader.IsLocal() || h.transport.wire == nil {
		return
	}
	last := h.opts.Log.LastIndex(leader.ShardID, leader.ReplicaID)
	level := func(p Progress) bool { return p.ReplicaID == target && p.Match >= last }
	home := s.home(target)
	if home == "" || !slices.ContainsFunc(h.Progress(leader.ShardID), level) {
		return
	}
	h.transport.send(home, pb.Message{Type: pb.TimeoutNow, ShardID: leader.ShardID, From: leader.ReplicaID, To: target, Term: leader.Term})
}

// StopShard stops a local replica, or returns [ErrNoShard] if it is not running. Its pending
// requests have an unknown outcome. Its state machine is closed soon after; RemoveData waits for
// that.
func (h *Host) StopShard(shardID, replicaID uint64) error {
	h.mu.Lock()
	s := h.shards[shardID]
	if s == nil || s.replicaID != replicaID {
		h.mu.Unlock()
		return ErrNoShard
	}
	delete(h.shards, shardID)
	h.mu.Unlock()
	// A replica that applied its own removal has stopped by itself.
	if err := h.nh.StopShard(shardID); err != nil && !errors.Is(err, dragonboat.ErrShardNotFound) {
		return mapError(err)
	}
	return nil
}

// RemoveData deletes the log of a stopped replica that is no longer a member; deleting that of a
// member would break the shard. It waits until the replica's state machine is closed, so that its
// files are unused on return, which Dragonboat's SyncRemoveData does not guarantee. [ErrNotReady]
// means that ctx was done first. The replica can never be started again.
func (h *Host) RemoveData(ctx context.Context, shardID, replicaID uint64) error {
	if s := h.shard(shardID); s != nil && s.replicaID == replicaID {
		return ErrRunning
	}
	if err := h.awaitClosed(ctx, Stored{ShardID: shardID, ReplicaID: replicaID}); err != nil {
		return err
	}
	err := h.nh.RemoveData(shardID, replicaID)
	if errors.Is(err, dragonboat.ErrShardNotStopped) {
		return ErrRunning
	}
	if err != nil {
		return mapError(err)
	}
	return nil
}

// Stored names a replica whose log is on this node.
type Stored struct{ ShardID, ReplicaID uint64 }

// Stored returns the replicas whose logs are on this node, running or not.
func (h *Host) Stored() ([]Stored, error) {
	infos, err := h.opts.Log.ListNodeInfo()
	if err != nil {
		return nil, err
	}
	out := make([]Stored, 0, len(infos))
	for _, i := range infos {
		out = append(out, Stored{ShardID: i.ShardID, ReplicaID: i.ReplicaID})
	}
	return out, nil
}

// initial returns the initial members to pass to Dragonboat: none for a replica that joins or was
// started before.
func (c *ShardConfig) initial(known bool) map[uint64]string {
	if known || c.Join {
		return nil
	}
	return maps.Clone(c.Members)
}

// validate rejects configurations on which Dragonboat would panic.
func (c *ShardConfig) validate(self string, known bool) error {
	switch {
	case c.ShardID == 0 || c.ReplicaID == 0:
		return errors.New("raft: shard and replica ids start at 1")
	case known || c.Join:
		return nil
	case c.NonVoting:
		return errors.New("raft: an initial member must be a voter")
	case c.Members[c.ReplicaID] != self:
		return fmt.Errorf("raft: replica %d is not among the initial members of shard %d as %s", c.ReplicaID, c.ShardID, self)
	}
	seen := make(map[string]uint64, len(c.Members))
	for id, node := range c.Members {
		if other, twice := seen[node]; twice || id == 0 || !validName(node) {
			return fmt.Errorf("raft: initial member %d of shard %d has the invalid id or node %q, or shares the node with member %d", id, c.ShardID, node, other)
		}
		seen[node] = id
	}
	return nil
}
