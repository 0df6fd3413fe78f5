package brokertest

import (
	"context"

	"chronik/actors/broker"
	"chronik/actors/broker/internal/inspect"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
)

// Internals reads and changes state of a node that no API exposes. Prefer the Kafka and admin
// APIs where they suffice.
type Internals struct{ parts inspect.Parts }

// Inspect returns the internals of a node.
func Inspect(b *broker.Broker) Internals { return Internals{inspect.Broker(b)} }

// System returns the node's actor system.
func (in Internals) System() *runtime.System { return in.parts.Node.System }

// HeldRequestBytes returns the memory that client requests have reserved.
func (in Internals) HeldRequestBytes() int64 { return in.parts.Budget.InUse() }

// running reports whether the node has neither been stopped nor failed.
func (in Internals) running() bool { return in.parts.Node.Ready.Load() && !in.parts.Node.Failed() }

// CatchUp waits until the node has applied all metadata that was committed before the call. It also
// returns if an attempt fails while the node knows no controller.
func (in Internals) CatchUp(ctx context.Context) {
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(ctx, core.AnswerTimeout)
		err := in.parts.Node.Confirm(once)
		cancel()
		if err == nil || in.parts.Node.ControllerID() < 0 {
			return
		}
	}
}

// BeginMove starts moving partition 0 of a topic to a shard.
func (in Internals) BeginMove(ctx context.Context, topic string, to uint64) error {
	p := in.parts.Node.Image.Load().Topic(topic).Partitions[0]
	_, err := in.parts.Node.Propose(ctx, &metafsm.BeginMove{Partition: p.ID, To: to, EpochBase: p.EpochBase})
	return err
}

// SealMove seals partition 0 of a topic for its move, as the source shard's leader would.
func (in Internals) SealMove(ctx context.Context, topic string) error {
	m := in.parts.Node.Image.Load().Move(in.parts.Node.Image.Load().Topic(topic).Partitions[0].ID)
	_, err := in.parts.Node.Moving.Seal(ctx, m.Partition, m.NewID)
	return err
}

// RemoveMetaReplica removes a node's metadata replica, as the controller does when the node is
// unreachable.
func (in Internals) RemoveMetaReplica(ctx context.Context, node int32) error {
	_, err := in.parts.Node.Propose(ctx, &metafsm.SetReplicaRole{Shard: broker.MetaShard, ReplicaID: in.MetaReplicaOf(node), Role: metafsm.Leaving})
	return err
}

// MetaReplicaOf returns the id of a node's metadata replica, or 0 if it has none.
func (in Internals) MetaReplicaOf(node int32) uint64 {
	r, _ := in.parts.Node.Image.Load().Shard(broker.MetaShard).Replica(node)
	return r.ReplicaID
}

// ShardOf returns the shard of partition 0 of a topic.
func (in Internals) ShardOf(topic string) uint64 {
	return in.parts.Node.Image.Load().Topic(topic).Partitions[0].Shard
}

// OtherShard returns a shard of the same kind as [Internals.ShardOf], but not that one.
func (in Internals) OtherShard(topic string) uint64 {
	image, own := in.parts.Node.Image.Load(), in.ShardOf(topic)
	for _, s := range image.Shards() {
		if s.ID != own && s.Kind == image.Shard(own).Kind {
			return s.ID
		}
	}
	return 0
}

// Entries returns how many entries this node has proposed to data and coordination shards.
func (in Internals) Entries() uint64 {
	families, _ := in.parts.Metrics.Gather()
	for _, f := range families {
		if f.GetName() == "chronik_commit_entry_items" {
			return f.GetMetric()[0].GetHistogram().GetSampleCount()
		}
	}
	return 0
}
