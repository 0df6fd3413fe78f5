package raft

import (
	"cmp"
	"maps"
	"slices"
)

// Position is a replica's progress according to its own log.
type Position struct {
	ShardID   uint64 `msgpack:"shard"`
	ReplicaID uint64 `msgpack:"replica"`
	Term      uint64 `msgpack:"term"` // the last term in which it voted
	LastIndex uint64 `msgpack:"last"` // of its log
}

// Promise is the log position that a remote replica has acknowledged as durable: a term that it has
// reached, its match index in that term, and a commit index from any term. It holds for the
// lifetime of the replica, whose ID is never reused (R20).
type Promise struct {
	Node      string `json:"node"`
	ShardID   uint64 `json:"shard"`
	ReplicaID uint64 `json:"replica"`
	Term      uint64 `json:"term"`
	Match     uint64 `json:"match"` // of its log in that term
	Commit    uint64 `json:"commit"`
}

// And merges two promises of the same replica.
func (p Promise) And(old Promise) Promise {
	switch {
	case p.Term > old.Term:
	case p.Term == old.Term:
		p.Match = max(p.Match, old.Match)
	default:
		p.Term, p.Match = old.Term, old.Match
	}
	p.Commit = max(p.Commit, old.Commit)
	return p
}

// promised records a position that a replica has acknowledged. The caller holds mu.
func (s *shard) promised(replicaID uint64, p Promise) {
	s.promises[replicaID] = p.And(s.promises[replicaID])
}

// Promises returns the sorted positions that other nodes have acknowledged to this one, including
// those in Options.Promises. Pass them to the next start.
func (h *Host) Promises() []Promise {
	all := slices.Clone(h.opts.Promises)
	h.mu.RLock()
	running := maps.Clone(h.shards)
	h.mu.RUnlock()
	for id, s := range running {
		s.mu.Lock()
		for replica, p := range s.promises {
			if node := s.origin[replica]; node != "" {
				all = append(all, Promise{node, id, replica, p.Term, p.Match, p.Commit})
			}
		}
		s.mu.Unlock()
	}
	order := func(a, b Promise) int {
		return cmp.Or(cmp.Compare(a.ShardID, b.ShardID), cmp.Compare(a.ReplicaID, b.ReplicaID), cmp.Compare(a.Node, b.Node))
	}
	slices.SortFunc(all, order)
	out := all[:0]
	for _, p := range all {
		if last := len(out) - 1; last >= 0 && order(out[last], p) == 0 {
			out[last] = p.And(out[last])
		} else {
			out = append(out, p)
		}
	}
	return out
}

// Forgotten returns the replicas of a starting peer whose logs are behind positions that they had
// acknowledged. Such a peer runs on an outdated data directory and must neither vote nor count
// towards a quorum.
func Forgotten(told []Promise, peer string, now []Position) []Position {
	var out []Position
	for _, at := range now {
		if slices.ContainsFunc(told, func(p Promise) bool {
			return p.Node == peer && p.ShardID == at.ShardID && p.ReplicaID == at.ReplicaID &&
				(at.Term < p.Term || at.Term == p.Term && at.LastIndex < p.Match || at.LastIndex < p.Commit)
		}) {
			out = append(out, at)
		}
	}
	return out
}
