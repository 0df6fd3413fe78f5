package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/wal/partlog"
)

// findReplica returns the handle, role and log of a partition that this node may serve to a
// consumer, or the error for it. The node must lead it, or follow it in the consumer's rack
// (KIP-392). What a follower has applied is committed, so it may be read up to its end.
//
// A follower sends the consumer back to the leader if it knows no leader, if its replica is corrupt,
// or if it has not opened the partition. The metadata may show a move as complete while a follower
// is still importing, and it learns which transactions are open or aborted only with the opening.
func (c *fetchCall) findReplica(t *metafsm.Topic, index int32) (*partition.Handle, *commit.Role, *partlog.Log, *kerr.Error) {
	hd, role, l, kerror := c.h.find(t, index)
	if kerror != kerr.NotLeaderForPartition || hd == nil || role.Local || role.Leader == 0 || !c.inOwnRack() {
		return hd, role, l, kerror
	}
	l = hd.Log()
	if l == nil || !hd.IsOpen() || !c.h.opts.Leaders.Serves(c.h.opts.Config.BrokerID, hd.Shard, hd.ID) {
		return hd, role, nil, kerr.NotLeaderForPartition
	}
	return hd, role, l, nil
}

// inOwnRack reports whether the consumer is in this node's rack and may read from followers.
func (c *fetchCall) inOwnRack() bool {
	return c.h.opts.Config.RackAware && len(c.req.RackID) > 0 && string(c.req.RackID) == c.h.opts.Config.Rack
}

// preferred returns the broker from which the consumer should read instead of this leader, or -1.
// Like Kafka's RackAwareReplicaSelector, it picks an in-sync voter in the consumer's rack.
func (c *fetchCall) preferred(image *metafsm.Image, hd *partition.Handle) int32 {
	if !c.h.opts.Config.RackAware || len(c.req.RackID) == 0 || c.inOwnRack() {
		return -1
	}
	s := image.Shard(hd.Shard)
	if s == nil {
		return -1
	}
	var there []metafsm.Replica
	for _, r := range s.Replicas {
		b := image.Broker(r.NodeID)
		if _, _, reachable := listenerOf(b, c.listener); !reachable || b.Fenced || b.Rack != string(c.req.RackID) {
			continue
		}
		if r.Role == metafsm.Voter && c.h.opts.Leaders.Serves(r.NodeID, hd.Shard, hd.ID) {
			there = append(there, r)
		}
	}
	if len(there) == 0 {
		return -1
	}
	progress, leads := c.h.opts.Shards.Progress(hd.Shard)
	for i := range there { // partitions are spread over the nodes of a rack
		r := there[(uint64(i)+hd.ID)%uint64(len(there))]
		if p, known := progress.Replica(r.ReplicaID); leads && known && p.InSync {
			return r.NodeID
		}
	}
	return -1
}
