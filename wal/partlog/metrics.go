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
		keptBytes:     counter("kept_bytes_total", "Bytes of record batches that stay in files of the write-ahead log and were not written again."),
		keepErrors:    counter("keep_errors_total", "Runs of batches whose log files could not be kept, and that were written to segments instead."),
		coldBytes:     counter("cold_read_bytes_total", "Bytes of record batches served from files instead of memory."),
		evictions:     counter("evicted_chunks_total", "Tail chunks written by an append because the node was over its memory budget."),
		evictErrors:   counter("evict_errors_total", "Writes over budget that the disk refused; the data stayed in memory."),
		removeErrors:  counter("remove_errors_total", "Files that could not be removed and are left to the next open."),
		unreadSpills:  counter("unreadable_spill_files_total", "Spill files whose directory could not be read when their shard was opened."),
		indexRebuilds: counter("index_rebuilds_total", "Segment indexes that were unreadable or did not match their log and were rebuilt from it."),
		damage:        counter("damage_found_total", "Partitions in which damage was found."),
		opens:         counter("file_opens_total", "Segment and spill files opened."),
		cleanRead:     counter("compaction_read_bytes_total", "Bytes of segments that compaction has read."),
		cleanRemoved:  counter("compaction_removed_bytes_total", "Bytes of segments that compaction has removed."),
		syncs:         counter("file_syncs_total", "Segment and spill files synced before their flush ended."),
	}
}
