package raft

import (
	"cmp"
	"maps"
	"slices"
)

// Position is how far a replica has come, as its own log says.
type Position struct {
	ShardID   uint64 `msgpack:"shard"`
	ReplicaID uint64 `msgpack:"replica"`
	Term      uint64 `msgpack:"term"` // in which it has voted last
	LastIndex uint64 `msgpack:"last"` // of its log
}

// Promise is what a replica on another node has told this one to be durable there: it has spoken in a
// term, and its log reached so far in that term, or in any. It is true for
// as long as that replica lives, and no other gets its id (R20).
type Promise struct {
	Node      string `json:"node"`
	ShardID   uint64 `json:"shard"`
	ReplicaID uint64 `json:"replica"`
	Term      uint64 `json:"term"`
	Match     uint64 `json:"match"` // of its log in that term
	Commit    uint64 `json:"commit"`
}

// And returns what two promises of a replica say together.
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

// promised notes what a replica has told. The caller holds mu.
func (s *shard) promised(replicaID uint64, p Promise) {
	s.promises[replicaID] = p.And(s.promises[replicaID])
}

// Promises returns what other nodes have told this one, in order, with what they had told before it
// started. To be given to its next start.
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

// Forgotten returns those of a starting peer's replicas that have promised more than
// their logs hold now: the peer runs on an older copy of its data, and must neither vote nor
// count.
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
