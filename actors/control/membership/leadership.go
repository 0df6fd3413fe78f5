package membership

import (
	"context"
	"slices"
	"time"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// Nodes reports the health of the nodes. It must be goroutine-safe.
type Nodes interface {
	// Healthier reports whether node a has for some time been clearly a better leader than node b
	// for a shard with these members.
	Healthier(a, b int32, members []int32) bool
	// Recovered reports whether a node has been healthy long enough to receive leadership.
	Recovered(node int32) bool
	// DegradedFor returns how long a node has been degraded, or 0 if it is not.
	DegradedFor(node int32) time.Duration
	// Stops reports whether a node is stopping or has stopped, which Raft may not have noticed yet.
	Stops(node int32) bool
}

// equalHealth is the Nodes that treats all nodes as healthy.
type equalHealth struct{}

func (equalHealth) Healthier(int32, int32, []int32) bool { return false }
func (equalHealth) Recovered(int32) bool                 { return true }
func (equalHealth) DegradedFor(int32) time.Duration      { return 0 }
func (equalHealth) Stops(int32) bool                     { return false }

// deposeAfter is how long a degraded node may lead before a follower takes over. The node transfers
// leadership itself much earlier, unless it hangs.
const deposeAfter = 10 * time.Second

// heir returns this node's replica of a shard if it should take leadership from a degraded leader,
// or 0. Replicas earlier in the list act first.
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

// ledByDegraded returns the shards whose leadership this node should take over.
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

// depose asks Raft to transfer a shard's leadership to this node's replica. The leader's Raft layer
// handles the request even if the rest of that node hangs.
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

// hasHealthierVoter reports whether a voter of the shard is on a recovered node that is clearly
// healthier than this one.
func hasHealthierVoter(nodes Nodes, s *metafsm.Shard, self int32) bool {
	members := membersOf(s)
	return slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool {
		return r.Role == metafsm.Voter && nodes.Healthier(r.NodeID, self, members) && nodes.Recovered(r.NodeID)
	})
}

// better returns a replica on a clearly healthier node to transfer leadership to, or 0.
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

// best returns the first other replica that may lead and is suitable, unless a later one is on a
// clearly healthier node. It returns 0 if there is none.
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

// deserves reports whether a replica's node is healthy enough to regain leadership from this node.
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

// assumeMembers takes the members from the metadata. Reading them from Raft is slow on a degraded
// node, and Raft rejects a transfer to a non-voter anyway.
func (f *facts) assumeMembers() {
	f.members.Voters = make(map[uint64]string)
	for _, r := range f.shard.Replicas {
		f.members.Voters[r.ReplicaID] = ""
	}
}

// follow reads the followers' replication progress.
func (f *facts) follow(host Raft) {
	f.progress = make(map[uint64]raft.Progress)
	for _, p := range host.Progress(f.shard.ID) {
		f.progress[p.ReplicaID] = p
	}
	f.last = host.LastIndex(f.shard.ID, f.self)
}
