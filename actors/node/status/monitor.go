package status

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/control/leaders"
	"chronik/actors/health/doctor"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/actors/shards/partition"
	"chronik/actors/shards/progress"
	"chronik/actors/shards/retention"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/protocol/adminapi"
)

const (
	// checkInterval is the time between health checks.
	checkInterval = time.Second
	// checkLimit is the age of the last result beyond which the check itself counts as stuck.
	checkLimit = 10 * time.Second
	// maxAffected bounds the topics and the groups that a finding names.
	maxAffected = 100
)

// Replication reports the state of the cluster's shards and exchanges this node's condition with peers.
type Replication interface {
	Placement() placement.Params
	ControllerID() int32
	LeaderOf(shard uint64) (*metafsm.Broker, error)
	Leaderless() (electing, lost []uint64)
	HasMajority(image *metafsm.Image, s *metafsm.Shard) bool
	Progress(shard uint64) (progress.Shard, bool)
	GatherProgress(ctx context.Context, image *metafsm.Image) (core.Known, []string)
	Unreached() []*metafsm.Broker
	PublishMetaLeader()
	SetDelay(d time.Duration)
}

// Deps are the components that a [Monitor] observes.
type Deps struct {
	*core.Identity
	*core.Scheduler
	*core.RunState
	*core.Network
	*core.Store
	*core.MetaClient
	*core.Actors
	Replication
	Shards  *core.Shards
	Leaders *leaders.Table
	Table   *partition.Table
	Stalls  *retention.Stalls
	Groups  interface{ Refs() []*runtime.Ref }
	Metrics prometheus.Registerer
	// IsCoordinator reports whether an actor class is that of a kind of coordinator.
	IsCoordinator func(class string) bool
	// Predecessor returns the previous incarnation that the node has yet to replace, or nil.
	Predecessor func(*metafsm.Image) *metafsm.Broker
}

// Monitor checks a node's health. It runs outside the actor system, because an actor could get
// stuck like the ones that it must detect.
type Monitor struct {
	Deps
	more func(*doctor.Facts)

	last   atomic.Pointer[checkResult]
	fsync  time.Duration // the last known mean
	syncs  uint64
	synced time.Duration
	probe  probe

	load    load // client traffic and consumer lag
	txns    txnWatch
	givenUp givenUp

	hung     []doctor.Transaction // as of searched
	searched time.Time

	unworkable []adminapi.Finding // configurations in judged
	judged     *metafsm.Image

	unserved map[uint64]time.Time // since when each shard has been led here without being ready

	lagging  atomic.Pointer[[]string] // why the node has not caught up; nil once it has
	electing elections
	stalled  atomic.Pointer[[]uint64] // shards without a leader beyond leaderlessGrace; nil for none

	mu        sync.Mutex
	standings map[int32][]groupfsm.Status // by partition of __consumer_offsets
}

// New returns a Monitor and registers its peer methods. more adds facts about the node's clients.
func New(deps Deps, more func(*doctor.Facts)) *Monitor {
	x := &Monitor{Deps: deps, more: more, standings: make(map[int32][]groupfsm.Status)}
	x.measureTxns()
	core.Handle(x.Network, methodTails, core.Plain(x.ownTails))
	core.Handle(x.Network, methodOutlook, core.Plain(func(*struct{}) ([]byte, error) {
		o, err := x.outlook()
		if err != nil {
			return nil, err
		}
		return json.Marshal(o)
	}))
	return x
}

// Measure registers the replication and traffic metrics.
func (x *Monitor) Measure() { x.Metrics.MustRegister(newReplication(x), newLoadMetrics(x)) }

// Start runs the health checks until the node stops.
func (x *Monitor) Start() {
	x.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "chronik", Subsystem: "doctor", Name: "findings",
		Help: "Current health findings about this node and the shards that it leads.",
	}, func() float64 {
		if last := x.last.Load(); last != nil {
			return float64(len(last.findings))
		}
		return 0
	}), &found{x, prometheus.NewDesc("chronik_doctor_found",
		"Current health findings of this node, by kind; run 'chronik doctor check' for advice.", []string{"kind"}, nil)})
	x.startCatchUp()
	x.Go("examiner", func() {
		var record doctor.Record
		for {
			facts := x.facts()
			x.PublishMetaLeader()
			x.watchLeaders(facts.Now)
			x.load.traffic.tick(x.currentTopics, x.Table, facts.Now)
			x.SetDelay(delayOf(facts))
			findings := record.Examine(facts)
			x.logFindings(findings)
			x.last.Store(&checkResult{x.Work.Now(), findings})
			if x.Pause(x.Living, checkInterval-x.Since(facts.Now)) != nil {
				return
			}
		}
	})
}

// Announcement returns the payload of each peer heartbeat. If the health check itself is stuck, the
// node reports that as its delay, whatever the last result was.
func (x *Monitor) Announcement() []byte {
	if last := x.last.Load(); last != nil {
		if late := x.Since(last.at) - checkInterval; late >= doctor.StuckAfter {
			x.SetDelay(late.Truncate(time.Second))
		}
	}
	return x.Leaders.Announcement(x.ID())
}

type checkResult struct {
	at       time.Time
	findings []adminapi.Finding
}

// SetStandings records the state of a partition's groups. It is called on a coordinator's turn.
func (x *Monitor) SetStandings(partition int32, groups []groupfsm.Status) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.standings[partition] = groups
}

// found exports the number of findings by kind.
type found struct {
	health *Monitor
	kinds  *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (f *found) Describe(ch chan<- *prometheus.Desc) { ch <- f.kinds }

// Collect implements prometheus.Collector.
func (f *found) Collect(ch chan<- prometheus.Metric) {
	counts := make(map[string]int)
	if last := f.health.last.Load(); last != nil {
		for i := range last.findings {
			counts[last.findings[i].Kind]++
		}
	}
	for _, kind := range doctor.Kinds() {
		ch <- prometheus.MustNewConstMetric(f.kinds, prometheus.GaugeValue, float64(counts[kind]), kind)
	}
}

// logFindings logs the findings that were raised or cleared since the last check.
func (x *Monitor) logFindings(now []adminapi.Finding) {
	var before []adminapi.Finding
	if last := x.last.Load(); last != nil {
		before = last.findings
	}
	in := func(all []adminapi.Finding, f *adminapi.Finding) bool {
		return slices.ContainsFunc(all, func(o adminapi.Finding) bool {
			return o.Kind == f.Kind && o.Subject == f.Subject && o.Problem == f.Problem
		})
	}
	for i := range now {
		if f := &now[i]; !in(before, f) {
			x.Logger.Warn().Str("kind", f.Kind).Str("subject", f.Subject).Time("since", f.Since).Str("problem", f.Problem).Msg("health finding raised")
		}
	}
	for i := range before {
		if f := &before[i]; !in(now, f) {
			x.Logger.Info().Str("kind", f.Kind).Str("subject", f.Subject).Str("problem", f.Problem).Msg("health finding cleared")
		}
	}
}
