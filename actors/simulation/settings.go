package simulation

import (
	"context"
	"fmt"
	"time"

	"chronik/actors/control/controller"
	"chronik/actors/control/membership"
	"chronik/actors/coordinators"
	"chronik/actors/coordinators/groups"
	"chronik/actors/coordinators/transactions"
	"chronik/actors/health/doctor"
	whole "chronik/actors/node"
	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/node/integrity"
	"chronik/actors/node/lifecycle"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/retention"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
)

// params keeps the number of shards low, so that partitions share them.
var params = placement.Params{DataShardsPerNode: 1, CoordinationShards: 1}

// settings returns the node's configuration, with small sizes and short intervals.
func (n *node) settings() whole.Settings {
	w := n.w
	self := core.Self{Label: n.name, MaxLevel: metafsm.MaxLevel, Listeners: []metafsm.Listener{n.listener()}}
	if !w.weather.transactions {
		self.MaxLevel = 1 // of the first release
	}
	scrub, segments := time.Duration(-1), w.weather.segments
	if n.rotten != nil {
		scrub = time.Second
		segments /= 1 + w.rng.Int64N(2) // repaired segments need not end where the old ones did
	}
	atOnce := func(ctx context.Context, _ int) error { return ctx.Err() }
	return whole.Settings{
		Self:      self,
		Dir:       datadir.Options{FS: n.fs, Path: dataDir, ReserveBytes: 32 << 10},
		Lifecycle: lifecycle.Options{Expect: n.expect, Seeded: len(w.nodes) > 1, FormTimeout: time.Hour, ShutdownTimeout: 8 * time.Second, GarbagePause: time.Second, Storage: storage{n}},
		Integrity: integrity.Options{ScrubInterval: scrub, DigestInterval: 3 * time.Second, ScrubPace: atOnce, FillPace: atOnce, RecordsBytes: 400},
		Facts:     func(*doctor.Facts) {},
		Actors: whole.Options{
			Placement:    params,
			Checkpointer: checkpointer.Options{Interval: w.weather.checkpoint},
			Controller:   controller.Options{FenceAfter: 2 * time.Second},
			Membership:   membership.Options{Settle: 500 * time.Millisecond},
			Mover:        mover.Options{ChunkBytes: 2 << 10},
			Retention:    retention.Options{Interval: 300 * time.Millisecond, ForgetAborted: 1},
			Cleaner:      retention.CleanerOptions{Interval: 300 * time.Millisecond},
			Queue:        commit.Options{EntryBytes: 600, WindowBytes: 3000, WindowEntries: 5, Eager: 2},
			Coordinators: coordinators.Options{
				Groups:       groups.Options{TopicPartitions: offsetsPartitions, Groups: w.weather.subscribers.config()},
				Transactions: transactions.Options{TopicPartitions: txnPartitions},
			},

			ProducerBytes: 1 << 20,
			Meta:          replica.MetaOptions{CheckpointEntries: 20},
			Data: func(shard, id uint64) replica.DataOptions {
				o := replica.DataOptions{CheckpointBytes: 8 << 10, Partlog: partlog.Options{
					Budget: n.tails, Files: n.files, SegmentBytes: segments, SpillBytes: 256, SyncBytes: 4 << 10, ChunkBytes: 4 << 10,
				}}
				if w.weather.keep {
					o.Partlog.Log, o.Partlog.KeepBytes, o.Partlog.KeepRunBytes = &entryFiles{n: n, shard: shard, id: id}, 1<<10, 64
				}
				return o
			},
		},
	}
}

// listener returns the node's current client address.
func (n *node) listener() metafsm.Listener {
	return metafsm.Listener{Name: "PLAINTEXT", Host: fmt.Sprintf("10.0.%d.%d", n.address, n.index+1), Port: 9092}
}
