package membership

import (
	"maps"
	"slices"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
)

// step is the next thing to do for a shard.
type step struct {
	kind    stepKind
	replica uint64
	node    string
	role    metafsm.Role // of setRole
}

type stepKind uint8

const (
	nothing      stepKind = iota
	addNonVoting          // to Raft
	promote               // in Raft
	setRole               // in the metadata, after Raft
	removeRaft            // from Raft
	forget                // in the metadata, after Raft
	transfer              // leadership
)

// String names the step for the log.
func (k stepKind) String() string {
	return [...]string{
		"nothing", "add a non-voting replica", "promote a replica", "note a promoted replica",
		"remove a replica", "forget a removed replica", "transfer leadership",
	}[k]
}

// facts is the input for deciding the next step of a shard that this node leads.
type facts struct {
	image    *metafsm.Image
	shard    *metafsm.Shard
	self     uint64 // this node's replica, the leader
	members  raft.Members
	progress map[uint64]raft.Progress
	last     uint64 // index of the leader's last log entry
	settled  bool   // has led long enough to transfer to the preferred replica
	params   placement.Params
	// behind reports whether a node is catching up in any shard led here; nil means never.
	behind func(node int32) bool
	// offline reports whether a node's replica cannot serve all of a shard; nil means never.
	offline func(shard uint64, node int32) bool
	nodes   Nodes
	// parting reports whether a node is about to stop and gives up its votes; nil means never.
	parting func(node int32) bool
}

// caughtUp reports whether a replica has nearly all of the leader's log.
func (f *facts) caughtUp(replica uint64) bool {
	p, ok := f.progress[replica]
	return ok && p.Level(f.last)
}

// decide compares the metadata with Raft and returns the next step. The removal of an unreachable
// voter comes first, because it shrinks the quorum. Steps that reconcile the two follow, then
// additions, then other removals: a leaving member waits for its successor, transfers leadership,
// and is removed only if a majority of the others responds.
func decide(f *facts) step {
	for _, next := range []func() step{f.removeAbsent, f.note, f.yield, f.removeForgotten, f.release, f.add, f.promote, f.leave} {
		if s := next(); s.kind != nothing {
			return s
		}
	}
	return f.prefer()
}

func (f *facts) votes(replica uint64) bool {
	_, ok := f.members.Voters[replica]
	return ok
}

func (f *facts) follows(replica uint64) bool {
	_, ok := f.members.NonVoters[replica]
	return ok
}

// note records in the metadata what Raft has done. Forgetting a removed replica waits for a
// promotion that is due: until that one, the shard lacks a voter.
func (f *facts) note() step {
	for _, r := range f.shard.Replicas {
		_, removed := f.members.Removed[r.ReplicaID]
		switch {
		case r.Role == metafsm.NonVoter && f.votes(r.ReplicaID):
			return step{kind: setRole, replica: r.ReplicaID, role: metafsm.Voter}
		case r.Role == metafsm.Leaving && !f.votes(r.ReplicaID) && !f.follows(r.ReplicaID) && f.promote().kind == nothing:
			return step{kind: forget, replica: r.ReplicaID}
		case r.Role != metafsm.Leaving && removed && (r.Role == metafsm.NonVoter || f.shard.Voters() > 1):
			// Its ID cannot be reused; another replica takes its place.
			return step{kind: setRole, replica: r.ReplicaID, role: metafsm.Leaving}
		}
	}
	return step{}
}

// add adds to Raft a replica that is listed only in the metadata.
func (f *facts) add() step {
	for _, r := range f.shard.Replicas {
		b := f.image.Broker(r.NodeID)
		_, removed := f.members.Removed[r.ReplicaID]
		if r.Role != metafsm.Leaving && b != nil && !f.parts(r) && !removed && !f.votes(r.ReplicaID) && !f.follows(r.ReplicaID) {
			return step{kind: addNonVoting, replica: r.ReplicaID, node: b.Name}
		}
	}
	return step{}
}

// promote promotes caught-up members while there are too few voters, from the rack with the
// fewest voters first. A sole voter gets a second one in any case: it could not leave otherwise.
func (f *facts) promote() step {
	for _, r := range f.shard.Replicas {
		if f.mayVote(r) && (r.Role == metafsm.Voter || placement.AwaitsPromotion(f.image, f.shard, r, f.params) && !f.defers(r)) {
			return step{kind: promote, replica: r.ReplicaID}
		}
	}
	return step{}
}

// mayVote reports whether a replica is a caught-up non-voter in Raft whose node stays.
func (f *facts) mayVote(r metafsm.Replica) bool {
	return f.follows(r.ReplicaID) && f.caughtUp(r.ReplicaID) && !f.parts(r)
}

// defers reports whether a non-voter of the metadata shard leaves the vote to one in a rack with
// fewer voters. Raft cannot demote a voter, so it also waits for one that is still catching up,
// unless an unreachable voter needs a successor.
func (f *facts) defers(r metafsm.Replica) bool {
	if f.shard.Kind != metafsm.Meta {
		return false
	}
	urgent, share := slices.ContainsFunc(f.shard.Replicas, f.isAbsent), placement.VotersInRack(f.image, f.shard, r.NodeID)
	return slices.ContainsFunc(f.shard.Replicas, func(o metafsm.Replica) bool {
		b := f.image.Broker(o.NodeID)
		return o.Role == metafsm.NonVoter && b != nil && !b.Cordoned && (f.mayVote(o) || !urgent && !b.Fenced) &&
			placement.VotersInRack(f.image, f.shard, o.NodeID) < share
	})
}

