package node

import (
	"context"
	"errors"

	"chronik/actors/control/membership"
	"chronik/actors/coordinators/host"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/replicas"
	"chronik/actors/shards/retention"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/cluster/topicconfig"
	"chronik/wal/partlog"
)

// Host starts the actors that run the shards and partitions which the metadata assigns to this
// node.
func (n *Node) Host() error {
	n.Monitor.Measure()
	if err := n.Integrity.Start(); err != nil {
		return err
	}
	opts := n.Options
	queue := opts.Queue
	queue.Doubtful, queue.Metrics = n.Clock.Doubtful, commit.NewMetrics(n.ports.Metrics)
	if err := n.startCoordinators(); err != nil {
		return err
	}
	ref, err := n.System.Spawn(runtime.Props{Name: "replicas", New: replicas.Producer(replicas.Options{
		NodeID: n.ID(), System: n.System, Table: &n.Table, Meta: n.Metadata.Ref.Load(), Fatal: n.Fatal, Work: awaited{n.Work, n},
		NewReplica: n.newReplica, Queue: queue, Full: n.LacksRoom,
		OnPartition: n.Coordinators.PartitionChanged, OnTopicsDeleted: n.Coordinators.TopicsDeleted,
		OnRole: n.roleChanged, OnQueue: n.Shards.SetQueue, OnShard: n.shardChanged,
	})})
	if err != nil {
		return err
	}
	k := opts.Membership
	k.Offline, k.Nodes, k.Leader = n.IsOffline, fitness{n}, n.leaderID
	k.Self, k.Placement, k.Raft, k.Propose, k.Run, k.Resume = n.Name, opts.Placement, n.Raft, n.Propose, n.Jobs("membership"), n.briefMembership
	if err := n.Spawn(&n.Membership, "membership", func() runtime.Actor { return membership.New(k) }, n.briefMembership); err != nil {
		return err
	}
	m := opts.Mover
	m.Source, m.Target, m.Propose, m.Progress, m.Run, m.Resume = source{n}, n.Moving, n.Propose, &n.Moves, n.Jobs("mover"), n.briefMover
	if err := n.Spawn(&n.Mover, "mover", func() runtime.Actor { return mover.New(m) }, n.briefMover); err != nil {
		return err
	}
	r := opts.Retention
	r.Settled, r.Metrics = n.Clock.Settled, retention.NewMetrics(n.ports.Metrics)
	r.IdleLimit = func(shard uint64, beforeMs, latestMs int64) (int64, bool) {
		return n.Shards.IdleLimit(shard, beforeMs, latestMs, opts.ProducerBytes)
	}
	r.Image, r.Table, r.Dynamic, r.Go = n.Image.Load, &n.Table, n.dynamicSettings, n.Jobs("retention")
	if err := n.Spawn(&n.retention, "retention", func() runtime.Actor { return retention.New(r) }, nil); err != nil {
		return err
	}
	c := opts.Cleaner
	n.stalls.Register(n.ports.Metrics)
	c.Settled, c.Logger, c.Stalls, c.Dynamic = n.Clock.Settled, n.Logger, &n.stalls, n.dynamicSettings
	c.Image, c.Table, c.Checkpoint, c.Fatal, c.Go = n.Image.Load, &n.Table, n.checkpointDue, n.Fatal, n.Jobs("cleaner")
	if err := n.Spawn(&n.cleaner, "cleaner", func() runtime.Actor { return retention.NewCleaner(c) }, nil); err != nil {
		return err
	}
	n.Replicas.Ref.Store(ref)
	n.sendImage(ref)
	return nil
}

func (n *Node) dynamicSettings() topicconfig.Dynamic {
	if image := n.Image.Load(); image != nil {
		return image.BrokerSettings(n.ID())
	}
	return topicconfig.Dynamic{}
}

func (n *Node) startCoordinators() error {
	return n.Coordinators.Start(&host.Node{
		ID: n.ID, BootEpoch: n.BootEpoch, System: n.System, Work: n.Work, Metrics: n.ports.Metrics, Living: n.Living, Fatal: n.Fatal,
		Latest: n.Clock.Latest, Settled: n.Clock.Settled, Pause: n.Pause, Each: n.Each,
		Image: n.Image.Load, Confirm: n.Confirm, Propose: n.Propose,
		Hosted: n.Shards.Hosted, ReadIndex: n.Raft.ReadIndex, LeaderOf: n.LeaderOf, Call: n.Call,
	})
}

