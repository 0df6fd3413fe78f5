package runtime

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"
)

// stopGrace is how long actors may take to stop, once the time to drain is over.
const stopGrace = time.Second

// Drain poisons the actors whose names match the pattern (see path.Match) and
// waits until they have stopped. When ctx ends first, the rest is stopped
// without draining, and the error names how many there were. It is one step of
// an ordered shutdown, and must not be called from an actor.
func (s *System) Drain(ctx context.Context, pattern string) error {
	if _, err := path.Match(pattern, ""); err != nil {
		return fmt.Errorf("drain %q: %w", pattern, err)
	}
	refs := slices.DeleteFunc(s.Refs(), func(r *Ref) bool {
		ok, _ := path.Match(pattern, r.name)
		return !ok
	})
	return s.drain(ctx, pattern, refs)
}

func (s *System) drain(ctx context.Context, step string, refs []*Ref) error {
	begin := s.clock.Now()
	for _, r := range refs {
		r.box.releaseAll() // a chaos stall does not outlive the node
		r.Poison()
	}
	late := 0
	for _, r := range refs {
		if s.disp.await(ctx, r.Done()) {
			continue
		}
		late++
		r.Stop()
	}
	e := s.log.Debug().Str("step", step).Int("actors", len(refs)).Int("late", late).Dur("took", s.clock.Now().Sub(begin))
	e.Msg("actors drained")
	if late == 0 {
		return nil
	}
	return fmt.Errorf("drain %s: %d of %d actors did not finish: %w", step, late, len(refs), context.Cause(ctx))
}

// Shutdown stops the system. It rejects further spawns, clears armed faults, and drains the metrics
// classes in reverse order of their first spawn, so that later actors can still use earlier ones.
// When ctx ends, the remaining actors are stopped without draining. An actor that still does not
// stop is logged, and its messages fail. Shutdown must not be called from an actor.
func (s *System) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	again := s.closed
	s.closed = true
	order := slices.Clone(s.order)
	s.mu.Unlock()
	if again {
		return ErrShutdown
	}
	s.watchdog.stop()
	s.faults.ClearAll()
	var errs []error
	for _, c := range slices.Backward(order) {
		refs := slices.DeleteFunc(s.Refs(), func(r *Ref) bool { return r.class != c })
		if len(refs) > 0 {
			errs = append(errs, s.drain(ctx, c.name, refs))
		}
	}
	s.abandonRest()
	s.disp.shut()
	if s.opts.Registerer != nil {
		s.opts.Registerer.Unregister(s.metrics)
	}
	return errors.Join(errs...)
}

// abandonRest waits up to stopGrace for the remaining actors to stop, and fails the messages of
// those that are blocked in a turn.
func (s *System) abandonRest() {
	ctx, cancel := context.WithTimeout(context.Background(), stopGrace)
	defer cancel()
	for _, r := range s.Refs() {
		if s.disp.await(ctx, r.Done()) {
			continue
		}
		s.log.Error().Str("actor", r.name).Int("depth", r.Depth()).Msg("actor did not stop in time")
		r.box.failQueued(ErrStopped)
	}
}
