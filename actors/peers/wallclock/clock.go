package wallclock

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
)

const (
	// Tolerance is the largest difference at which two clocks count as agreeing. A smaller change
	// of the system clock is followed immediately.
	Tolerance = 10 * time.Second
	// askInterval is the time between queries of other nodes' clocks, while those are needed.
	askInterval = 5 * time.Second
	// loneAfter is how long a starting node waits for other nodes before it trusts its own clock.
	// They may be down or run an older version.
	loneAfter = 5 * time.Minute
	// bootFor is how long after boot a machine may take to set its clock. Many have no
	// battery-backed clock.
	bootFor = 10 * time.Minute
	// saveAfter is how far the saved state may drift before it is written again.
	saveAfter = time.Second
)

// earliest precedes every time at which this binary can run. A clock that shows an earlier time was
// never set.
var earliest = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Options configure a [Clock].
type Options struct {
	// Machine is the system clock; nil means the real one. A clock that can jump must also
	// implement [runtime.Monotonic].
	Machine runtime.Clock
	// Boot returns an ID of the current boot, empty if unknown, and the time since boot, including
	// suspend.
	Boot func() (name string, ago time.Duration)
	// TrustAfter is how long a jump must persist if no majority of nodes decides; 0 means a day.
	TrustAfter time.Duration
	// Others returns the offsets of other nodes' system clocks from now, and the cluster's size
	// including this node. It may block.
	Others func(ctx context.Context, now func() time.Time) (ahead []time.Duration, nodes int)
	// Saved is the last state passed to Save, or nil.
	Saved *State
	// Save persists the state for the next start. It may block.
	Save func(State) error
	// Go runs a job that may block; nil means a new goroutine.
	Go     func(job func())
	Logger zerolog.Logger
}

// State is persisted across restarts. Times are Unix milliseconds.
type State struct {
	Boot    string `json:"boot,omitempty"` // the boot ID
	BootMs  int64  `json:"boot_ms"`        // the time of that boot
	SavedMs int64  `json:"saved_ms"`
	// A jump of the system clock that is not accepted yet, and when it was first seen.
	AheadMs int64 `json:"ahead_ms,omitempty"`
	SinceMs int64 `json:"since_ms,omitempty"`
}

// Jump is the offset of the system clock from the wall clock, positive if it is ahead.
type Jump struct {
	By    time.Duration
	Since time.Time
}

// Clock is the node's wall clock. It implements [runtime.Clock] and [runtime.Monotonic]. All
// methods are goroutine-safe.
type Clock struct {
	opts Options
	base time.Time    // with the reading of the monotonic clock
	zero atomic.Int64 // the wall clock at base, in Unix nanoseconds
	// woken is set if the machine has rebooted since the last process ran and its clock was correct
	// before.
	woken   bool
	saidMs  int64 // the time that was saved last before the start
	settled atomic.Bool
	jump    atomic.Pointer[Jump]

	mu     sync.Mutex // guards what follows
	slept  time.Duration
	asked  time.Duration // by Elapsed; 0: not yet
	asking bool
	saving bool
	saved  State
}

// New returns a clock that continues from the saved state.
func New(opts Options) *Clock {
	if opts.Machine == nil {
		opts.Machine = runtime.RealClock()
	}
	if opts.Go == nil {
		opts.Go = func(job func()) { go job() }
	}
	opts.TrustAfter = cmp.Or(opts.TrustAfter, 24*time.Hour)
	c := &Clock{opts: opts, base: time.Now()}
	wall, elapsed := c.read()
	boot, ago := opts.Boot()
	c.slept = ago - elapsed
	now := begin(opts.Saved, wall, boot, ago)
	c.zero.Store(now.Add(-elapsed).UnixNano())
	if s := opts.Saved; s != nil {
		c.saved, c.woken, c.saidMs = *s, s.Boot != boot, s.SavedMs
		if by := wall.Sub(now); by.Abs() > Tolerance {
			c.jump.Store(&Jump{By: by, Since: now})
			switch {
			case s.AheadMs == 0 || !same(by, time.Duration(s.AheadMs)*time.Millisecond):
			case c.woken: // the same jump was already pending before the reboot
				c.woken = false
			default:
				c.jump.Store(&Jump{By: by, Since: time.UnixMilli(s.SinceMs)})
			}
		}
	}
	return c
}

