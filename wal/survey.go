package wal

import (
	"fmt"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// ReplicaState summarizes one replica's log, for recovery tools that select the longest log (R20).
type ReplicaState struct {
	ShardID, ReplicaID uint64
	Term, Vote, Commit uint64 // of Raft's state; Commit may be behind
	FirstIndex         uint64 // of the entries that are there; 0 if there are none
	LastIndex          uint64
	LastTerm           uint64 // term of the entry at LastIndex
	SnapshotIndex      uint64
}

// States returns what the log holds of each replica with a bootstrap record,
// ordered by shard and replica id. It reads the last entry of each.
func (s *LogStore) States() ([]ReplicaState, error) {
	infos, err := s.ListNodeInfo()
	if err != nil {
		return nil, err
	}
	out := make([]ReplicaState, 0, len(infos))
	for _, info := range infos {
		state, err := s.state(info)
		if err != nil {
			return nil, err
		}
		out = append(out, state)
	}
	return out, nil
}

func (s *LogStore) state(info raftio.NodeInfo) (ReplicaState, error) {
	out := ReplicaState{ShardID: info.ShardID, ReplicaID: info.ReplicaID}
	rep := s.find(info.ShardID, info.ReplicaID)
	if rep == nil {
		return out, nil
	}
	rep.mu.RLock()
	out.Term, out.Vote, out.Commit = rep.state.Term, rep.state.Vote, max(rep.state.Commit, rep.snapshotIndex)
	out.LastIndex, out.SnapshotIndex = rep.log.last(), rep.snapshotIndex
	empty := rep.log.empty()
	if !empty {
		out.FirstIndex = rep.log.first
	}
	ss, err := decodeSnapshot(rep.snapshot)
	rep.mu.RUnlock()
	if err != nil {
		return out, fmt.Errorf("snapshot record of shard %d replica %d: %w", info.ShardID, info.ReplicaID, err)
	}
	if empty {
		out.LastIndex, out.LastTerm = max(out.LastIndex, ss.Index), ss.Term
		return out, nil
	}
	err = s.ReadEntries(info.ShardID, info.ReplicaID, out.LastIndex, out.LastIndex+1, func(e pb.Entry) error {
		out.LastTerm = e.Term
		return nil
	})
	return out, err
}
