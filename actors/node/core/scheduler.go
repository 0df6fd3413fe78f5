package core

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
)

// Scheduler runs background jobs and waits through [runtime.Work], so that a simulation controls both.
type Scheduler struct {
	Work runtime.Work
	// Living is canceled when the node begins to stop.
	Living context.Context //nolint:containedctx // cancels the background jobs
	cancel context.CancelFunc
	jobs   sync.WaitGroup
}

// Go runs a job that must return once Living is canceled.
func (s *Scheduler) Go(name string, job func()) {
	s.jobs.Add(1)
	s.Work.Go(name, func() {
		defer s.jobs.Done()
		job()
	})
}

// AwaitJobs waits for the jobs started by Go.
func (s *Scheduler) AwaitJobs() { s.jobs.Wait() }

// Jobs returns a function that runs background jobs under the given name.
func (s *Scheduler) Jobs(name string) func(job func()) {
	return func(job func()) { s.Work.Go(name, job) }
}

// Each calls do concurrently for 0 to count-1 and waits for all calls.
func (s *Scheduler) Each(name string, count int, do func(i int)) {
	var left atomic.Int64
	left.Store(int64(count))
	done := make(chan struct{})
	for i := range count {
		s.Work.Go(name, func() {
			do(i)
			if left.Add(-1) == 0 {
				close(done)
			}
		})
	}
	if count > 0 {
		_ = s.Work.Await(context.Background(), done) // the context is never canceled
	}
}

// Pause sleeps for d, or returns ctx's error if ctx is done first.
func (s *Scheduler) Pause(ctx context.Context, d time.Duration) error {
	until, cancel := s.Work.Within(ctx, d)
	defer cancel()
	_ = s.Work.Await(until, nil) // returns at the timeout
	return ctx.Err()
}

// Wait waits up to d for signal and reports whether it came.
func (s *Scheduler) Wait(ctx context.Context, signal <-chan struct{}, d time.Duration) bool {
	until, cancel := s.Work.Within(ctx, d)
	defer cancel()
	return s.Work.Await(until, signal) == nil
}

// Since returns the time elapsed since a value of [runtime.Work.Now].
func (s *Scheduler) Since(then time.Time) time.Duration { return s.Work.Now().Sub(then) }
