package bench

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"chronik/bench/producer"
	"chronik/bench/report"
)

const (
	// Histograms count microseconds up to latencyMax with three digits.
	latencyMax    = time.Hour
	latencyDigits = 3
	// recorderShards bounds the histograms of a recorder; each takes 300 KB.
	recorderShards = 4
	// samplesMin is the minimum number of samples for any percentile, and samplesForP999 the
	// minimum for p99.9.
	samplesMin     = 100
	samplesForP999 = 1000
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, latencyMax.Microseconds(), latencyDigits)
}

// recorder collects the outcomes of one phase. Times are durations since the run began. Only events
// in [from, to) are measured; the others appear only in the ticks.
type recorder struct {
	from   time.Duration
	end    atomic.Int64  // the end of the window; see to
	early  chan struct{} // notifies the meter of a cut
	shards [recorderShards]recorderShard
}

type recorderShard struct {
	mu             sync.Mutex
	latency, tick  *hdrhistogram.Histogram
	lag            *hdrhistogram.Histogram
	records, bytes int64 // measured
	tickRecords    int64
	tickBytes      int64
}

// forever is the end of a phase that lasts until its work is done and then calls cut.
const forever = time.Duration(math.MaxInt64)

func newRecorder(from, to time.Duration) *recorder {
	r := &recorder{from: from, early: make(chan struct{}, 1)}
	r.end.Store(int64(to))
	for i := range r.shards {
		s := &r.shards[i]
		s.latency, s.tick, s.lag = newHistogram(), newHistogram(), newHistogram()
	}
	return r
}

// to returns the end of the measured window.
func (r *recorder) to() time.Duration { return time.Duration(r.end.Load()) }

// cut moves the end of the measured window to an earlier time.
func (r *recorder) cut(to time.Duration) {
	for old := r.end.Load(); int64(to) < old; old = r.end.Load() {
		if !r.end.CompareAndSwap(old, int64(to)) {
			continue
		}
		select {
		case r.early <- struct{}{}:
		default: // a notification is already pending
		}
	}
}

func microseconds(d time.Duration) int64 {
	return min(max(d.Microseconds(), 1), latencyMax.Microseconds())
}

// record notes records of a client that were done at the same time.
func (r *recorder) record(client int, o producer.Outcome, done time.Duration) {
	s := &r.shards[client%recorderShards]
	s.mu.Lock()
	r.count(s, done, o.Records, o.Bytes)
	for _, d := range o.Due {
		r.sample(s, d.At, done, d.Records)
	}
	s.mu.Unlock()
}

// batch notes records that have no latency of their own.
func (r *recorder) batch(client int, f fetch) {
	s := &r.shards[client%recorderShards]
	s.mu.Lock()
	r.count(s, f.arrived, f.records, f.bytes)
	s.mu.Unlock()
}

// fetched records the records and the latency of a fetch response.
func (r *recorder) fetched(client int, f fetch) {
	r.batch(client, f)
	r.took(client, f.sent, f.arrived)
}

// took notes a latency that belongs to no single record.
func (r *recorder) took(client int, due, done time.Duration) {
	s := &r.shards[client%recorderShards]
	s.mu.Lock()
	r.sample(s, due, done, 1)
	s.mu.Unlock()
}

// late notes how long after its due time a record was sent.
func (r *recorder) late(client int, due, sent time.Duration) {
	if due < r.from || due >= r.to() {
		return
	}
	s := &r.shards[client%recorderShards]
	s.mu.Lock()
	s.lag.RecordValue(microseconds(sent - due)) //nolint:errcheck // it is within the bounds
	s.mu.Unlock()
}

func (r *recorder) count(s *recorderShard, done time.Duration, records, bytes int) {
	s.tickRecords += int64(records)
	s.tickBytes += int64(bytes)
	if done >= r.from && done < r.to() {
		s.records += int64(records)
		s.bytes += int64(bytes)
	}
}

func (r *recorder) sample(s *recorderShard, due, done time.Duration, records int) {
	v := microseconds(done - due)
	s.tick.RecordValues(v, int64(records)) //nolint:errcheck // it is within the bounds
	if due >= r.from && due < r.to() {
		s.latency.RecordValues(v, int64(records)) //nolint:errcheck // it is within the bounds
	}
}

// takeTick returns what happened since the last call.
func (r *recorder) takeTick() (h *hdrhistogram.Histogram, records, bytes int64) {
	h = newHistogram()
	for i := range r.shards {
		s := &r.shards[i]
		s.mu.Lock()
		h.Merge(s.tick)
		s.tick.Reset()
		records += s.tickRecords
		bytes += s.tickBytes
		s.tickRecords, s.tickBytes = 0, 0
		s.mu.Unlock()
	}
	return h, records, bytes
}

// totals is what a recorder has measured.
type totals struct {
	latency, lag   *hdrhistogram.Histogram
	records, bytes int64
}

func (r *recorder) totals() totals {
	t := totals{latency: newHistogram(), lag: newHistogram()}
	for i := range r.shards {
		s := &r.shards[i]
		s.mu.Lock()
		t.latency.Merge(s.latency)
		t.lag.Merge(s.lag)
		t.records += s.records
		t.bytes += s.bytes
		s.mu.Unlock()
	}
	return t
}

// window returns the length of what was measured. The phase must be over.
func (r *recorder) window() time.Duration { return r.to() - r.from }

// quantile returns milliseconds.
func quantile(h *hdrhistogram.Histogram, percent float64) float64 {
	return float64(h.ValueAtQuantile(percent)) / 1000
}

func latencyOf(h *hdrhistogram.Histogram) report.Latency {
	l := report.Latency{
		P50: quantile(h, 50), P90: quantile(h, 90), P99: quantile(h, 99), Max: float64(h.Max()) / 1000, Mean: h.Mean() / 1000, Samples: h.TotalCount(),
	}
	if l.Samples >= samplesForP999 {
		v := quantile(h, 99.9)
		l.P999 = &v
	}
	return l
}

// percentilesOf returns a curve that is dense in the tail. It ends with the last percentile that
// has at least ten samples above it, and the maximum.
func percentilesOf(h *hdrhistogram.Histogram) []report.Percentile {
	points := []report.Percentile{{Percent: 0, Ms: float64(h.Min()) / 1000}}
	for _, p := range []float64{5, 10, 20, 30, 40, 50, 60, 70, 75, 80, 85, 90, 92.5, 95, 97.5, 98, 99, 99.5, 99.8, 99.9, 99.95, 99.98, 99.99, 99.995, 99.999, 99.9999} {
		if float64(h.TotalCount())*(100-p)/100 < 10 {
			break
		}
		points = append(points, report.Percentile{Percent: p, Ms: quantile(h, p)})
	}
	return append(points, report.Percentile{Percent: 100, Ms: float64(h.Max()) / 1000})
}
