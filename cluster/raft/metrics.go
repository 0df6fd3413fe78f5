package raft

import "github.com/prometheus/client_golang/prometheus"

// metrics count changes of leaders and snapshots on their way.
type metrics struct {
	sentBytes, receivedBytes  prometheus.Counter
	sent, sendFailed          prometheus.Counter
	received, receiveFailed   prometheus.Counter
	compactions, compactsHeld prometheus.Counter
	leaders                   prometheus.Counter
}

// newMetrics registers the metrics; with nil they only count.
func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string, labels prometheus.Labels) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "raft", Name: name, Help: help, ConstLabels: labels,
		})
		if r != nil {
			r.MustRegister(c)
		}
		return c
	}
	result := func(r string) prometheus.Labels { return prometheus.Labels{"result": r} }
	return &metrics{
		leaders: counter("leaders_found_total",
			"Times that a local replica learned its shard's leader, after an election or after losing contact with the leader.", nil),
		sentBytes:     counter("snapshot_sent_bytes_total", "Snapshot bytes queued for sending to other nodes.", nil),
		receivedBytes: counter("snapshot_received_bytes_total", "Received snapshot bytes written to disk.", nil),
		sent:          counter("snapshots_sent_total", "Snapshots sent to other nodes.", result("ok")),
		sendFailed:    counter("snapshots_sent_total", "Snapshots sent to other nodes.", result("failed")),
		received:      counter("snapshots_received_total", "Snapshots received from other nodes.", result("ok")),
		receiveFailed: counter("snapshots_received_total", "Snapshots received from other nodes.", result("failed")),
		compactions:   counter("log_compactions_total", "Times that a shard's Raft log was compacted up to its checkpoint.", nil),
		compactsHeld:  counter("log_compactions_held_total", "Times that compaction of a shard's Raft log was deferred for lagging replicas.", nil),
	}
}
