package handlers

import (
	"context"
	"slices"

	"chronik/actors/shards/progress"
	"chronik/cluster/metafsm"
)

// Shards gives handlers access to the Raft groups that hold the partitions.
type Shards interface {
	// Progress returns the replication progress of a shard, or false if this node does not lead it.
	Progress(shardID uint64) (progress.Shard, bool)
	// Ask requests Progress from the shard's leader. It blocks at most until ctx is done.
	Ask(ctx context.Context, shardID uint64) (progress.Shard, error)
	// ReadIndex returns once this node has applied everything that was committed in the shard
	// before the call. It blocks at most until ctx is done.
	ReadIndex(ctx context.Context, shardID uint64) error
	// Transfer transfers a shard's leadership to one of its voters, and waits until that voter
	// leads or ctx is done.
	Transfer(ctx context.Context, shardID, replicaID uint64) error
}

// describer describes the partitions of one request. It examines each shard once.
type describer struct {
	h      *Handler
	image  *metafsm.Image
	shards map[uint64]*shardNodes
}

// shardNodes are the brokers that host a shard, preferred leader first. All partitions of the shard
// share the slices, which must not be modified.
type shardNodes struct {
	replicas, inSync, offline []int32
}

func (h *Handler) newDescriber(image *metafsm.Image) *describer {
	return &describer{h: h, image: image, shards: make(map[uint64]*shardNodes)}
}

// shard returns the nodes of a shard. The leader reports the real in-sync set; any other node
// reports the voters that are not fenced.
func (d *describer) shard(id uint64) *shardNodes {
	if n := d.shards[id]; n != nil {
		return n
	}
	n := new(shardNodes)
	d.shards[id] = n
	s := d.image.Shard(id)
	if s == nil {
		return n
	}
	led, leads := d.h.opts.Shards.Progress(id)
	for _, r := range s.Replicas {
		if r.Role == metafsm.NonVoter {
			continue // not a replica for clients yet
		}
		n.replicas = append(n.replicas, r.NodeID)
		b := d.image.Broker(r.NodeID)
		if b == nil || b.Fenced {
			n.offline = append(n.offline, r.NodeID)
		}
		switch p, known := led.Replica(r.ReplicaID); {
		case leads && known && p.InSync && (r.ReplicaID == led.Leader || b != nil && !b.Fenced),
			!leads && b != nil && !b.Fenced:
			n.inSync = append(n.inSync, r.NodeID)
		}
	}
	return n
}

// replicasOf returns the nodes of one partition. A node whose files of the partition are corrupt is
// offline and not in sync.
func (d *describer) replicasOf(s *shardNodes, p *metafsm.Partition) (replicas, inSync, offline []int32) {
	replicas, inSync, offline = s.replicas, s.inSync, s.offline
	for _, node := range s.replicas {
		if d.h.opts.Leaders.Serves(node, p.Shard, p.ID) {
			continue
		}
		inSync = slices.DeleteFunc(slices.Clone(inSync), func(n int32) bool { return n == node })
		if !slices.Contains(offline, node) {
			offline = append(slices.Clone(offline), node)
		}
	}
	return replicas, inSync, offline
}
