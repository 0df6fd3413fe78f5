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
	// Tolerance is how far clocks may be apart and still tell the same time. A machine's
	// clock that is set by less is followed at once.
	Tolerance = 10 * time.Second
	// askInterval is the time between two questions to other nodes while they are needed.
	askInterval = 5 * time.Second
	// loneAfter is how long a node that has just started waits for what the others say
	// before it believes its own clock: they may be gone, or of an older version.
	loneAfter = 5 * time.Minute
	// bootFor is how long after its start a machine may take to set its clock. Many have
	// none that runs on while they are off.
	bootFor = 10 * time.Minute
	// saveAfter is how much the kept time may lag behind before it is written again.
	saveAfter = time.Second
)

// earliest is before any time at which this program can run: a clock that shows an earlier
// one was never set.
var earliest = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Options configure a [Clock].
type Options struct {
	// Machine is the machine's clock; nil is the real one. It may jump, and then it has to
	// be a [runtime.Monotonic], too.
	Machine runtime.Clock
	// Boot returns which start of the machine this is, and how long ago that was, the
	// time that the machine slept included. An empty name means that it is not known.
	Boot func() (name string, ago time.Duration)
	// TrustAfter is how long a jump must stand if other nodes cannot tell; 0 means a day.
	TrustAfter time.Duration
	// Others returns what the machines' clocks of other nodes show, as differences from
	// the given time, and how many nodes the cluster has with this one. It may block.
	Others func(ctx context.Context, now func() time.Time) (ahead []time.Duration, nodes int)
	// Saved is what Save was given last, nil if there is nothing.
	Saved *State
	// Save writes down what the next start has to know. It may block.
	Save func(State) error
	// Go runs a job that may block; nil means a new goroutine.
	Go     func(job func())
	Logger zerolog.Logger
}

// State is what outlasts a process. Times are in ms since 1970.
type State struct {
	Boot    string `json:"boot,omitempty"` // the machine's start
	BootMs  int64  `json:"boot_ms"`        // when that was
	SavedMs int64  `json:"saved_ms"`
	// A jump of the machine's clock that does not count yet, and since when it stands.
	AheadMs int64 `json:"ahead_ms,omitempty"`
	SinceMs int64 `json:"since_ms,omitempty"`
}

// Jump is by how much the machine's clock is ahead of the time of day.
type Jump struct {
	By    time.Duration
	Since time.Time
}

// Clock tells the time of day. It implements [runtime.Clock] and [runtime.Monotonic]. All
// methods are goroutine-safe.
type Clock struct {
	opts Options
	base time.Time    // with the reading of the monotonic clock
	zero atomic.Int64 // the time of day at base, in ns since 1970
	// woken tells that the machine was started since the last process ran, and nothing was
	// wrong with its clock before.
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

// New returns a clock that goes on from what was saved.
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
			case c.woken: // while the machine was off nobody could put it right
				c.woken = false
			default:
				c.jump.Store(&Jump{By: by, Since: time.UnixMilli(s.SinceMs)})
			}
		}
	}
	return c
}

// begin returns the time of day at a start. If the machine still runs that was up when the
// last process did, it knows how much time has passed. Otherwise only its clock does: the
// node may have been off for years. A jump ahead that did not count goes on not to count. One back
// is not made up for: if somebody has put the clock right meanwhile, the time would be ahead by
// as much. And time never goes back behind what was written.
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

// Now returns the time of day.
func (c *Clock) Now() time.Time {
	wall, elapsed := c.read()
	now := c.zero.Load() + int64(elapsed)
	if by := wall.UnixNano() - now; by <= int64(Tolerance) && by >= -int64(Tolerance) {
		return wall // with its reading of the monotonic clock
	}
	return time.Unix(0, now)
}

// Latest returns the time of day, or what the machine's clock shows if that is later. It is
// for what is written down: if one of them is behind, nothing goes too early for it.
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

// Settled tells if the time of day is known well enough to delete something for it. It is not
// for a moment after a start, until other nodes have told what their clocks show. A node that
// is alone waits until its machine must have set its clock.
func (c *Clock) Settled() bool { return c.settled.Load() }

// Doubtful tells if the machine was started since the last process ran, and may still have to
// set its clock. What would count for ever better bears no time then.
func (c *Clock) Doubtful() bool { return c.woken && !c.settled.Load() }

// Jump returns by how much the machine's clock is wrong, nil if it is right.
func (c *Clock) Jump() *Jump { return c.jump.Load() }

// Check compares the clocks. It has to be called every second or so, and does not block.
func (c *Clock) Check(ctx context.Context, nodes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall, elapsed := c.read()
	_, ago := c.opts.Boot()
	if ago-elapsed > c.slept+time.Second {
		c.zero.Add(int64(ago - elapsed - c.slept)) // the machine has slept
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

// follow takes over what a clock shows. The caller holds mu.
func (c *Clock) follow(by time.Duration, why string) {
	if by.Abs() > Tolerance {
		c.opts.Logger.Warn().Stringer("by", by.Round(time.Millisecond)).Str("why", why).Msg("wall clock jumped")
	}
	c.zero.Add(int64(by))
	c.jump.Store(nil)
}

// ask has the other nodes tell what their clocks show.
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

// decide follows the clocks of most nodes. If there is no such time, a jump has to stand.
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

// majority returns what more than half of the nodes' clocks show, the first of them.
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

// save writes down what has changed. If that fails, a later check tries again.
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
