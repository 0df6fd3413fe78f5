package gossip

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	refused     prometheus.Counter
	undecodable prometheus.Counter
	health      prometheus.GaugeFunc
}

// newMetrics builds the metrics; score is asked at each scrape.
func newMetrics(score func() float64) *metrics {
	return &metrics{
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_gossip_refused_total",
			Help: "Node announcements rejected because they come from another cluster or cannot be decoded.",
		}),
		undecodable: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "chronik_gossip_undecodable_total",
			Help: "Node announcements that cannot be decoded.",
		}),
		health: prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "chronik_gossip_health_score",
			Help: "Gossip health score of this node: 0 is healthy, higher values mean that it falls behind on probes.",
		}, score),
	}
}

func (m *metrics) register(reg prometheus.Registerer) error {
	if reg == nil {
		return nil
	}
	for _, c := range []prometheus.Collector{m.refused, m.undecodable, m.health} {
		if err := reg.Register(c); err != nil {
			return err
		}
	}
	return nil
}