// newReplica builds the local replica of a data or coordination shard.
func (n *Node) newReplica(s *metafsm.Shard, r metafsm.Replica, sink *replicas.Sink) replicas.Replica {
	if s.Kind == metafsm.Coordination {
		sink.Observe, sink.ObserveRestored = n.Coordinators.Applied, n.Coordinators.Restored
	}
	opts := n.DataOptions(s.ID, r.ReplicaID, sink)
	opts.Staged = n.Raft.Staged
	data := replica.NewData(opts)
	start := raft.ShardConfig{ShardID: s.ID, ReplicaID: r.ReplicaID, Members: make(map[uint64]string, len(s.Initial))}
	for _, m := range core.InitialMembers(n.Image.Load(), s) {
		start.Members[m.ReplicaID] = m.Name
	}
	if _, initial := start.Members[r.ReplicaID]; !initial {
		start.Members, start.Join, start.NonVoting = nil, true, true
	}
	start.Campaign = !start.Join && s.Initial[0].ReplicaID == r.ReplicaID
	id := raft.Stored{ShardID: s.ID, ReplicaID: r.ReplicaID}
	return replicas.Replica{
		Data: data, Start: func() error { return n.startReplica(data, &start) }, Stop: func() { n.Lifecycle.Remove(id) },
		NewProposer: n.newProposer(s.ID),
		Leader:      func() raft.LeaderInfo { return n.Raft.Leader(s.ID, r.ReplicaID) },
	}
}

// DataOptions returns the options of a local replica.
func (n *Node) DataOptions(shard, id uint64, sink replica.Sink) replica.DataOptions {
	o := n.Options.Data(shard, id)
	o.ShardID, o.ReplicaID, o.Sink, o.CheckpointDue, o.Fatal = shard, id, sink, n.checkpointDue, n.Fatal
	o.FS, o.Dir, o.Log, o.Logger, o.MaxLevel = n.Dir.FS, n.Dir.Replicas(), n.Log, n.Logger, n.MaxLevel
	o.Partlog.Rolling, o.Partlog.OnDamage = n.rolling, n.Options.OnDamage
	return o
}

// rolling returns the limits at which a partition rolls its segments, from the current
// configuration of its topic.
func (n *Node) rolling(partition uint64) partlog.Rolling {
	image := n.Image.Load()
	if image == nil {
		return partlog.Rolling{}
	}
	t, _, ok := image.Partition(partition)
	for _, m := range image.Moves() {
		if m.NewID == partition { // moving to this node
			t = image.TopicByID(m.Topic)
			ok = t != nil
		}
	}
	if !ok {
		return partlog.Rolling{}
	}
	r := partlog.Rolling{Bytes: t.Config.SegmentBytes, Millis: t.Config.SegmentMs}
	if t.Config.Compacts() {
		// Only sealed segments can be compacted.
		r.Millis = min(r.Millis, t.Config.MaxCompactionLagMs)
	}
	return r
}

func (n *Node) startReplica(data *replica.Data, start *raft.ShardConfig) error {
	load := data.Load
	fresh := start.Join && n.Raft.LastIndex(start.ShardID, start.ReplicaID) == 0
	id := raft.Stored{ShardID: start.ShardID, ReplicaID: start.ReplicaID}
	if may, err := n.Lifecycle.MayBegin(id, fresh); !may {
		return err
	}
	if fresh {
		load = data.LoadNew
	}
	err := replica.AwaitSpace(n.Living, &n.Logger, load)
	if err == nil {
		err = replica.AwaitSpace(n.Living, &n.Logger, func() error { return n.Raft.StartShard(*start, func() raft.StateMachine { return data }) })
	}
	if errors.Is(err, context.Canceled) || err != nil && n.Lifecycle.RejoinsFor(id, err) {
		return nil // the node is stopping
	}
	if err == nil {
		n.Shards.Add(start.ShardID, data)
	}
	return err
}

func (n *Node) newProposer(shard uint64) func(func(uint64)) commit.Proposer {
	return func(onLost func(uint64)) commit.Proposer { return n.Raft.NewProposer(shard, onLost) }
}

// awaited is a [runtime.Work] whose jobs [core.Scheduler.AwaitJobs] waits for.
type awaited struct {
	runtime.Work
	n *Node
}

// Go implements runtime.Work.
func (w awaited) Go(name string, job func()) { w.n.Go(name, job) }
