// Package report defines the JSON types of benchmark results and formats them as a table or as an
// HTML page with plots.
package report

import (
	"time"

	"chronik/internal/machine"
)

// Report is what one call of the tool prints. Exactly one of Result and
// Results is set.
type Report struct {
	// Tool is the program and its version.
	Tool string `json:"tool"`
	// Label names the run in comparisons; it is chosen by the user.
	Label    string       `json:"label,omitempty"`
	Started  time.Time    `json:"started"`
	Machine  machine.Info `json:"machine"`
	Server   Server       `json:"server"`
	Settings Settings     `json:"settings"`
	// Result is the outcome of a single workload.
	Result *Result `json:"result,omitempty"`
	// Results are those of a sweep or a suite, in the order of the runs.
	Results []Result `json:"results,omitempty"`
	// Notes are caveats about the results.
	Notes []string `json:"notes,omitempty"`
}

// All returns the results of a report, whichever kind it is.
func (r *Report) All() []Result {
	if r.Result != nil {
		return []Result{*r.Result}
	}
	return r.Results
}

// Server is what was measured.
type Server struct {
	Bootstrap string `json:"bootstrap"`
	Nodes     int    `json:"nodes"`
	// Software is a name and version, if it is known.
	Software string `json:"software,omitempty"`
	// Pids are the server's processes, if they run on this machine.
	Pids []int `json:"pids,omitempty"`
	// Settings are those that differ from what the server ships with.
	Settings map[string]string `json:"settings,omitempty"`
}

// Settings are those of the load. Defaults are spelled out.
type Settings struct {
	Workload          string            `json:"workload"`
	Topic             string            `json:"topic,omitempty"`
	TopicConfig       map[string]string `json:"topic_config,omitempty"`
	Partitions        []int             `json:"partitions"`
	ReplicationFactor int               `json:"replication_factor"`
	RecordSizes       []string          `json:"record_sizes"`
	Clients           []int             `json:"clients"`
	Consumers         int               `json:"consumers,omitempty"`
	Loop              string            `json:"loop"`
	Rate              float64           `json:"rate,omitempty"`
	Concurrency       int               `json:"concurrency,omitempty"`
	Acks              string            `json:"acks"`
	Idempotent        bool              `json:"idempotent"`
	Compression       string            `json:"compression"`
	Keys              string            `json:"keys"`
	Payload           string            `json:"payload"`
	LingerMs          float64           `json:"linger_ms"`
	BatchBytes        int               `json:"batch_bytes"`
	WarmUpSeconds     float64           `json:"warm_up_seconds"`
	DurationSeconds   float64           `json:"duration_seconds,omitempty"`
	Records           int64             `json:"records,omitempty"`
	Preload           int64             `json:"preload_records,omitempty"`
	Seed              uint64            `json:"seed"`
}

// Result is the outcome of one workload at one point of a sweep.
type Result struct {
	Workload   string `json:"workload"`
	Partitions int    `json:"partitions"`
	RecordSize string `json:"record_size"`
	Clients    int    `json:"clients"`
	// Concurrency is the maximum number of records in flight.
	Concurrency int `json:"concurrency"`
	// Seconds is the measured time, without warm-up and drain.
	Seconds float64 `json:"seconds"`
	// Records and Bytes were acknowledged, or read by a workload that only
	// reads, within those seconds. Bytes are those of keys and values.
	Records          int64   `json:"records"`
	Bytes            int64   `json:"bytes"`
	RecordsPerSecond float64 `json:"records_per_second"`
	MBPerSecond      float64 `json:"mb_per_second"`
	// LatencyOf describes what Latency measures.
	LatencyOf string  `json:"latency_of"`
	Latency   Latency `json:"latency_ms"`
	// Percentiles is the same distribution in more points.
	Percentiles []Percentile `json:"percentiles"`
	// Acknowledged is the latency from a record's scheduled send time to its acknowledgement, for
	// workloads in which Latency measures something else.
	Acknowledged *Latency `json:"acknowledged_ms,omitempty"`
	// LagP99Ms is how late records were sent relative to an open loop's schedule. It includes
	// waiting for the broker and the tool's own delays.
	LagP99Ms *float64 `json:"schedule_lag_p99_ms,omitempty"`
	Series   []Tick   `json:"series"`
	// Server and Client are the processes' resource usage during the measurement.
	Server *Usage `json:"server_usage,omitempty"`
	Client *Usage `json:"client_usage,omitempty"`
	// Reads is the reading side of a workload that writes and reads.
	Reads    *Reads    `json:"reads,omitempty"`
	CatchUp  *CatchUp  `json:"catch_up,omitempty"`
	Failover *Failover `json:"failover,omitempty"`
	// Transactions is set if the records were written in transactions.
	Transactions *Transactions `json:"transactions,omitempty"`
	// Groups is set if the load consisted of idle consumer groups.
	Groups   *Groups  `json:"groups,omitempty"`
	Verified Verified `json:"verified"`
}

