package handlers

import (
	"context"
	goruntime "runtime"

	"chronik/actors/runtime"
)

// wideFrom is the number of partitions from which a request is wide: it needs a turn, and a fetch
// releases its buffers while it waits.
const wideFrom = 256

// newTurns returns the semaphore for wide requests, each of which takes milliseconds and megabytes.
// It admits one per CPU. Otherwise a short request would wait for the time slices of all of them,
// and all would hold their memory at the same time.
func newTurns() *runtime.Credits {
	return runtime.NewCredits("turns", int64(goruntime.GOMAXPROCS(0)))
}

// turn is one permit of that semaphore, or none. It belongs to one goroutine.
type turn struct{ of *runtime.Credits }

// take waits for a permit unless t has one. It fails when ctx is done.
func (t *turn) take(ctx context.Context, turns *runtime.Credits) error {
	if t.of != nil {
		return nil
	}
	if err := turns.Acquire(ctx, 1); err != nil {
		return err
	}
	t.of = turns
	return nil
}

func (t *turn) end() {
	if t.of != nil {
		t.of.Release(1)
		t.of = nil
	}
}
