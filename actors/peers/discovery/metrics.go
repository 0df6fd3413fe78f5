package discovery

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	nodes    *prometheus.GaugeVec
	joins    prometheus.Counter
	failed   prometheus.Counter
	refused  prometheus.Counter
	unsaved  prometheus.Counter
	perState [states]prometheus.Gauge
}

// newMetrics registers the metrics; a nil reg registers nowhere.
func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{
		nodes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "chronik_discovery_nodes", Help: "Nodes known through gossip, including this node, by state.",
		}, []string{"state"}),
		joins: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_discovery_joins_total", Help: "Gossip join attempts that reached at least one address.",
		}),
		failed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_discovery_joins_failed_total", Help: "Failed gossip join attempts, counted per address.",
		}),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_discovery_refused_total", Help: "Reports of nodes that were rejected from the cluster.",
		}),
		unsaved: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_discovery_save_errors_total", Help: "Failed writes of the peers file.",
		}),
	}
	for s := range states {
		m.perState[s] = m.nodes.WithLabelValues(s.String())
	}
	if reg != nil {
		reg.MustRegister(m.nodes, m.joins, m.failed, m.refused, m.unsaved)
	}
	return m
}

func (m *metrics) count(v *View) {
	var n [states]int
	for i := range v.Nodes {
		n[v.Nodes[i].State]++
	}
	for s, g := range m.perState {
		g.Set(float64(n[s]))
	}
}
