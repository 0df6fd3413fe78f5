package broker

import (
	"crypto/rand"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/control/controller"
	"chronik/actors/coordinators"
	"chronik/actors/coordinators/groups"
	"chronik/actors/health/doctor"
	"chronik/actors/node"
	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/node/integrity"
	"chronik/actors/node/lifecycle"
	"chronik/actors/peers/wallclock"
	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/retention"
	"chronik/cluster/placement"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
)

// ports connects the node to the real clock, network and goroutines.
func (b *Broker) ports() core.Ports {
	machine := runtime.RealClock()
	if b.chaos.clock != nil {
		machine = b.chaos.clock
	}
	return core.Ports{
		Work: runtime.Goroutines{}, Peers: &b.net, Machine: machine, Boot: wallclock.MachineBoot, Random: func(p []byte) { rand.Read(p) },
		Logger: b.log, Metrics: b.registry, Ended: b.ended,
	}
}

const (
	// memberShare limits the data of group members to 1/memberShare of the memory budget.
	memberShare = 16
	// producersShare limits the state of idempotent producers likewise. Beyond it, the producers
	// that have been idle longest expire early.
	producersShare = 16
)

// settings translates the Config into the options of the node's parts.
func (b *Broker) settings() node.Settings {
	cfg := &b.cfg
	b.storage.b = b
	return node.Settings{
		Self: core.Self{Label: cfg.Name, Rack: cfg.Rack, MaxLevel: cfg.MaxLevel},
		Dir:  datadir.Options{FS: cfg.FS, Path: cfg.DataDir},
		Lifecycle: lifecycle.Options{
			Expect: cfg.Expect, Seeded: len(cfg.Join) > 0, FormTimeout: cfg.FormTimeout, ShutdownTimeout: cfg.ShutdownTimeout, Storage: &b.storage,
			Promised: b.net.promised, Rejected: b.net.rejected,
		},
		Integrity: integrity.Options{
			ScrubInterval: cfg.ScrubInterval, DigestInterval: cfg.DigestInterval,
			ScrubPace: (&pacer{bytesPerSecond: cfg.ScrubBytesPerSecond}).wait, FillPace: (&pacer{bytesPerSecond: cfg.SnapshotBytesPerSecond}).wait,
		},
		Actors: b.actorOptions(), Facts: b.facts,
	}
}

func (b *Broker) actorOptions() node.Options {
	cfg := &b.cfg
	memory := groups.NewMemory(cfg.MemoryBytes / memberShare)
	b.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_coordinator_member_bytes", Help: "Bytes of consumer group member data that this node holds.",
	}, func() float64 { return float64(memory.Used()) }))
	return node.Options{
		Placement:    placement.Params{DataShardsPerNode: cfg.DataShardsPerNode},
		Checkpointer: checkpointer.Options{Interval: cfg.CheckpointInterval},
		Controller:   controller.Options{ReplaceAfter: cfg.ReplaceVoterAfter, RetireAfter: cfg.RetireShardAfter},
		Mover:        mover.Options{BytesPerSecond: cfg.MoveBytesPerSecond},
		Retention:    retention.Options{Interval: cfg.RetentionInterval, ProducerExpiration: cfg.ProducerExpiration, ProducerInterval: cfg.ProducerExpiryInterval},
		Cleaner:      retention.CleanerOptions{Interval: cfg.CleanerInterval, Pace: (&pacer{bytesPerSecond: cleanRate}).wait},
		Coordinators: coordinators.Options{
			Groups: groups.Options{TopicPartitions: cfg.OffsetsPartitions, Groups: b.dynamicGroupConfig(), Memory: memory},
		},

		ProducerBytes: cfg.MemoryBytes / producersShare, TrustClockAfter: cfg.TrustClockAfter, Data: b.dataOptions,
	}
}

func (b *Broker) dataOptions(shardID, replicaID uint64) replica.DataOptions {
	return replica.DataOptions{
		Partlog: partlog.Options{
			Budget: b.storage.budget, Files: b.storage.files, Metrics: b.storage.metrics, Pace: b.storage.pace.wait,
			Log: b.storage.log.EntryFiles(shardID, replicaID), KeepBytes: b.cfg.KeepBytes, KeepRunBytes: b.cfg.KeepRunBytes, SegmentBytes: b.cfg.SegmentBytes,
		},
		CheckpointBytes: b.cfg.CheckpointBytes,
	}
}

// facts adds the doctor's facts about clients, certificates, memory and security.
func (b *Broker) facts(f *doctor.Facts) {
	for _, s := range b.servers.kafka {
		held, late := s.InFlight(f.Now.Add(-doctor.AnswerAfter))
		f.Credits.Held += held
		f.Requests = append(f.Requests, late...)
	}
	f.Credits.InUse, f.Certificates = b.servers.budget.InUse(), b.certFacts()
	f.Memory, f.Weaknesses = b.memoryFacts(), b.weaknesses()
	f.Throttled = b.quotas.Throttled()
}
