package broker

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/cluster/metafsm"
)

// registerInfoMetrics exports what a rolling upgrade is monitored by: version, feature levels,
// readiness and the size of the cluster.
func (b *Broker) registerInfoMetrics() {
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) {
		b.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "chronik", Name: name, Help: help, ConstLabels: labels}, value))
	}
	ofImage := func(value func(*metafsm.Image) float64) func() float64 {
		return func() float64 {
			if image := b.node.Image.Load(); image != nil {
				return value(image)
			}
			return 0
		}
	}
	gauge("build_info", "Always 1; the label is the version of this node's binary.", prometheus.Labels{"version": cmp.Or(b.cfg.Version, "unknown")},
		func() float64 { return 1 })
	gauge("feature_level_supported", "Highest feature level that this node's binary supports.", nil,
		func() float64 { return float64(b.node.MaxLevel) })
	gauge("feature_level", "Finalized feature level of the cluster; 0 until this node has metadata.", nil,
		ofImage(func(i *metafsm.Image) float64 { return float64(i.Level()) }))
	gauge("cluster_nodes", "Members of the cluster, including those that are down; 0 until this node has metadata.", nil,
		ofImage(func(i *metafsm.Image) float64 { return float64(len(i.Brokers())) }))
	gauge("ready", "1 if /ready returns 200: this node serves Kafka clients and has caught up.", nil, func() float64 {
		if len(b.node.Monitor.NotReady()) > 0 {
			return 0
		}
		return 1
	})
}
