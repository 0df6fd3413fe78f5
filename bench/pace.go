package bench

import (
	"context"
	"time"
)

// schedule is an open loop: record i is due at first + i*interval, whether or not the broker keeps
// up. Latency counts from the due time, so a stall affects every record that was due during it.
// This avoids coordinated omission.
type schedule struct {
	began    time.Time     // the run's zero
	first    time.Duration // since began
	interval float64       // nanoseconds
}

// newSchedule returns the schedule of one of several clients that share a
// rate, in records per second. Their records interleave evenly.
func newSchedule(began time.Time, first time.Duration, rate float64, client, clients int) schedule {
	each := float64(time.Second) * float64(clients) / rate
	return schedule{began: began, first: first + time.Duration(each*float64(client)/float64(clients)), interval: each}
}

func (s schedule) due(i int64) time.Duration {
	return s.first + time.Duration(float64(i)*s.interval)
}

// run calls send for each record that is due before end, at its due time or immediately if that has
// passed. It returns early if send returns false or ctx is done.
func (s schedule) run(ctx context.Context, end time.Duration, send func(due time.Duration) bool) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for i := int64(0); ctx.Err() == nil; i++ {
		due := s.due(i)
		if due >= end {
			return
		}
		if wait := due - time.Since(s.began); wait > 0 {
			timer.Reset(wait)
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
		}
		if !send(due) {
			return
		}
	}
}