// begin returns the wall clock at startup. Without a reboot since the last process, the time since
// boot gives the elapsed time. After a reboot only the system clock does, because the node may have
// been off for years. An unaccepted forward jump stays unaccepted. A backward jump is not
// compensated: if the clock was corrected in the meantime, the result would be ahead by that much.
// The result is never before the saved time.
func begin(s *State, wall time.Time, boot string, ago time.Duration) time.Time {
	if s == nil {
		return wall
	}
	last := time.UnixMilli(s.SavedMs)
	if boot != "" && boot == s.Boot {
		if now := time.UnixMilli(s.BootMs).Add(ago); !now.Before(last) {
			return now
		}
	}
	if now := wall.Add(-time.Duration(s.AheadMs) * time.Millisecond); s.AheadMs > 0 && !now.Before(last) {
		return now
	}
	if wall.Before(last) {
		return last
	}
	return wall
}

func same(a, b time.Duration) bool { return (a - b).Abs() <= Tolerance }

// read returns the machine's clock and the time that has passed since base.
func (c *Clock) read() (wall time.Time, elapsed time.Duration) {
	wall = c.opts.Machine.Now()
	if m, ok := c.opts.Machine.(runtime.Monotonic); ok {
		return wall, m.Elapsed()
	}
	return wall, wall.Sub(c.base)
}

// Now returns the wall clock time.
func (c *Clock) Now() time.Time {
	wall, elapsed := c.read()
	now := c.zero.Load() + int64(elapsed)
	if by := wall.UnixNano() - now; by <= int64(Tolerance) && by >= -int64(Tolerance) {
		return wall // with its reading of the monotonic clock
	}
	return time.Unix(0, now)
}

// Latest returns the later of the wall clock and the system clock. Use it for stored timestamps: if
// one clock is behind, nothing expires early.
func (c *Clock) Latest() time.Time {
	wall, now := c.opts.Machine.Now(), c.Now()
	if wall.After(now) {
		return wall
	}
	return now
}

// Elapsed implements [runtime.Monotonic].
func (c *Clock) Elapsed() time.Duration {
	_, elapsed := c.read()
	return elapsed
}

// AfterFunc implements [runtime.Clock].
func (c *Clock) AfterFunc(d time.Duration, f func()) runtime.ClockTimer {
	return c.opts.Machine.AfterFunc(d, f)
}

// Settled reports whether the wall clock is reliable enough to expire data. It is false after a
// start until other nodes have reported their clocks. A single node waits until its machine has had
// time to set its clock.
func (c *Clock) Settled() bool { return c.settled.Load() }

// Doubtful reports whether the machine has rebooted since the last process ran and may still have
// to set its clock. Permanent records should carry no timestamp then.
func (c *Clock) Doubtful() bool { return c.woken && !c.settled.Load() }

// Jump returns the unaccepted offset of the system clock, or nil if there is none.
func (c *Clock) Jump() *Jump { return c.jump.Load() }

