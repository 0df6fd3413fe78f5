package runtime

import (
	"context"
	"time"
)

// Work is what runs beside actors and may wait. In a process these are goroutines; in a
// simulation one job runs at a time, from one wait to the next.
type Work interface {
	// Go runs a job. The name is for people.
	Go(name string, job func())
	// Await waits until done is closed, or until ctx ends, whose error it returns then.
	Await(ctx context.Context, done <-chan struct{}) error
	// Within returns a context that ends after some time, too.
	Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Left returns how long ctx lasts, false if it has no end.
	Left(ctx context.Context) (time.Duration, bool)
	// Now returns a moment to measure by: nobody sets this clock.
	Now() time.Time
}

// Sleep waits on the machine's clock, or until ctx ends, whose error it returns then. It is for what
// no simulation runs.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Goroutines is the [Work] of a process.
type Goroutines struct{}

// Go implements [Work].
func (Goroutines) Go(_ string, job func()) { go job() }

// Await implements [Work].
func (Goroutines) Await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Within implements [Work].
func (Goroutines) Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Left implements [Work].
func (Goroutines) Left(ctx context.Context) (time.Duration, bool) {
	end, ok := ctx.Deadline()
	return time.Until(end), ok
}

// Now implements [Work].
func (Goroutines) Now() time.Time { return time.Now() }
