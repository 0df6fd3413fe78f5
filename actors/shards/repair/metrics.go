package repair

import "github.com/prometheus/client_golang/prometheus"

// Metrics counts what is verified and rebuilt.
type Metrics struct {
	repaired, failures prometheus.Counter

	scrubbed, scrubBytes, scrubDamage, scrubIndexes, scrubErrors prometheus.Counter
	lastPass                                                     prometheus.Gauge
}

// NewMetrics returns metrics registered with r; nil registers nothing.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{}
	for _, c := range []struct {
		to         *prometheus.Counter
		name, help string
	}{
		{&m.repaired, "repair_partitions_total", "Corrupt partitions that were repaired from other replicas."},
		{&m.failures, "repair_failures_total", "Failed attempts to repair a corrupt partition."},
		{&m.scrubbed, "scrub_partitions_total", "Partitions whose files the background scrubber has verified."},
		{&m.scrubBytes, "scrub_read_bytes_total", "Bytes that the background scrubber has read to verify partition files."},
		{&m.scrubDamage, "scrub_damaged_partitions_total", "Partitions in which the background scrubber found corruption."},
		{&m.scrubIndexes, "scrub_indexes_total", "Segment indexes that the background scrubber rebuilt because they did not match their log."},
		{&m.scrubErrors, "scrub_errors_total", "Partitions that the background scrubber could not verify because of an error."},
	} {
		*c.to = prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "storage", Name: c.name, Help: c.help})
		if r != nil {
			r.MustRegister(*c.to)
		}
	}
	m.lastPass = prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: "chronik", Subsystem: "storage", Name: "scrub_last_pass_timestamp_seconds",
		Help: "Unix time at which the background scrubber last completed a pass over all partitions; 0 if it has not since the node started.",
	})
	if r != nil {
		r.MustRegister(m.lastPass)
	}
	return m
}
