package node

import (
	"context"
	"sync"

	"chronik/actors/control/membership"
	"chronik/actors/control/metadata"
	"chronik/actors/events"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/replicas"
	"chronik/actors/shards/retention"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// LeaderChanged receives a leadership change from Raft. It does not block.
func (n *Node) LeaderChanged(info raft.LeaderInfo) {
	if info.IsLocal() {
		n.Logger.Info().Uint64("shard", info.ShardID).Uint64("term", info.Term).Msg("this node leads the shard")
	}
	if info.ShardID != core.MetaShard {
		n.Replicas.Send(info)
		return
	}
	n.Metadata.Send(info)
	n.Controller.Send(info)
	n.Membership.Send(events.RoleChanged{ShardID: core.MetaShard, Leads: info.IsLocal()})
}

// ReplicaRemoved is called when a replica has applied its own removal. Only the metadata shard
// needs it: the image reports removals from other shards.
func (n *Node) ReplicaRemoved(shard, _ uint64) {
	if shard == core.MetaShard {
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
	if before != nil && !image.SameSettings(before, n.ID()) {
		n.retention.Send(retention.Reconfigured{})
		n.cleaner.Send(retention.Reconfigured{})
	}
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
	n.Lifecycle.Poke()
}

// shardChanged is called on the replica manager's turn before it starts a replica and when it
// removes one.
func (n *Node) shardChanged(shard uint64, gone bool) {
	if !gone {
		n.Shards.Expect(shard)
		return
	}
	n.Shards.Remove(shard)
	n.Leaders.SetOwn(shard, 0, false)
	n.Membership.Send(events.RoleChanged{ShardID: shard})
}

// sendImage sends an actor the current image, if there is one.
func (n *Node) sendImage(ref *runtime.Ref) {
	if image := n.Image.Load(); image != nil {
		ref.Send(events.ImageChanged{Image: image})
	}
}

// briefController sends the current state to a controller. Like the membership actor, a controller
// assumes that it does not lead: an explicit message could arrive after the event that it does.
func (n *Node) briefController(ref *runtime.Ref) {
	n.sendImage(ref)
	if info := n.metaLeader(); info.IsLocal() {
		ref.Send(info)
	}
	n.SendLinks(ref)
}

// briefMembership sends the current state to a membership actor.
func (n *Node) briefMembership(ref *runtime.Ref) {
	n.briefMover(ref)
	if n.metaLeader().IsLocal() {
		ref.Send(events.RoleChanged{ShardID: core.MetaShard, Leads: true, Serves: true})
	}
	if m := n.giveAway.Load(); m != nil {
		ref.Send(m)
	}
}

// briefMover sends an actor the current image and the shards that this node leads.
func (n *Node) briefMover(ref *runtime.Ref) {
	n.sendImage(ref)
	for _, id := range n.Leaders.Own() {
		ref.Send(events.RoleChanged{ShardID: id, Leads: true, Serves: true})
	}
}

// NotifyController sends the controller the set of connected nodes.
func (n *Node) NotifyController() {
	if ref := n.Controller.Ref.Load(); ref != nil {
		n.SendLinks(ref)
	}
}

// TransferLeaders moves the leadership of this node's shards to other nodes, so that a graceful
// shutdown causes no failover. If ctx expires first, it returns an error and the remaining shards
// elect new leaders.
func (n *Node) TransferLeaders(ctx context.Context) error {
	if !n.Membership.Runs() {
		return nil
	}
	done := make(chan struct{})
	m := &membership.GiveAway{Done: sync.OnceFunc(func() { close(done) })} // the runtime may fail a message that was answered
	n.giveAway.Store(m)
	n.Membership.Send(m)
	return n.Work.Await(ctx, done)
}

// RoomChanged notifies the actors that depend on DiskFull.
func (n *Node) RoomChanged() {
	n.Checkpointer.Send(checkpointer.DiskSpaceChanged{})
	n.Replicas.Send(replicas.DiskSpaceChanged{})
}

// starve records whether checkpoints fail for lack of space. It runs on the checkpointer's turn.
func (n *Node) starve(err error) {
	if n.Starved.Swap(err != nil) == (err != nil) {
		return
	}
	if err != nil {
		n.Logger.Warn().Err(err).Msg("disk full; checkpoints are paused and the write-ahead log keeps their data")
	} else {
		n.Logger.Info().Msg("disk space available; checkpoints resumed")
	}
	n.RoomChanged()
}