// leave removes leaving members from Raft.
func (f *facts) leave() step {
	var self step
	for _, r := range f.shard.Replicas {
		switch {
		case r.Role != metafsm.Leaving:
		case f.follows(r.ReplicaID):
			return step{kind: removeRaft, replica: r.ReplicaID}
		case !f.votes(r.ReplicaID) || f.awaitsReplacement(r):
		case r.ReplicaID == f.self:
			if to := f.successor(); to != 0 {
				self = step{kind: transfer, replica: to} // after the others: it ends this leadership
			}
		case f.canSpare(r.ReplicaID):
			return step{kind: removeRaft, replica: r.ReplicaID}
		}
	}
	return self
}

// awaitsReplacement reports whether the shard has too few remaining voters and a replacement is
// coming. A responsive voter also waits for an unreachable replacement; otherwise a brief outage of
// that node would cost the shard its third replica.
func (f *facts) awaitsReplacement(leaving metafsm.Replica) bool {
	useful := len(f.members.Voters) > 2 && !f.parts(leaving) && (leaving.ReplicaID == f.self || f.progress[leaving.ReplicaID].Active)
	stay := 0
	for _, r := range f.shard.Replicas {
		if r.Role == metafsm.Voter && f.votes(r.ReplicaID) {
			stay++
		}
	}
	return stay < placement.WantedVoters(f.image, f.shard, f.params) &&
		(placement.ReplacementComing(f.image, f.shard) || useful && placement.AbsentSuccessor(f.image, f.shard) != 0)
}

// canSpare reports whether a majority of the other voters is responding.
func (f *facts) canSpare(replica uint64) bool {
	others, there := 0, 0
	for id := range f.members.Voters {
		if id == replica {
			continue
		}
		others++
		if id == f.self || f.progress[id].Active {
			there++
		}
	}
	return there > others/2
}

// removeForgotten removes from Raft a replica that the metadata no longer lists: an addition with
// an unknown outcome can take effect late. Raft allows one replica per node, so it would block the
// next replica on that node.
func (f *facts) removeForgotten() step {
	for _, members := range []map[uint64]string{f.members.NonVoters, f.members.Voters} {
		for _, id := range slices.Sorted(maps.Keys(members)) {
			if id != f.self && f.shard.Forgotten(id) && (f.follows(id) || f.canSpare(id)) {
				return step{kind: removeRaft, replica: id}
			}
		}
	}
	return step{}
}

// release marks the replica on a stopping node as leaving if the only other voter would lose quorum
// without it. That voter is the leader, so it has every committed entry. The metadata decides
// whether it may be the last voter, because it could be leaving too by now.
func (f *facts) release() step {
	if !placement.Releases(f.image) || len(f.members.Voters) != 2 {
		return step{}
	}
	for _, r := range f.shard.Replicas {
		if r.ReplicaID != f.self && r.Role == metafsm.Voter && f.votes(r.ReplicaID) && f.parts(r) {
			return step{kind: setRole, replica: r.ReplicaID, role: metafsm.Leaving}
		}
	}
	return step{}
}

func (f *facts) parts(r metafsm.Replica) bool { return f.parting != nil && f.parting(r.NodeID) }

// yield transfers leadership if the local replica cannot serve all of the shard.
func (f *facts) yield() step {
	for _, r := range f.shard.Replicas {
		if r.ReplicaID != f.self || f.isFit(r) {
			continue
		}
		if to := f.successor(); to != 0 {
			return step{kind: transfer, replica: to}
		}
	}
	return step{}
}

// isFit reports whether a replica can serve all of the shard.
func (f *facts) isFit(r metafsm.Replica) bool {
	return f.offline == nil || !f.offline(f.shard.ID, r.NodeID)
}

// prefer transfers leadership away from a drained node, or back to the preferred replica. It waits
// while that replica's node is catching up in another shard or has not yet recovered from being
// degraded.
func (f *facts) prefer() step {
	if f.cordoned(f.self) {
		if to := f.successor(); to != 0 && !f.cordoned(to) {
			return step{kind: transfer, replica: to}
		}
	}
	first := f.shard.Replicas[0]
	if !f.settled || f.shard.Kind == metafsm.Meta || first.ReplicaID == f.self || f.cordoned(first.ReplicaID) || !f.mayLead(first) || !f.deserves(first) ||
		f.behind != nil && f.behind(first.NodeID) {
		return step{}
	}
	return step{kind: transfer, replica: first.ReplicaID}
}

// cordoned reports whether a member is on a cordoned node.
func (f *facts) cordoned(replica uint64) bool {
	for _, r := range f.shard.Replicas {
		if b := f.image.Broker(r.NodeID); r.ReplicaID == replica && b != nil {
			return b.Cordoned
		}
	}
	return false
}

func (f *facts) mayLead(r metafsm.Replica) bool {
	b := f.image.Broker(r.NodeID)
	_, votes := f.members.Voters[r.ReplicaID]
	return r.Role == metafsm.Voter && votes && b != nil && !b.Fenced && !f.parts(r) && !f.nodes.Stops(r.NodeID) && f.caughtUp(r.ReplicaID) && f.isFit(r)
}
