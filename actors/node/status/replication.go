package status

import (
	"github.com/prometheus/client_golang/prometheus"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// replication exports the state of the local shards. It computes the values at each scrape, so Raft
// keeps no counters for it.
type replication struct {
	x                           *Monitor
	led, leaderless, under, lag *prometheus.Desc
}

func newReplication(x *Monitor) *replication {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("chronik_raft_"+name, help, labels, nil)
	}
	return &replication{
		x:          x,
		led:        desc("led_shards", "Shards that this node leads."),
		leaderless: desc("leaderless_shards", "Shards whose replica on this node knows no leader. They cannot be written through this node."),
		under:      desc("under_replicated_shards", "Shards led by this node with fewer in-sync voters than their replication factor."),
		lag:        desc("follower_lag_entries", "Largest lag of a peer's replicas, in Raft entries, over the shards that this node leads.", "peer"),
	}
}

// Describe implements prometheus.Collector.
func (r *replication) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{r.led, r.leaderless, r.under, r.lag} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (r *replication) Collect(ch chan<- prometheus.Metric) {
	image := r.x.Image.Load()
	if image == nil {
		return // the node is starting
	}
	var led, leaderless, under int
	lags := make(map[int32]uint64)
	for _, s := range image.Shards() {
		own, here := s.Replica(r.x.ID())
		if !here {
			continue
		}
		if r.x.Raft.Leader(s.ID, own.ReplicaID).LeaderID == 0 {
			leaderless++
		}
		p, leads := r.x.Progress(s.ID)
		if !leads {
			continue
		}
		led++
		level := 0
		for _, f := range p.Replicas {
			if member, ok := s.Replica(f.NodeID); ok && member.Role == metafsm.Voter && f.InSync {
				level++
			}
			if f.ID != p.Leader && f.Match > 0 { // the lag of a follower that is silent in this term is unknown
				lags[f.NodeID] = max(lags[f.NodeID], p.Last-min(p.Last, f.Match))
			}
		}
		if level < placement.WantedVoters(image, s, r.x.Placement()) {
			under++
		}
	}
	for d, n := range map[*prometheus.Desc]int{r.led: led, r.leaderless: leaderless, r.under: under} {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n))
	}
	for node, n := range lags {
		if broker := image.Broker(node); broker != nil {
			ch <- prometheus.MustNewConstMetric(r.lag, prometheus.GaugeValue, float64(n), broker.Name)
		}
	}
}
