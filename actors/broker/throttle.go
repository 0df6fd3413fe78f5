package broker

import (
	"context"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
	"chronik/wal/partlog"
)

// writeBehindRate is the rate of write-behind to partition logs without memory pressure.
const writeBehindRate = 64 << 20

// cleanRate limits the combined read and write rate of compaction.
const cleanRate = 64 << 20

// Between these shares of the tails' budget, the pauses of write-behind shrink from those of
// writeBehindRate to none. Write-behind then settles at the clients' write rate. Otherwise it would
// alternate between a low rate and the disk's full rate, which delays the write-ahead log's fsync.
const (
	easyShare   = partlog.FlushShare
	urgentShare = (1 + easyShare) / 2
)

// pacer throttles write-behind, so that the write-ahead log's fsync does not queue behind it (R15).
// It stops throttling when the tails fill up, because appends would then have to flush, and at
// shutdown.
type pacer struct {
	budget         *partlog.Budget // nil for a constant rate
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

// ease returns the fraction of a pause that remains when a share of the budget is used.
func ease(used float64) float64 {
	return min(max((urgentShare-used)/(urgentShare-easyShare), 0), 1)
}
