package groups

import (
	"github.com/prometheus/client_golang/prometheus"

	"chronik/cluster/groupfsm"
)

// Metrics are shared by all coordinator actors of a node. All methods are
// goroutine-safe.
type Metrics struct {
	groups     *prometheus.GaugeVec
	commits    prometheus.Counter
	rebalances prometheus.Counter
	refused    prometheus.Counter
	skipped    prometheus.Counter
}

// NewMetrics creates the metrics and registers them unless reg is nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		groups: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "chronik_coordinator_groups",
			Help: "Consumer groups that this node coordinates, by state.",
		}, []string{"state"}),
		commits: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_coordinator_offset_commits_total",
			Help: "Consumer offsets committed, counted per partition.",
		}),
		rebalances: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_coordinator_rebalances_total",
			Help: "Consumer group rebalances completed: classic generations and new target assignments.",
		}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_coordinator_appends_refused_total",
			Help: "Writes to __consumer_offsets that failed or timed out.",
		}),
		skipped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_coordinator_records_skipped_total",
			Help: "Records of __consumer_offsets that could not be read and were skipped.",
		}),
	}
	for state := groupfsm.Empty; state <= groupfsm.Reconciling; state++ {
		m.groups.WithLabelValues(state.String()) // export 0 instead of no series
	}
	if reg != nil {
		reg.MustRegister(m.groups, m.commits, m.rebalances, m.refused, m.skipped)
	}
	return m
}

// recount moves the gauges from one partition's earlier counts to its new ones.
func (m *Metrics) recount(before, after map[groupfsm.GroupState]int) {
	for state := groupfsm.Empty; state <= groupfsm.Reconciling; state++ {
		if d := after[state] - before[state]; d != 0 {
			m.groups.WithLabelValues(state.String()).Add(float64(d))
		}
	}
}
