package handlers

import (
	"context"
	goruntime "runtime"

	"chronik/actors/runtime"
)

// wideFrom is the number of partitions from which a request takes its turn, and a fetch
// gives back what it does not need while it waits.
const wideFrom = 256

// newTurns returns the turns of requests for many partitions, each of which takes some
// milliseconds and megabytes. No more of them are worked on at a time than there are
// processors: a short request would else wait until all have had their share of those, and
// the memory of all would be taken at once.
func newTurns() *runtime.Credits {
	return runtime.NewCredits("turns", int64(goruntime.GOMAXPROCS(0)))
}

// turn is one that somebody may have. It belongs to one goroutine.
type turn struct{ of *runtime.Credits }

// take waits for a turn, if there is none. It fails when ctx ends.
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
