package raft

import "github.com/lni/dragonboat/v4"

// Voters returns the voters of a shard and the names of their nodes, as far as the local replica
// has applied the log. It returns none if no member has been applied yet. After a restart the
// membership may be outdated: only a leader can report which entries are committed, and these
// voters must elect it first.
func (h *Host) Voters(shardID uint64) map[uint64]string {
	h.mu.RLock()
	if h.closed {
		h.mu.RUnlock()
		return nil
	}
	h.running.Add(1)
	h.mu.RUnlock()
	defer h.running.Done()
	for _, s := range h.nh.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true}).ShardInfoList {
		if s.ShardID == shardID {
			return s.Replicas
		}
	}
	return nil
}
