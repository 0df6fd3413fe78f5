package retention

import (
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/topicconfig"
)

// Reconfigured tells an [Actor] or a [Cleaner] that the dynamic broker settings may have changed.
type Reconfigured struct{}

// schedule times the passes of an actor. The interval can change while the actor waits.
type schedule struct {
	timer    *runtime.Timer
	interval func() time.Duration
	waiting  time.Duration // the interval when the timer was set; 0 during a pass
}

// wait schedules the next pass after the interval, or after limit if that is shorter.
func (s *schedule) wait(limit time.Duration) {
	s.waiting = s.interval()
	s.timer.Reset(min(s.waiting, limit))
}

// begin records that a pass runs. No timer is set until it ends, so that passes never overlap.
func (s *schedule) begin() { s.waiting = 0 }

// reconfigured restarts the wait if the interval has changed.
func (s *schedule) reconfigured() {
	if s.waiting != 0 && s.waiting != s.interval() {
		s.wait(unlimited)
	}
}

func noSettings() topicconfig.Dynamic { return topicconfig.Dynamic{} }

const unlimited = time.Duration(1<<63 - 1)
