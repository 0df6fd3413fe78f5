package core

import (
	"context"
	"sync"

	"chronik/actors/control/membership"
	"chronik/actors/control/metadata"
	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/commit"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// LeaderChanged takes from Raft who leads a shard. It does not wait.
func (n *Node) LeaderChanged(info raft.LeaderInfo) {
	if info.IsLocal() {
		n.Logger.Info().Uint64("shard", info.ShardID).Uint64("term", info.Term).Msg("this node leads the shard")
	}
	if info.ShardID != MetaShard {
		n.Replicas.Send(info)
		return
	}
	n.Metadata.Send(info)
	n.Controller.Send(info)
	n.Membership.Send(events.RoleChanged{ShardID: MetaShard, Leads: info.IsLocal()})
}

// ReplicaRemoved takes from Raft that a replica has applied its own removal. Of data shards
// the metadata tell the same.
func (n *Node) ReplicaRemoved(shard, _ uint64) {
	if shard == MetaShard {
		n.Metadata.Send(metadata.ReplicaRemoved{})
	}
}

func (n *Node) checkpointDue(shard uint64) { n.Checkpointer.Send(checkpointer.Due{ShardID: shard}) }

// imageChanged is called on the metadata shard's apply goroutine.
func (n *Node) imageChanged(image *metafsm.Image) {
	before := n.Image.Swap(image)
	n.Replicas.Send(events.ImageChanged{Image: image})
	n.Controller.Send(events.ImageChanged{Image: image})
	n.Membership.Send(events.ImageChanged{Image: image})
	n.Mover.Send(events.ImageChanged{Image: image})
	n.Options.OnImage(before, image)
}

// roleChanged is called on a commit queue's turn.
func (n *Node) roleChanged(shard uint64, role commit.Role) {
	n.Shards.Set(shard, role.Ready || !role.Local && role.Leader != 0, n.System.Elapsed())
	n.Leaders.SetOwn(shard, role.Term, role.Ready)
	changed := events.RoleChanged{ShardID: shard, Leads: role.Local, Serves: role.Ready}
	n.Coordinators.RoleChanged(changed)
	n.Membership.Send(changed)
	n.Mover.Send(changed)
	n.Options.OnRole()
}

// shardChanged is called on the replica manager's turn before it starts a
// replica and when it gives one up.
func (n *Node) shardChanged(shard uint64, gone bool) {
	if !gone {
		n.Shards.Expect(shard)
		return
	}
	n.Shards.Remove(shard)
	n.Leaders.SetOwn(shard, 0, false)
	n.Membership.Send(events.RoleChanged{ShardID: shard})
}

// briefController sends a controller what it must know. It takes for granted that it does not
// lead, as the membership actor does: to say so could come after the news that it does.
func (n *Node) briefController(ref *runtime.Ref) {
	if image := n.Image.Load(); image != nil {
		ref.Send(events.ImageChanged{Image: image})
	}
	if info := n.metaLeader(); info.IsLocal() {
		ref.Send(info)
	}
	n.tellPeers(ref)
}

// briefMembership sends a membership actor what it must know.
func (n *Node) briefMembership(ref *runtime.Ref) {
	n.briefMover(ref)
	if n.metaLeader().IsLocal() {
		ref.Send(events.RoleChanged{ShardID: MetaShard, Leads: true, Serves: true})
	}
	if m := n.giveAway.Load(); m != nil {
		ref.Send(m)
	}
}

// briefMover sends a mover what it must know.
func (n *Node) briefMover(ref *runtime.Ref) {
	if image := n.Image.Load(); image != nil {
		ref.Send(events.ImageChanged{Image: image})
	}
	for _, id := range n.Leaders.Own() {
		ref.Send(events.RoleChanged{ShardID: id, Leads: true, Serves: true})
	}
}

// NotifyController tells the controller which nodes are reached.
func (n *Node) NotifyController() {
	if ref := n.Controller.ref.Load(); ref != nil {
		n.tellPeers(ref)
	}
}

// TransferLeaders hands the leadership of this node's shards to others, so that
// a stop in good order is no failover. If there is no time for all, which is an error, the
// others elect leaders for the rest.
func (n *Node) TransferLeaders(ctx context.Context) error {
	if !n.Membership.Runs() {
		return nil
	}
	done := make(chan struct{})
	var once sync.Once // the runtime may fail a message that was answered
	m := &membership.GiveAway{Done: func() { once.Do(func() { close(done) }) }}
	n.giveAway.Store(m)
	n.Membership.Send(m)
	return n.Work.Await(ctx, done)
}
