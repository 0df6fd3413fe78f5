package wal

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics of the log. All live under chronik_wal_.
type metrics struct {
	writeSeconds prometheus.Histogram
	syncSeconds  prometheus.Histogram
	requests     prometheus.Histogram
	records      prometheus.Counter
	bytes        prometheus.Counter
	readBytes    prometheus.Counter
	released     prometheus.Counter
	corruptions  prometheus.Counter
	diskFree     prometheus.Gauge
	diskState    prometheus.Gauge
	collectors   []prometheus.Collector

	syncs     atomic.Uint64 // duplicates syncSeconds, for Stats
	syncNanos atomic.Int64
}

func newMetrics(s *LogStore) *metrics {
	seconds := prometheus.ExponentialBuckets(50e-6, 2, 18)
	m := &metrics{
		writeSeconds: histogram("write_seconds", "Duration of write-ahead log writes that are followed by a separate fsync.", seconds),
		syncSeconds:  histogram("fsync_seconds", "Duration of write-ahead log fsyncs. Includes the write when both are issued together, which applies to writes of up to 256 KiB.", seconds),
		requests:     histogram("batch_requests", "Number of write requests per write-ahead log fsync.", prometheus.LinearBuckets(1, 1, 16)),
		records:      counter("records_total", "Records written to the write-ahead log."),
		bytes:        counter("written_bytes_total", "Bytes of records written to the write-ahead log."),
		readBytes:    counter("read_bytes_total", "Bytes read from the write-ahead log for Raft entries that were not cached."),
		released:     counter("released_files_total", "Write-ahead log files released for reuse or removal."),
		corruptions:  counter("corruptions_total", "Replicas whose Raft entries were found to be corrupt."),
		diskFree:     gauge("disk_free_bytes", "Free space on the disk that holds the write-ahead log."),
		diskState:    gauge("disk_nearly_full", "1 if the disk that holds the write-ahead log is nearly full, otherwise 0."),
	}
	files := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "chronik", Subsystem: "wal", Name: "files", Help: "Write-ahead log files that contain records.",
	}, func() float64 { n, _, _ := s.files.usage(); return float64(n) })
	cache := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "chronik", Subsystem: "wal", Name: "cache_bytes", Help: "Bytes of recent Raft entries cached in memory.",
	}, func() float64 { return float64(s.budget.used()) })
	m.collectors = []prometheus.Collector{
		m.writeSeconds, m.syncSeconds, m.requests, m.records, m.bytes, m.readBytes,
		m.released, m.corruptions, m.diskFree, m.diskState, files, cache,
	}
	return m
}

// register registers everything or nothing.
func (m *metrics) register(reg prometheus.Registerer) error {
	if reg == nil {
		return nil
	}
	for i, c := range m.collectors {
		if err := reg.Register(c); err != nil {
			for _, done := range m.collectors[:i] {
				reg.Unregister(done)
			}
			return err
		}
	}
	return nil
}

func (m *metrics) unregister(reg prometheus.Registerer) {
	if reg == nil {
		return
	}
	for _, c := range m.collectors {
		reg.Unregister(c)
	}
}

func (m *metrics) observeSync(took time.Duration, records int) {
	m.syncSeconds.Observe(took.Seconds())
	m.syncs.Add(1)
	m.syncNanos.Add(int64(took))
	m.records.Add(float64(records))
}

func histogram(name, help string, buckets []float64) prometheus.Histogram {
	return prometheus.NewHistogram(prometheus.HistogramOpts{
		Namespace: "chronik", Subsystem: "wal", Name: name, Help: help, Buckets: buckets,
	})
}

func counter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "wal", Name: name, Help: help})
}

func gauge(name, help string) prometheus.Gauge {
	return prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "chronik", Subsystem: "wal", Name: name, Help: help})
}

// Stats describes the current state of the log.
type Stats struct {
	Files      int    // files that hold records
	FileBytes  int64  // their sizes together
	SpareFiles int    // prepared ahead
	OldestFile uint64 // sequence of the oldest file
	SyncedLSN  uint64 // records written and synced since the log was created
	Replicas   int    // replicas known
	CacheBytes int64  // entries kept in memory
	Disk       DiskState
	Syncs      uint64        // since the log was opened
	SyncTime   time.Duration // total duration of those syncs
	Writing    time.Duration // duration of the write or fsync in progress; 0 if there is none
}

// Stats returns current numbers; it does not touch the disk.
func (s *LogStore) Stats() Stats {
	st := Stats{
		SpareFiles: s.spares.count(),
		SyncedLSN:  s.writer.durable.Load(),
		CacheBytes: s.budget.used(),
		Disk:       s.DiskState(),
		Syncs:      s.metrics.syncs.Load(),
		SyncTime:   time.Duration(s.metrics.syncNanos.Load()),
	}
	for i := range s.writer.groups {
		if began := s.writer.groups[i].ioStart.Load(); began != 0 {
			st.Writing = max(st.Writing, time.Since(s.began)-time.Duration(began))
		}
	}
	st.Files, st.FileBytes, st.OldestFile = s.files.usage()
	s.mu.RLock()
	st.Replicas = len(s.replicas)
	s.mu.RUnlock()
	return st
}
