package handlers

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/serve/conn"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/wal/partlog"
)

// find returns the handle, role and log of a partition that this node leads,
// or the error for the client.
func (h *Handler) find(t *metafsm.Topic, index int32) (*partition.Handle, *commit.Role, *partlog.Log, *kerr.Error) {
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return nil, nil, nil, kerr.UnknownTopicOrPartition
	}
	hd := h.opts.Partitions.Get(t.Partitions[index].ID)
	if hd == nil {
		return nil, nil, nil, kerr.NotLeaderForPartition
	}
	role := hd.Role.Load()
	if !role.Local || !role.Ready {
		return hd, role, nil, kerr.NotLeaderForPartition
	}
	if hd.Offline() {
		return hd, role, nil, kerr.KafkaStorageError
	}
	l := hd.Log()
	if l == nil || l.Sealed() { // it is moving to another shard, or has just moved (R17)
		return hd, role, nil, kerr.NotLeaderForPartition
	}
	return hd, role, l, nil
}

// checkEpoch compares the client's leader epoch with the partition's (KIP-320). -1 skips the check.
func checkEpoch(hd *partition.Handle, role *commit.Role, epoch int32) *kerr.Error {
	current := hd.LeaderEpoch(role)
	switch {
	case epoch < 0 || epoch == current:
		return nil
	case epoch < current:
		return kerr.FencedLeaderEpoch
	default:
		return kerr.UnknownLeaderEpoch
	}
}

// topicOf finds a topic by id if one is given, else by name.
func topicOf(image *metafsm.Image, name []byte, id metafsm.TopicID) *metafsm.Topic {
	if id != (metafsm.TopicID{}) {
		return image.TopicByID(id)
	}
	return image.TopicBytes(name)
}

// leaderOf returns the node that leads a partition, and the leader epoch.
//
// If no leader is ready, the node is -1 and the epoch is the last known one, or -1, so that clients
// do not mistake an older response for a newer one. A leader is not reported before its epoch has
// started (R7). If the shard is not hosted here, or the local replica is cut off, the leader's
// announcement is used (R9). A new partition has a leader before it is open; a client that arrives
// too early gets a retriable error there.
func (h *Handler) leaderOf(image *metafsm.Image, p *metafsm.Partition) (node, epoch int32) {
	shard := image.Shard(p.Shard)
	if shard == nil {
		return -1, -1
	}
	hd := h.opts.Partitions.Get(p.ID)
	if hd == nil {
		if l, ok := h.opts.Leaders.Leader(p.Shard); ok {
			return l.NodeID, p.EpochBase + int32(l.Term)
		}
		return -1, -1
	}
	role := hd.Role.Load()
	newer := role.Term
	if role.Leader != 0 {
		newer++
	}
	if l, ok := h.opts.Leaders.Known(h.opts.Config.BrokerID, p.Shard, newer); ok {
		return l.NodeID, hd.EpochBase + int32(l.Term)
	}
	if role.Leader != 0 && (!role.Local || role.Ready) {
		for _, rep := range shard.Replicas {
			if rep.ReplicaID == role.Leader {
				return rep.NodeID, hd.LeaderEpoch(role)
			}
		}
	}
	if term := h.opts.Leaders.LastTerm(p.Shard); term != 0 {
		return -1, hd.EpochBase + int32(term)
	}
	return -1, -1
}

// readCommitted is the isolation level that hides open transactions.
const readCommitted = 1

// confirmTimeoutMs bounds the wait for a quorum. A leader without one steps down much earlier.
const confirmTimeoutMs = 5000

// unconfirmed confirms this node's leadership of the shards concurrently, and returns those for
// which that failed or timed out. A timeout of 0 means confirmTimeoutMs.
func (h *Handler) unconfirmed(r *conn.Request, shards []uint64, timeoutMs int32) (unconfirmed map[uint64]bool) {
	if len(shards) == 0 {
		return nil
	}
	if timeoutMs <= 0 || timeoutMs > confirmTimeoutMs {
		timeoutMs = confirmTimeoutMs
	}
	ctx, cancel := within(r, timeoutMs)
	defer cancel()
	errs := make([]error, len(shards))
	var wg sync.WaitGroup
	for i, id := range shards[1:] {
		wg.Go(func() { errs[i+1] = h.opts.Shards.ReadIndex(ctx, id) })
	}
	errs[0] = h.opts.Shards.ReadIndex(ctx, shards[0])
	wg.Wait()
	for i, id := range shards {
		if errs[i] != nil {
			if unconfirmed == nil {
				unconfirmed = make(map[uint64]bool)
			}
			unconfirmed[id] = true
		}
	}
	return unconfirmed
}
