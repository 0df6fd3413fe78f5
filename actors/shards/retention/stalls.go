package retention

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/wal/partlog"
)

// How long compaction must make no progress before a partition counts as stuck.
const (
	stuckAfterErrors = time.Minute
	// stuckAfterObstacle is the default of transaction.max.timeout.ms.
	stuckAfterObstacle = 15 * time.Minute
)

// moveHold is how long a moving partition keeps its expired tombstones after the move last read
// from this replica. A throttled move pauses between reads; one that has stalled must not hold up
// deletion indefinitely.
const moveHold = time.Hour

// Stall is a partition whose compaction is due and makes no progress.
type Stall struct {
	Topic     string
	Partition int32
	Since     time.Time
	// Offset is where compaction stops, or -1 if it fails with an error.
	Offset int64
	Reason error
}

// Stalls publishes the stuck partitions of a node. The zero value has none. Goroutine-safe.
type Stalls struct{ list atomic.Pointer[[]Stall] }

// List returns the partitions that were stuck in the cleaner's last pass.
func (s *Stalls) List() []Stall {
	if list := s.list.Load(); list != nil {
		return *list
	}
	return nil
}

// Register registers the gauge of stuck partitions.
func (s *Stalls) Register(reg prometheus.Registerer) {
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "chronik", Subsystem: "compaction", Name: "stuck_partitions",
		Help: "Partitions on this node whose compaction is due and makes no progress.",
	}, func() float64 { return float64(len(s.List())) }))
}

// tracking is what the cleaner remembers of a compacted partition between passes.
type tracking struct {
	stall    Stall // Reason is nil while compaction proceeds
	copiedMs int64 // when its move began or last read from this replica; 0 if it is not moving
}

// holdsTombstones reports whether a copy of the log is in progress, which would have to start over
// if a tombstone were removed (R24). copied says that it has read since the last pass.
func (t *tracking) holdsTombstones(nowMs int64, moving, copied bool) bool {
	switch {
	case !moving:
		t.copiedMs = 0
		return copied
	case copied || t.copiedMs == 0:
		t.copiedMs = nowMs
	}
	return nowMs-t.copiedMs < moveHold.Milliseconds()
}

// note records the outcome of a cleaning and reports whether the partition is stuck.
func (t *tracking) note(now time.Time, done partlog.Cleaned, err error) bool {
	at, after := done.Obstacle, stuckAfterObstacle
	if err != nil {
		at, after = partlog.Obstacle{Offset: -1, Reason: err}, stuckAfterErrors
	}
	if t.stall.Reason == nil || t.stall.Offset != at.Offset {
		t.stall.Since = now
	}
	t.stall.Offset, t.stall.Reason = at.Offset, at.Reason
	return at.Reason != nil && now.Sub(t.stall.Since) >= after
}
