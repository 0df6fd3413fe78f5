package runtime

import (
	"context"
	"time"
)

// Work runs blocking jobs outside actors. In a real process, jobs are goroutines. In a simulation,
// one job runs at a time, until its next wait.
type Work interface {
	// Go runs a job. The name is for diagnostics.
	Go(name string, job func())
	// Await waits until done is closed, or returns ctx's error if ctx ends first.
	Await(ctx context.Context, done <-chan struct{}) error
	// Within returns a child context that times out after d.
	Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Left returns the time until ctx's deadline, or false if it has none.
	Left(ctx context.Context) (time.Duration, bool)
	// Now returns a monotonic time for measuring durations.
	Now() time.Time
}

// Sleep waits for d on the real clock, or returns ctx's error if ctx ends first. Do not use it in
// code that simulations run.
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

// Goroutines is the [Work] of a real process.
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
