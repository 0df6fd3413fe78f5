package core

import (
	"time"

	"chronik/actors/control/controller"
	"chronik/actors/control/membership"
	"chronik/actors/control/metadata"
	"chronik/actors/coordinators"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/retention"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
)

// Options are how a node does its work: settings for its actors, which the node connects with
// each other.
type Options struct {
	Placement    placement.Params
	Checkpointer checkpointer.Options
	Metadata     metadata.Options
	Controller   controller.Options
	Membership   membership.Options
	Mover        mover.Options
	Retention    retention.Options
	Cleaner      retention.CleanerOptions
	Queue        commit.Options // of all shards
	Coordinators coordinators.Options

	// ProducerBytes is the memory for what all shards know of idempotent producers.
	ProducerBytes int64
	// TrustClockAfter is daytime.Options.TrustAfter.
	TrustClockAfter time.Duration

	// Meta is for the replica of the metadata, Data for one of another shard.
	Meta replica.MetaOptions
	Data func(shard, replica uint64) replica.DataOptions

	Hooks
}

// Hooks lead to the other parts of the node.
type Hooks struct {
	// MayBegin tells if a replica may be started, and waits until that is known. A fresh one has
	// no log yet.
	MayBegin func(id raft.Stored, fresh bool) (bool, error)
	// EndsFor tells if the node ends, to start anew, for what was wrong with the files of a
	// replica that could not be started. It is no failure then.
	EndsFor func(id raft.Stored, err error) bool
	// Remove ends a replica that the cluster has taken out of its shard, and removes its data,
	// now or later.
	Remove func(id raft.Stored)
	// OnDamage is told of a partition whose files are damaged. It must not wait.
	OnDamage func(partition uint64, damage *partlog.CorruptionError)
	// OnImage is told of new metadata, after Node.Image has them. It must not wait.
	OnImage func(before, image *metafsm.Image)
	// OnRole is told that the role of a shard here has changed. It must not wait.
	OnRole func()
}