// Check compares the clocks. It has to be called every second or so, and does not block.
func (c *Clock) Check(ctx context.Context, nodes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall, elapsed := c.read()
	_, ago := c.opts.Boot()
	if ago-elapsed > c.slept+time.Second {
		c.zero.Add(int64(ago - elapsed - c.slept)) // the machine was suspended
		c.slept = ago - elapsed
	}
	now := c.timeAt(elapsed)
	by, before := wall.Sub(now), c.jump.Load()
	switch {
	case by.Abs() <= Tolerance:
		c.zero.Add(int64(by))
		c.jump.Store(nil)
	case before == nil || !same(by, before.By):
		c.jump.Store(&Jump{By: by, Since: now})
	}
	early := c.woken && ago < bootFor
	switch j := c.jump.Load(); {
	case j == nil || nodes > 1:
	case now.Sub(j.Since) >= c.opts.TrustAfter:
		c.follow(by, "the offset of the system clock has persisted")
	case by > 0 && now.Before(earliest) || early && wall.UnixMilli() >= c.saidMs:
		c.follow(by, "the system clock was set shortly after boot")
	}
	if nodes <= 1 && !early {
		c.settled.Store(true)
	}
	if nodes > 1 && !c.asking && (!c.settled.Load() || c.jump.Load() != nil) && (c.asked == 0 || elapsed-c.asked >= askInterval) {
		c.asking, c.asked = true, elapsed
		c.opts.Go(func() { c.ask(ctx) })
	}
	c.save(elapsed)
}

func (c *Clock) timeAt(elapsed time.Duration) time.Time {
	return time.Unix(0, c.zero.Load()+int64(elapsed))
}

// follow shifts the wall clock by an offset. The caller holds mu.
func (c *Clock) follow(by time.Duration, why string) {
	if by.Abs() > Tolerance {
		c.opts.Logger.Warn().Stringer("by", by.Round(time.Millisecond)).Str("why", why).Msg("wall clock jumped")
	}
	c.zero.Add(int64(by))
	c.jump.Store(nil)
}

// ask queries the clocks of the other nodes.
func (c *Clock) ask(ctx context.Context) {
	at := c.zero.Load()
	ahead, nodes := c.opts.Others(ctx, func() time.Time { return time.Unix(0, at+int64(c.Elapsed())) })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asking = false
	moved := time.Duration(c.zero.Load() - at)
	for i := range ahead {
		ahead[i] -= moved
	}
	c.decide(ahead, nodes)
}

// decide follows the clocks of a majority of nodes. Without a majority, a jump must persist for
// TrustAfter.
func (c *Clock) decide(others []time.Duration, nodes int) {
	wall, elapsed := c.read()
	now := c.timeAt(elapsed)
	own := wall.Sub(now)
	if by, ok := majority(append([]time.Duration{own}, others...), nodes); ok {
		c.settled.Store(true)
		if by.Abs() <= Tolerance {
			return
		}
		c.follow(by, "the clocks of a majority of nodes agree")
		if off := own - by; off.Abs() > Tolerance {
			c.jump.Store(&Jump{By: off, Since: now.Add(by)})
		}
		return
	}
	if j := c.jump.Load(); j != nil && now.Sub(j.Since) >= c.opts.TrustAfter {
		c.follow(own, "the offset has persisted and a majority of nodes report no time")
	}
	if elapsed >= loneAfter {
		c.settled.Store(true)
	}
}

// majority returns the first offset on which more than half of the nodes agree.
func majority(clocks []time.Duration, nodes int) (time.Duration, bool) {
	for _, a := range clocks {
		n := 0
		for _, b := range clocks {
			if same(a, b) {
				n++
			}
		}
		if 2*n > nodes {
			return a, true
		}
	}
	return 0, false
}

// save persists the state if it has changed. After a failure, a later Check retries.
func (c *Clock) save(elapsed time.Duration) {
	boot, ago := c.opts.Boot()
	now := c.timeAt(elapsed)
	s := State{Boot: boot, BootMs: now.Add(-ago).UnixMilli(), SavedMs: now.UnixMilli()}
	if j := c.jump.Load(); j != nil {
		s.AheadMs, s.SinceMs = j.By.Milliseconds(), j.Since.UnixMilli()
	}
	if old := &c.saved; s.Boot == old.Boot && time.Duration(s.BootMs-old.BootMs).Abs() < saveAfter/time.Millisecond &&
		time.Duration(s.AheadMs-old.AheadMs).Abs() < saveAfter/time.Millisecond && s.SinceMs == old.SinceMs {
		return
	}
	if c.saving {
		return
	}
	c.saving = true
	c.opts.Go(func() {
		err := c.opts.Save(s)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.saving = false; err == nil {
			c.saved = s
		}
	})
}
