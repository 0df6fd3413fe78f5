package partlog

import "github.com/prometheus/client_golang/prometheus"

// Metrics counts what the stores of a node do. One value serves all stores.
type Metrics struct {
	segmentBytes  prometheus.Counter
	spillBytes    prometheus.Counter
	keptBytes     prometheus.Counter
	keepErrors    prometheus.Counter
	coldBytes     prometheus.Counter
	evictions     prometheus.Counter
	evictErrors   prometheus.Counter
	removeErrors  prometheus.Counter
	indexRebuilds prometheus.Counter
	unreadSpills  prometheus.Counter
	damage        prometheus.Counter
	opens         prometheus.Counter
	syncs         prometheus.Counter
	cleanRead     prometheus.Counter
	cleanRemoved  prometheus.Counter
}

// NewMetrics returns metrics registered with r; nil registers nothing. It
// panics, as the client library does, if r has them already.
func NewMetrics(r prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "partlog", Name: name, Help: help})
		if r != nil {
			r.MustRegister(c)
		}
		return c
	}
	return &Metrics{
		segmentBytes:  counter("segment_written_bytes_total", "Bytes of record batches written to segments."),
		spillBytes:    counter("spill_written_bytes_total", "Bytes of record batches written to spill files."),
		keptBytes:     counter("kept_bytes_total", "Bytes of record batches retained in hard-linked write-ahead log files instead of being copied to segments."),
		keepErrors:    counter("keep_errors_total", "Failures to retain batches in write-ahead log files. The batches were copied to segments instead."),
		coldBytes:     counter("cold_read_bytes_total", "Bytes of record batches served from files instead of memory."),
		evictions:     counter("evicted_chunks_total", "Chunks of recent records that an append wrote to disk because the node exceeded its tail memory budget."),
		evictErrors:   counter("evict_errors_total", "Failed writes of recent records while over the tail memory budget. The data stayed in memory."),
		removeErrors:  counter("remove_errors_total", "Files that could not be removed. Removal is retried when the shard is next opened."),
		unreadSpills:  counter("unreadable_spill_files_total", "Spill files whose directory could not be read when their shard was opened."),
		indexRebuilds: counter("index_rebuilds_total", "Segment indexes that were unreadable or did not match their log and were rebuilt from it."),
		damage:        counter("damage_found_total", "Partitions in which corruption was found."),
		opens:         counter("file_opens_total", "Segment and spill files opened."),
		cleanRead:     counter("compaction_read_bytes_total", "Segment bytes read by compaction."),
		cleanRemoved:  counter("compaction_removed_bytes_total", "Segment bytes removed by compaction."),
		syncs:         counter("file_syncs_total", "Fsyncs of segment and spill files during flushes."),
	}
}
