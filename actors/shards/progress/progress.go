package progress

import (
	"slices"
	"time"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// Shard is the replication progress of a shard's replicas.
type Shard struct {
	ID     uint64 `msgpack:"id"`
	Term   uint64 `msgpack:"term"`   // Raft term of the leader
	Leader uint64 `msgpack:"leader"` // replica id
	// Last is the index of the last entry in the leader's log, Commit of the
	// last one that a majority of the voters is known to hold.
	Last     uint64    `msgpack:"last"`
	Commit   uint64    `msgpack:"commit"`
	Replicas []Replica `msgpack:"replicas"` // all members, the leader too
	// Divided are the nodes whose replica states differ when no state has a majority (R5).
	Divided []int32 `msgpack:"divided"`
}

// Replica is one member as the leader sees it.
type Replica struct {
	ID     uint64 `msgpack:"id"`
	NodeID int32  `msgpack:"node"`
	// Match is the index up to which the replica is known to hold the leader's log; 0 until it has
	// responded in this term.
	Match  uint64 `msgpack:"match"`
	InSync bool   `msgpack:"in_sync"`
	// ContactMs is the time of its last response, in Unix milliseconds; 0 if there was none in this
	// term.
	ContactMs int64 `msgpack:"contact_ms"`
}

// Of builds a shard's progress from the leader's Raft state.
func Of(s *metafsm.Shard, leader raft.LeaderInfo, last uint64, followers []raft.Progress, now time.Time) Shard {
	out := Shard{ID: s.ID, Term: leader.Term, Leader: leader.LeaderID, Last: last}
	var held []uint64
	for _, r := range s.Replicas {
		p := Replica{ID: r.ReplicaID, NodeID: r.NodeID}
		if r.ReplicaID == leader.LeaderID {
			p.Match, p.InSync, p.ContactMs = last, true, now.UnixMilli()
		} else if i := slices.IndexFunc(followers, func(f raft.Progress) bool { return f.ReplicaID == r.ReplicaID }); i >= 0 {
			f := followers[i]
			p.Match, p.InSync, p.ContactMs = f.Match, f.Level(last), f.Contact.UnixMilli()
		}
		if r.Role == metafsm.Voter {
			held = append(held, p.Match)
		}
		out.Replicas = append(out.Replicas, p)
	}
	if len(held) > 0 {
		slices.Sort(held)
		out.Commit = held[(len(held)-1)/2]
	}
	return out
}

// Replica returns the member with the given ID, or false if there is none.
func (s *Shard) Replica(id uint64) (Replica, bool) {
	for _, r := range s.Replicas {
		if r.ID == id {
			return r, true
		}
	}
	return Replica{}, false
}