// Latency are percentiles in milliseconds. P999 is null when there were fewer
// than 1,000 samples.
type Latency struct {
	P50     float64  `json:"p50"`
	P90     float64  `json:"p90"`
	P99     float64  `json:"p99"`
	P999    *float64 `json:"p999"`
	Max     float64  `json:"max"`
	Mean    float64  `json:"mean"`
	Samples int64    `json:"samples"`
}

// Percentile is a point of a distribution: that share of the samples, in
// percent, took at most that long.
type Percentile struct {
	Percent float64 `json:"percent"`
	Ms      float64 `json:"ms"`
}

// Tick is about one second of a run.
type Tick struct {
	// Second is the end of the interval, counted from the start of the
	// warm-up.
	Second           float64 `json:"second"`
	Measured         bool    `json:"measured"`
	RecordsPerSecond float64 `json:"records_per_second"`
	MBPerSecond      float64 `json:"mb_per_second"`
	P50              float64 `json:"p50_ms"`
	P99              float64 `json:"p99_ms"`
	P999             float64 `json:"p999_ms"`
	ServerCores      float64 `json:"server_cores,omitempty"`
	ServerRSSMB      float64 `json:"server_rss_mb,omitempty"`
}

// Usage is the CPU and memory usage of processes.
type Usage struct {
	CPUSeconds float64 `json:"cpu_seconds"`
	// CPUPerMillion is CPU seconds per million records. In a catch-up run, consumed records count
	// too.
	CPUPerMillion float64 `json:"cpu_seconds_per_million_records"`
	Cores         float64 `json:"cores"`
	RSSMaxMB      float64 `json:"rss_max_mb"`
}

// Reads is what consumers saw while producers wrote; in a catch-up until they
// had caught up.
type Reads struct {
	Consumers        int          `json:"consumers"`
	Records          int64        `json:"records"`
	RecordsPerSecond float64      `json:"records_per_second"`
	MBPerSecond      float64      `json:"mb_per_second"`
	LatencyOf        string       `json:"latency_of"`
	Latency          *Latency     `json:"latency_ms,omitempty"`
	Percentiles      []Percentile `json:"percentiles,omitempty"`
}

// CatchUp compares producers without and with a reader that is behind.
type CatchUp struct {
	Before Latency `json:"produce_latency_ms_before"`
	During Latency `json:"produce_latency_ms_during"`
	// P99Ratio is the p99 during catch-up divided by the p99 before it.
	P99Ratio float64 `json:"p99_ratio"`
	// Done reports whether the consumer caught up within the run.
	Done bool `json:"caught_up"`
}

// Failover is what a fault did to the producers.
type Failover struct {
	Fault string `json:"fault"`
	// Second is when it happened, counted from the start of the warm-up.
	Second float64 `json:"second"`
	// MedianMs and LongestMs are over partitions: the longest time after the
	// fault in which nothing was acknowledged. A fault that hits one node
	// interrupts only the partitions that it led.
	MedianMs  float64 `json:"interrupted_ms_median"`
	LongestMs float64 `json:"interrupted_ms_longest"`
	// Interrupted is the number of partitions that waited longer than 100 ms.
	Interrupted int `json:"partitions_interrupted"`
}

// Transactions is what producers committed.
type Transactions struct {
	Committed int64   `json:"committed"`
	PerSecond float64 `json:"per_second"`
	// Plain is the records per second of the same load without transactions, measured alternately
	// with it.
	Plain float64 `json:"records_per_second_without,omitempty"`
	// Syncs is the disk's rate of sequential one-block fsyncs per second.
	Syncs float64 `json:"disk_syncs_per_second,omitempty"`
}

// Groups is what idle consumer groups caused during the measurement.
type Groups struct {
	Groups     int   `json:"groups"`
	Heartbeats int64 `json:"heartbeats"`
	// WrittenBytes is what the server's processes wrote to storage.
	WrittenBytes int64 `json:"written_bytes"`
	// Fsyncs counts those of the write-ahead log and of partitions. It is null if the server does
	// not report them.
	Fsyncs *int64 `json:"fsyncs"`
}

// Verified is what was read back and compared: number, order, offset and
// content of all records of the run.
type Verified struct {
	Records    int64 `json:"records"`
	Partitions int   `json:"partitions"`
}
