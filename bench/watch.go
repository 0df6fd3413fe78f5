package bench

import (
	"slices"
	"sync/atomic"
	"time"

	"chronik/bench/report"
)

// watch measures for how long each partition acknowledges nothing.
type watch struct {
	fault atomic.Int64 // when it happened, since the run began; 0: not yet
	parts []watchedPartition
}

type watchedPartition struct {
	last    atomic.Int64
	longest atomic.Int64
}

// interruptionMin is what counts as an interruption.
const interruptionMin = 100 * time.Millisecond

func newWatch(partitions int) *watch { return &watch{parts: make([]watchedPartition, partitions)} }

// acked notes an acknowledgement. Pauses that end before the fault do not count.
func (w *watch) acked(partition int32, now time.Duration) {
	p := &w.parts[partition]
	last := p.last.Swap(int64(now))
	if fault := w.fault.Load(); fault != 0 && int64(now) > fault && last != 0 {
		// A pause may have begun before the fault, with records in flight.
		pause := int64(now) - last
		for old := p.longest.Load(); pause > old && !p.longest.CompareAndSwap(old, pause); {
			old = p.longest.Load()
		}
	}
}

// strike notes that the fault happens now.
func (w *watch) strike(now time.Duration) { w.fault.Store(int64(now)) }

// failover returns what the fault did. The producers must be done.
func (w *watch) failover(fault string) *report.Failover {
	f := &report.Failover{Fault: fault, Second: time.Duration(w.fault.Load()).Seconds()}
	pauses := make([]time.Duration, len(w.parts))
	for i := range w.parts {
		pauses[i] = time.Duration(w.parts[i].longest.Load())
		if pauses[i] >= interruptionMin {
			f.Interrupted++
		}
	}
	slices.Sort(pauses)
	f.MedianMs = milliseconds(pauses[len(pauses)/2])
	f.LongestMs = milliseconds(pauses[len(pauses)-1])
	return f
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
