package broker

import (
	"context"

	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
)

// System returns the node's actors.
func (b *Broker) System() *runtime.System { return b.node.System }

// HeldRequestBytes returns the memory that requests of clients have claimed.
func (b *Broker) HeldRequestBytes() int64 { return b.servers.budget.InUse() }

// IsReady tells if the node has started and nobody has closed it.
func (b *Broker) IsReady() bool { return b.node.Ready.Load() }

// CatchUp returns once the node has applied what was committed to the metadata when it
// was called, or after a second at whose end it knows no leader.
func (b *Broker) CatchUp(ctx context.Context) {
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(ctx, core.AnswerTimeout)
		err := b.node.Confirm(once)
		cancel()
		if err == nil || b.node.ControllerID() < 0 {
			return
		}
	}
}

// BeginMove begins to move partition 0 of a topic to a shard, and SealMove does to it
// what the shard's leader would ask for.
func (b *Broker) BeginMove(ctx context.Context, topic string, to uint64) error {
	p := b.node.Image.Load().Topic(topic).Partitions[0]
	_, err := b.node.Propose(ctx, &metafsm.BeginMove{Partition: p.ID, To: to, EpochBase: p.EpochBase})
	return err
}

// SealMove seals partition 0 of a topic for its move.
func (b *Broker) SealMove(ctx context.Context, topic string) error {
	m := b.node.Image.Load().Move(b.node.Image.Load().Topic(topic).Partitions[0].ID)
	_, err := b.node.Moving.Seal(ctx, m.Partition, m.NewID)
	return err
}

// RemoveMetaReplica removes a node's replica of the metadata, as the controller does
// with one that is away.
func (b *Broker) RemoveMetaReplica(ctx context.Context, node int32) error {
	_, err := b.node.Propose(ctx, &metafsm.SetReplicaRole{Shard: MetaShard, ReplicaID: b.MetaReplicaOf(node), Role: metafsm.Leaving})
	return err
}

// MetaReplicaOf returns the id of a node's replica of the metadata, 0 if it has none.
func (b *Broker) MetaReplicaOf(node int32) uint64 {
	r, _ := b.node.Image.Load().Shard(MetaShard).Replica(node)
	return r.ReplicaID
}

// ShardOf returns the shard of partition 0 of a topic.
func (b *Broker) ShardOf(topic string) uint64 {
	return b.node.Image.Load().Topic(topic).Partitions[0].Shard
}

// OtherShard returns another shard of the same kind.
func (b *Broker) OtherShard(topic string) uint64 {
	image, own := b.node.Image.Load(), b.ShardOf(topic)
	for _, s := range image.Shards() {
		if s.ID != own && s.Kind == image.Shard(own).Kind {
			return s.ID
		}
	}
	return 0
}

// Entries returns how many entries this node has proposed to data and coordination shards.
func (b *Broker) Entries() uint64 {
	families, _ := b.registry.Gather()
	for _, f := range families {
		if f.GetName() == "chronik_commit_entry_items" {
			return f.GetMetric()[0].GetHistogram().GetSampleCount()
		}
	}
	return 0
}
