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

// Go runs a job that ends with [Node.Living].
func (s *Scheduler) Go(name string, job func()) {
	s.jobs.Add(1)
	s.Work.Go(name, func() {
		defer s.jobs.Done()
		job()
	})
}

// AwaitJobs returns when they have.
func (s *Scheduler) AwaitJobs() { s.jobs.Wait() }

// Jobs returns what runs jobs of a name beside the actors.
func (s *Scheduler) Jobs(name string) func(job func()) {
	return func(job func()) { s.Work.Go(name, job) }
}

// Each calls do for 0 to count-1, at the same time, and returns after all.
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
		_ = s.Work.Await(context.Background(), done) // it never ends
	}
}

// Pause waits for a time, or returns the error of ctx if that ends before.
func (s *Scheduler) Pause(ctx context.Context, d time.Duration) error {
	until, cancel := s.Work.Within(ctx, d)
	defer cancel()
	_ = s.Work.Await(until, nil) // it ends with the time
	return ctx.Err()
}

// Wait waits for a signal, but no longer than a time, and tells if it came.
func (s *Scheduler) Wait(ctx context.Context, signal <-chan struct{}, d time.Duration) bool {
	until, cancel := s.Work.Within(ctx, d)
	defer cancel()
	return s.Work.Await(until, signal) == nil
}

// Since returns how long ago a moment of [runtime.Work.Now] was.
func (s *Scheduler) Since(then time.Time) time.Duration { return s.Work.Now().Sub(then) }

// awaited is work whose jobs are those of [Node.Go].
type awaited struct {
	runtime.Work
	n *Node
}

// Go implements runtime.Work.
func (w awaited) Go(name string, job func()) { w.n.Go(name, job) }
