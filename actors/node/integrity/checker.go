package integrity

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/control/leaders"
	"chronik/actors/control/membership"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/actors/shards/repair"
	"chronik/wal/partlog"
)

// Options set the frequency and rate of the checks.
type Options struct {
	// ScrubInterval is the time between scrubs of all files. A negative value disables them.
	ScrubInterval time.Duration
	// DigestInterval is the time between comparisons of state digests.
	DigestInterval time.Duration
	// RecordsBytes limits the records sent to a peer per call. Default 1 MiB.
	RecordsBytes int
	// ScrubPace throttles scrub reads, and FillPace the transfers from peers.
	ScrubPace, FillPace func(ctx context.Context, bytes int) error
}

// Deps are the components that a [Checker] uses.
type Deps struct {
	*core.Identity
	*core.Scheduler
	*core.RunState
	*core.Network
	*core.MetaClient
	*core.Actors
	Shards  *core.Shards
	Leaders *leaders.Table
	Divided *core.Divided
	Metrics prometheus.Registerer
	// Restored notifies the coordinators of repaired partitions.
	Restored func(partitions []uint64)
}

// Checker checks and repairs the replicas of one node.
type Checker struct {
	Deps
	opts   Options
	repair core.Actor
}

// New returns a Checker and registers its peer methods.
func New(deps Deps, opts Options) *Checker {
	opts.RecordsBytes = cmp.Or(opts.RecordsBytes, recordsBytes)
	k := &Checker{Deps: deps, opts: opts}
	core.Handle(k.Network, methodRecords, core.Plain(k.records))
	core.Handle(k.Network, methodSums, core.Plain(k.sums))
	core.Handle(k.Network, methodDigests, core.Plain(k.ownDigests))
	core.Handle(k.Network, methodDiverged, core.Plain(func(req *divergedRequest) (struct{}, error) { return struct{}{}, k.markDiverged(req) }))
	return k
}

// Start starts the repair actor, the scrubber and the actor that compares digests (R5).
func (k *Checker) Start() error {
	k.measure()
	metrics := repair.NewMetrics(k.Metrics)
	opts := repair.Options{Damaged: k.damaged, Publish: k.publishOffline, Repair: k.repairPartition, Run: k.Jobs("repair"), Metrics: metrics}
	foundBefore := func(ref *runtime.Ref) { ref.Send(repair.Found{}) }
	if err := k.Spawn(&k.repair, "repair", func() runtime.Actor { return repair.New(opts) }, foundBefore); err != nil {
		return err
	}
	if k.opts.ScrubInterval >= 0 {
		scrub := repair.ScrubOptions{
			Interval: k.opts.ScrubInterval, Partitions: k.hosted, Verify: k.verify, Fatal: k.Fatal, Run: k.Jobs("scrubber"), Metrics: metrics,
		}
		if err := k.Spawn(nil, "scrubber", func() runtime.Actor { return repair.NewScrubber(scrub) }, nil); err != nil {
			return err
		}
	}
	compare := repair.CompareOptions{Interval: k.opts.DigestInterval, Led: k.Leaders.Own, Compare: k.compareDigests, Run: k.Jobs("digests")}
	return k.Spawn(nil, "digests", func() runtime.Actor { return repair.NewComparer(compare) }, nil)
}

func (k *Checker) measure() {
	gauge := func(name, help string, value func() int) {
		k.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "chronik", Subsystem: "storage", Name: name, Help: help,
		}, func() float64 { return float64(value()) }))
	}
	gauge("damaged_partitions", "Partitions on this node that are offline because their files are corrupt.", func() int { return len(k.damaged()) })
	gauge("diverged_replicas", "Shard replicas on this node that are offline because their state differs from the majority's.",
		func() int { return len(k.diverged()) })
	gauge("divided_shards", "Shards led by this node whose replicas have diverged with no majority for any state.", k.Divided.Len)
}

// Damaged is called once per corrupt partition, on the goroutine that found the corruption. From
// then on, appends and reads that reach the corrupt range fail with KAFKA_STORAGE_ERROR. A leader
// keeps serving intact ranges until another replica leads, and other partitions are unaffected. The
// repair actor does the rest.
func (k *Checker) Damaged(id uint64, damage *partlog.CorruptionError) {
	k.Logger.Error().Err(damage).Str("partition", k.PartitionName(id)).
		Msg("partition is corrupt on this node; it rejects writes here until it is rebuilt from another replica")
	k.repair.Send(repair.Found{})
}

// damaged returns the corrupt partitions on this node.
func (k *Checker) damaged() []repair.Target {
	var out []repair.Target
	for _, d := range k.Shards.AllData() {
		for _, id := range d.Damaged() {
			out = append(out, repair.Target{Shard: d.ShardID(), Partition: id})
		}
	}
	return out
}

// publishOffline publishes the local partitions and replicas that are offline.
func (k *Checker) publishOffline(damaged []repair.Target) {
	rows := make([]leaders.Offline, 0, len(damaged))
	for _, t := range damaged {
		rows = append(rows, leaders.Offline(t))
	}
	for _, shard := range k.diverged() {
		rows = append(rows, leaders.Offline{Shard: shard})
	}
	k.Leaders.SetOffline(k.ID(), rows)
	for i, r := range rows {
		if i == 0 || rows[i-1].Shard != r.Shard {
			k.Membership.Send(membership.Look{ShardID: r.Shard}) // it must not lead
		}
	}
}

// Offline describes the local partitions and replicas that are offline.
func (k *Checker) Offline() (out []string) {
	for _, d := range k.Shards.AllData() {
		if d.Diverged() {
			out = append(out, fmt.Sprintf("shard %d: the local replica has diverged from the majority and is offline", d.ShardID()))
		}
		for _, id := range d.Damaged() {
			if l := d.Log(id); l != nil && l.Damage() != nil {
				out = append(out, fmt.Sprintf("partition %s: %v", k.PartitionName(id), l.Damage()))
			}
		}
	}
	return out
}
