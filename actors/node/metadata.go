package node

import (
	"encoding/binary"

	"chronik/actors/control/controller"
	"chronik/actors/control/formation"
	"chronik/actors/control/metadata"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/mover"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
)

// StartMetadata starts the metadata replica and the actors that it needs. The node must belong to a
// cluster.
func (n *Node) StartMetadata() error {
	opts := n.Options
	n.Moving = mover.NewShards(mover.Local{Image: n.Image.Load, Shard: n.Shards.Hosted, Await: n.Work.Await})
	c := opts.Checkpointer
	c.Shards, c.Shard, c.Compact, c.Fatal, c.Go = n.Shards.IDs, n.Shards.Get, n.Raft.Compact, n.Fatal, n.Jobs("checkpoint")
	c.Full, c.Starved, c.Reserve, c.Metrics = n.DiskFull, n.starve, &n.Dir.Reserve, checkpointer.NewMetrics(n.ports.Metrics)
	// The checkpointer has missed earlier changes of free disk space.
	roomMayHaveChanged := func(ref *runtime.Ref) { ref.Send(checkpointer.DiskSpaceChanged{}) }
	if err := n.Spawn(&n.Checkpointer, "checkpointer", func() runtime.Actor { return checkpointer.New(c) }, roomMayHaveChanged); err != nil {
		return err
	}
	m := opts.Metadata
	m.NewProposer = n.newProposer(core.MetaShard)
	var origin [8]byte
	n.ports.Random(origin[:])
	m.Origin, m.Leader = binary.LittleEndian.Uint64(origin[:]), n.metaLeader
	if err := n.Spawn(&n.Metadata, "metadata", metadata.Producer(m), nil); err != nil {
		return err
	}
	n.SetClient(metadata.NewClient(n.Metadata.Ref.Load(), n.Work))
	k := opts.Controller
	k.Self, k.Placement, k.Propose, k.Resume = n.Name, opts.Placement, n.Client().Go, n.briefController
	if err := n.Spawn(&n.Controller, "controller", func() runtime.Actor { return controller.New(k) }, n.briefController); err != nil {
		return err
	}
	return n.startMeta(n.Place.Load())
}

// startMeta starts the metadata replica: with the initial membership on a founding node, and as a
// joining non-voter otherwise.
func (n *Node) startMeta(place *formation.Membership) error {
	o := n.Options.Meta
	o.ShardID, o.ReplicaID = core.MetaShard, place.MetaReplica
	o.FS, o.Dir, o.Log, o.Logger, o.MaxLevel = n.Dir.FS, n.Dir.Replicas(), n.Log, n.Logger, n.MaxLevel
	o.Staged, o.OnImage, o.CheckpointDue, o.Fatal = n.Raft.Staged, n.imageChanged, n.checkpointDue, n.Fatal
	o.OnResult = func(origin, id uint64, res metafsm.Result) {
		n.Metadata.Send(&metadata.Applied{Origin: origin, ID: id, Result: res})
	}
	meta := replica.NewMeta(o)
	if err := meta.Load(); err != nil {
		if !n.Lifecycle.RejoinsFor(raft.Stored{ShardID: core.MetaShard, ReplicaID: place.MetaReplica}, err) {
			n.Fatal(err)
		}
		return err
	}
	n.Shards.Add(core.MetaShard, meta)
	founders, joins := make(map[uint64]string), len(place.Founders) == 0
	for _, f := range place.Founders {
		founders[f.ReplicaID] = f.Name
	}
	return n.Raft.StartShard(raft.ShardConfig{
		ShardID: core.MetaShard, ReplicaID: place.MetaReplica, Members: founders,
		Join: joins, NonVoting: joins, Campaign: !joins && place.Founders[0].ReplicaID == place.MetaReplica,
	}, func() raft.StateMachine { return meta })
}

// metaLeader returns the metadata leader known to the local replica.
func (n *Node) metaLeader() raft.LeaderInfo {
	return n.Raft.Leader(core.MetaShard, n.MetaReplica())
}
