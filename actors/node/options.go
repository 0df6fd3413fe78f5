package node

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
	"chronik/cluster/replica"
	"chronik/wal/partlog"
)

// Options configure the node's actors. The node fills in the fields that connect them.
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

	// ProducerBytes is the memory that all shards share for idempotent producer state.
	ProducerBytes int64
	// TrustClockAfter is wallclock.Options.TrustAfter.
	TrustClockAfter time.Duration

	// Meta configures the metadata replica, and Data the replica of any other shard.
	Meta replica.MetaOptions
	Data func(shard, replica uint64) replica.DataOptions

	// OnDamage and OnImage are set by [New]. The owner may wrap them before the node starts.

	// OnDamage is called for a partition with corrupt files. It must not block.
	OnDamage func(partition uint64, damage *partlog.CorruptionError)
	// OnImage is called after a new image is stored. It must not block.
	OnImage func(before, image *metafsm.Image)
}
