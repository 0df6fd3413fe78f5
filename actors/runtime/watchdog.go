package runtime

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// WatchdogOptions define when an actor counts as stuck. The watchdog is passive: it reads the start
// time of each worker's turn and the age of each mailbox's oldest message.
type WatchdogOptions struct {
	// Interval is the time between two scans. Default 250 ms; negative: no watchdog.
	Interval time.Duration
	// StuckAfter is how long one turn may last, or a message may wait, before
	// the actor counts as stuck. Default 3 s.
	StuckAfter time.Duration
	// OnStuck is called once when an actor gets stuck. It must not block.
	OnStuck func(Stuck)
	// OnRecovered is called when a stuck actor has recovered or stopped. It must not block.
	OnRecovered func(ref *Ref)
}

func (o *WatchdogOptions) ensureDefaults() {
	o.Interval = cmp.Or(o.Interval, 250*time.Millisecond)
	if o.StuckAfter <= 0 {
		o.StuckAfter = 3 * time.Second
	}
}

// Stuck describes an actor that makes no progress.
type Stuck struct {
	Ref *Ref
	// Busy is the duration of its current turn so far, or 0 outside a turn.
	Busy time.Duration
	// Waited is the age of its oldest queued message, or 0 if there is none.
	Waited time.Duration
	// Depth is the number of queued messages.
	Depth int
	// Stack is its worker's stack, if it is in a turn. Stack dumps are rate-limited, so it may be
	// nil.
	Stack []byte

	goroutine string // of its worker, if it is in a turn
}

// watchdog scans the actors of a system. Actors do not wait on locks, so a stuck actor indicates a
// blocked Receive, a lost wake-up or a slow restart.
type watchdog struct {
	sys   *System
	opts  WatchdogOptions
	mu    sync.Mutex
	timer ClockTimer
	stuck map[*Ref]bool
	// stacks is guarded by mu.
	stacks stacks
}

func newWatchdog(s *System) *watchdog {
	return &watchdog{sys: s, opts: s.opts.Watchdog, stuck: make(map[*Ref]bool)}
}

func (w *watchdog) start() {
	if w.opts.Interval < 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = w.sys.clock.AfterFunc(w.opts.Interval, w.tick)
}

func (w *watchdog) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

func (w *watchdog) tick() {
	w.scan()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		w.timer.Reset(w.opts.Interval)
	}
}

// scan looks at every actor once and reports changes.
func (w *watchdog) scan() { w.report(w.look(w.opts.StuckAfter)) }

// look returns the actors whose current turn or oldest message is at least that old.
func (w *watchdog) look(least time.Duration) map[*Ref]Stuck {
	now, limit := w.sys.disp.stamp(), int64(least)
	found := make(map[*Ref]Stuck)
	turns := w.sys.disp.turns()
	for _, t := range turns {
		if now-t.since >= limit {
			found[t.ref] = Stuck{Ref: t.ref}
		}
	}
	w.sys.mu.RLock()
	for _, r := range w.sys.refs {
		if since := r.box.oldest.Load(); since != 0 && now-since >= limit {
			found[r] = Stuck{Ref: r, Waited: time.Duration(now - since)}
		}
	}
	w.sys.mu.RUnlock()
	for _, t := range turns {
		if s, ok := found[t.ref]; ok {
			s.Busy, s.goroutine = time.Duration(now-t.since), t.goroutine
			found[t.ref] = s
		}
	}
	return found
}

func (w *watchdog) report(found map[*Ref]Stuck) {
	w.mu.Lock()
	var news []Stuck
	var over []*Ref
	for r, s := range found {
		if !w.stuck[r] {
			w.stuck[r] = true
			s.Depth = r.Depth()
			if s.goroutine != "" {
				s.Stack = w.stacks.of(s.goroutine)
			}
			news = append(news, s)
		}
	}
	for r := range w.stuck {
		if _, still := found[r]; !still {
			delete(w.stuck, r)
			over = append(over, r)
		}
	}
	w.mu.Unlock()
	for _, s := range news {
		w.sys.log.Error().Str("actor", s.Ref.name).Dur("busy", s.Busy).Dur("waited", s.Waited).Int("depth", s.Depth).
			Bytes("stack", s.Stack).Msg("actor stuck")
		if w.opts.OnStuck != nil {
			w.opts.OnStuck(s)
		}
	}
	for _, r := range over {
		w.sys.log.Info().Str("actor", r.name).Msg("actor recovered")
		if w.opts.OnRecovered != nil {
			w.opts.OnRecovered(r)
		}
	}
}

// turn is a turn that has not ended.
type turn struct {
	ref       *Ref
	since     int64
	goroutine string
}

func (s *Stuck) stack() []byte {
	if s.goroutine == "" {
		return nil
	}
	return stackOf(s.goroutine)
}

// Healthy returns an error that names the stuck actors, or nil if there are none. The node's
// readiness depends on it.
func (s *System) Healthy() error {
	s.watchdog.mu.Lock()
	defer s.watchdog.mu.Unlock()
	if len(s.watchdog.stuck) == 0 {
		return nil
	}
	var names []string
	for r := range s.watchdog.stuck {
		names = append(names, r.name)
	}
	slices.Sort(names)
	return fmt.Errorf("%d actors stuck: %q", len(names), names[:min(len(names), 8)])
}
