package membership

import (
	"context"
	"time"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// Nodes compares nodes by how well they serve. It must be goroutine-safe.
type Nodes interface {
	// Healthier tells if node a would serve a shard with these members clearly better than
	// node b, and has done so for a while.
	Healthier(a, b int32, members []int32) bool
	// Recovered tells if a node that served badly has served well again for long enough.
	Recovered(node int32) bool
	// DegradedFor returns how long a node has served clearly worse than others, 0 if it does not.
	DegradedFor(node int32) time.Duration
	// Stops tells if a node is stopping or has stopped, though Raft may not have noticed yet.
	Stops(node int32) bool
}

// equalHealth are nodes of which nobody knows how they serve.
type equalHealth struct{}

func (equalHealth) Healthier(int32, int32, []int32) bool { return false }
func (equalHealth) Recovered(int32) bool                 { return true }
func (equalHealth) DegradedFor(int32) time.Duration      { return 0 }
func (equalHealth) Stops(int32) bool                     { return false }

// deposeAfter is how long a node may lead that others outdo. It gives its leaders away long
// before, unless it hangs too badly for that.
const deposeAfter = 10 * time.Second

// heir returns this node's replica of a shard if it should take leadership from another
// node that does not give it away; 0 if not. Of several heirs the first ones come first.
func (a *Actor) heir(s *metafsm.Shard) uint64 {
	self, leader := a.image.BrokerByName(a.opts.Self), a.opts.Leader(s.ID)
	if self == nil || self.Cordoned || leader == 0 || leader == self.ID || a.opts.Offline(s.ID, self.ID) {
		return 0
	}
	for i, r := range s.Replicas {
		if r.NodeID == self.ID && r.Role == metafsm.Voter && a.opts.Nodes.DegradedFor(leader) >= deposeAfter+time.Duration(i)*lookInterval &&
			a.opts.Nodes.Recovered(self.ID) && a.opts.Nodes.Healthier(self.ID, leader, membersOf(s)) {
			return r.ReplicaID
		}
	}
	return 0
}

// ledByDegraded returns the shards that this node should take from others.
func (a *Actor) ledByDegraded() (ids []uint64) {
	if a.image == nil {
		return nil
	}
	for _, s := range a.image.Shards() {
		if _, leads := a.since[s.ID]; !leads && a.heir(s) != 0 {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// depose asks Raft to hand a shard to this node's replica. Raft's part of the leader does
// that also when all else there hangs.
func (a *Actor) depose(id, heir uint64) {
	a.busy = true
	self := a.self
	a.opts.Run(func() {
		ctx, cancel := context.WithTimeout(a.ctx, jobTimeout)
		defer cancel()
		self.Send(jobDone{shard: id, did: step{kind: transfer, replica: heir}, err: a.opts.Raft.TransferLeadership(ctx, id, heir)})
	})
}

func membersOf(s *metafsm.Shard) []int32 {
	out := make([]int32, len(s.Replicas))
	for i, r := range s.Replicas {
		out[i] = r.NodeID
	}
	return out
}

// hasHealthierVoter tells if a voter of a shard is on a node that serves it clearly better than
// this one, and may be given leadership.
func hasHealthierVoter(nodes Nodes, s *metafsm.Shard, self int32) bool {
	members := membersOf(s)
	for _, r := range s.Replicas {
		if r.Role == metafsm.Voter && nodes.Healthier(r.NodeID, self, members) && nodes.Recovered(r.NodeID) {
			return true
		}
	}
	return false
}

// better returns the replica to which leadership goes because its node serves the shard
// clearly better than this one; 0 if there is none.
func (f *facts) better() uint64 {
	own, ok := f.replica(f.self)
	if !ok {
		return 0
	}
	return f.best(func(r metafsm.Replica) bool {
		return !f.cordoned(r.ReplicaID) && f.nodes.Recovered(r.NodeID) && f.nodes.Healthier(r.NodeID, own.NodeID, membersOf(f.shard))
	})
}

// successor returns a replica that can take leadership over, 0 if there is none.
// One on a cordoned node is taken only if there is no other.
func (f *facts) successor() uint64 {
	if to := f.best(func(r metafsm.Replica) bool { return !f.cordoned(r.ReplicaID) }); to != 0 {
		return to
	}
	return f.best(func(metafsm.Replica) bool { return true })
}

// best returns the first of the other replicas that may lead and are suitable, unless the
// node of a later one serves clearly better; 0 if there is none.
func (f *facts) best(suitable func(metafsm.Replica) bool) uint64 {
	var best metafsm.Replica
	for _, r := range f.shard.Replicas {
		if r.ReplicaID != f.self && f.mayLead(r) && suitable(r) &&
			(best.ReplicaID == 0 || f.nodes.Healthier(r.NodeID, best.NodeID, membersOf(f.shard))) {
			best = r
		}
	}
	return best.ReplicaID
}

// deserves tells if a replica may get its leadership back from this node.
func (f *facts) deserves(r metafsm.Replica) bool {
	own, _ := f.replica(f.self)
	return f.nodes.Recovered(r.NodeID) && !f.nodes.Healthier(own.NodeID, r.NodeID, membersOf(f.shard))
}

func (f *facts) replica(id uint64) (metafsm.Replica, bool) {
	for _, r := range f.shard.Replicas {
		if r.ReplicaID == id {
			return r, true
		}
	}
	return metafsm.Replica{}, false
}

// assumeMembers takes the members from the metadata. To ask Raft takes long on a node that
// serves badly, and Raft itself refuses a target that does not vote.
func (f *facts) assumeMembers() {
	f.members.Voters = make(map[uint64]string)
	for _, r := range f.shard.Replicas {
		f.members.Voters[r.ReplicaID] = ""
	}
}

// follow notes how far the others follow this node.
func (f *facts) follow(host Raft) {
	f.progress = make(map[uint64]raft.Progress)
	for _, p := range host.Progress(f.shard.ID) {
		f.progress[p.ReplicaID] = p
	}
	f.last = host.LastIndex(f.shard.ID, f.self)
}
