package commit

import "github.com/prometheus/client_golang/prometheus"

// Metrics of all commit queues of a node.
type Metrics struct {
	committed, lost, refused, timedOut prometheus.Counter
	entryBytes, entryItems             prometheus.Histogram
}

// NewMetrics registers the metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "commit", Name: name, Help: help})
		reg.MustRegister(c)
		return c
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		h := prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "chronik", Subsystem: "commit", Name: name, Help: help, Buckets: buckets,
		})
		reg.MustRegister(h)
		return h
	}
	return &Metrics{
		committed:  counter("operations_total", "Appends and control operations that were committed through Raft and applied."),
		lost:       counter("lost_proposals_total", "Raft proposals of commit queues that were dropped or whose outcome is unknown."),
		refused:    counter("refused_proposals_total", "Times Raft rejected a commit queue's proposal. The queue retries it."),
		timedOut:   counter("timed_out_total", "Appends and control operations that timed out in a commit queue."),
		entryBytes: histogram("entry_bytes", "Size of each Raft entry that a commit queue proposes.", prometheus.ExponentialBuckets(256, 4, 8)),
		entryItems: histogram("entry_items", "Number of operations in each Raft entry that a commit queue proposes.", prometheus.ExponentialBuckets(1, 4, 7)),
	}
}
