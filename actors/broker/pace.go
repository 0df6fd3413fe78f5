package broker

import (
	"context"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
	"chronik/wal/partlog"
)

// writeBehindRate is how fast partition logs are written behind while there is
// no hurry.
const writeBehindRate = 64 << 20

// cleanRate is how fast compaction reads and writes, together.
const cleanRate = 64 << 20

// Shares of the tails' budget between which the pauses of write-behind get shorter,
// from those that writeBehindRate asks for to none. It then settles at the rate at
// which clients write, instead of changing between a slow one and all that the disk
// gives, which the write-ahead log's fsync would wait for.
const (
	easyShare   = partlog.FlushShare
	urgentShare = (1 + easyShare) / 2
)

// pacer slows write-behind, so that the write-ahead log's fsync does not wait
// behind it (R15). It does not when the tails fill up, because appends would
// have to write themselves then, or when the node stops.
type pacer struct {
	budget         *partlog.Budget // nil: however full the tails are
	bytesPerSecond int64
	hurry          atomic.Bool
}

// wait pauses after bytes were written. It returns the context's error.
func (p *pacer) wait(ctx context.Context, bytes int) error {
	return runtime.Sleep(ctx, p.pause(bytes))
}

func (p *pacer) pause(bytes int) time.Duration {
	if p.hurry.Load() {
		return 0
	}
	pause := float64(bytes) / float64(p.bytesPerSecond) * float64(time.Second)
	if p.budget != nil {
		pause *= ease(float64(p.budget.Used()) / float64(p.budget.Limit()))
	}
	return time.Duration(pause)
}

// ease returns the part of a pause that is left when a share of the budget is used.
func ease(used float64) float64 {
	return min(max((urgentShare-used)/(urgentShare-easyShare), 0), 1)
}
