package core

import (
	"context"
	"errors"
	"fmt"

	"chronik/actors/control/leaders"
	"chronik/actors/shards/mover"
	"chronik/cluster/metafsm"
)

// methodTransfer asks a shard's leader to transfer leadership.
const methodTransfer = "cluster.transfer"

type transferRequest struct {
	Shard   uint64 `msgpack:"shard"`
	Replica uint64 `msgpack:"replica"`
}

// Replication tracks the shards hosted here and the leader and replication progress of every shard.
type Replication struct {
	*Identity
	*Scheduler
	*Network
	*Store
	*MetaClient

	Shards  Shards
	Leaders leaders.Table
	Moves   mover.Progress
	Divided Divided
}

// LeaderOf returns the broker that leads a shard as far as this node knows.
func (n *Replication) LeaderOf(shardID uint64) (*metafsm.Broker, error) {
	image := n.Image.Load()
	s := image.Shard(shardID)
	if s == nil {
		return nil, fmt.Errorf("there is no shard %d", shardID)
	}
	if own, ok := s.Replica(n.ID()); ok {
		leader := n.Raft.Leader(shardID, own.ReplicaID)
		for _, r := range s.Replicas {
			if broker := image.Broker(r.NodeID); r.ReplicaID == leader.LeaderID && broker != nil {
				return broker, nil
			}
		}
		// The local replica may be cut off from a leader that other nodes reach.
		if l, ok := n.Leaders.Known(n.ID(), shardID, leader.Term); ok && image.Broker(l.NodeID) != nil {
			return image.Broker(l.NodeID), nil
		}
	} else if l, ok := n.Leaders.Leader(shardID); ok {
		if broker := image.Broker(l.NodeID); broker != nil {
			return broker, nil
		}
	}
	return nil, fmt.Errorf("shard %d has no known leader", shardID)
}

// Transfer moves a shard's leadership to a replica, whichever node leads it now.
func (n *Replication) Transfer(ctx context.Context, shardID, replicaID uint64) error {
	leader, err := n.LeaderOf(shardID)
	if err != nil {
		return err
	}
	if err := n.fitToLead(shardID, replicaID); err != nil {
		return err
	}
	if leader.ID == n.ID() {
		return n.Raft.TransferLeadership(ctx, shardID, replicaID)
	}
	return n.Call(ctx, leader.Name, methodTransfer, &transferRequest{Shard: shardID, Replica: replicaID}, nil)
}

// fitToLead rejects a replica that cannot serve all of its shard.
func (n *Replication) fitToLead(shardID, replicaID uint64) error {
	s := n.Image.Load().Shard(shardID)
	if s == nil {
		return fmt.Errorf("there is no shard %d", shardID)
	}
	for _, r := range s.Replicas {
		if r.ReplicaID == replicaID && n.IsOffline(shardID, r.NodeID) {
			return fmt.Errorf("the replica of shard %d on %s is corrupt and cannot lead until it is repaired", shardID, n.Image.Load().NodeName(r.NodeID))
		}
	}
	return nil
}

// answerTransfer transfers the leadership of a shard that this node leads.
func (n *Replication) answerTransfer(ctx context.Context, _ string, req *transferRequest) (struct{}, error) {
	if leader, err := n.LeaderOf(req.Shard); err != nil || leader.ID != n.ID() {
		return struct{}{}, errors.Join(err, fmt.Errorf("%s does not lead shard %d", n.Image.Load().NodeName(n.ID()), req.Shard))
	}
	if err := n.fitToLead(req.Shard, req.Replica); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, n.Raft.TransferLeadership(ctx, req.Shard, req.Replica)
}

// ControllerID returns the broker id of the node that leads the metadata shard,
// -1 if that is not known.
func (n *Replication) ControllerID() int32 {
	leader, err := n.LeaderOf(MetaShard)
	if err != nil {
		return -1
	}
	return leader.ID
}

// Leaderless returns the local shards without a ready leader, split into those that are electing
// one and those that have lost their quorum. The latter must not keep clients from the other
// shards. Shards in which the local replica is a non-voter are omitted: other nodes serve them.
func (n *Replication) Leaderless() (electing, lost []uint64) {
	image := n.Image.Load()
	for _, id := range n.Shards.NotReady() {
		if image != nil && image.Shard(id) != nil {
			if r, _ := image.Shard(id).Replica(n.ID()); r.Role == metafsm.NonVoter {
				continue
			}
		}
		if image != nil && image.Shard(id) != nil && !n.HasMajority(image, image.Shard(id)) {
			lost = append(lost, id)
		} else {
			electing = append(electing, id)
		}
	}
	return electing, lost
}

// HasMajority reports whether a majority of a shard's voters are on unfenced nodes and still have
// their replicas. It prefers the local replica's list of voters, because the metadata lags Raft.
func (n *Replication) HasMajority(image *metafsm.Image, s *metafsm.Shard) bool {
	voters := n.Raft.Voters(s.ID)
	if len(voters) == 0 {
		voters = make(map[uint64]string)
		for _, r := range s.Replicas {
			if b := image.Broker(r.NodeID); r.Role != metafsm.NonVoter && b != nil {
				voters[r.ReplicaID] = b.Name
			}
		}
	}
	live := 0
	for id, name := range voters {
		if b := image.BrokerByName(name); b != nil && !b.Fenced && !s.Forgotten(id) {
			live++
		}
	}
	return live > len(voters)/2
}

// IsOffline reports whether a node's replica of a shard is partly or wholly offline.
func (n *Replication) IsOffline(shard uint64, node int32) bool {
	return len(n.Leaders.OfflineOn(node, shard)) > 0
}
