package runtime

import (
	"math/rand/v2"
	"time"

	"github.com/rs/zerolog"
)

// Context is what an actor may use of its surroundings. It is valid only inside
// the actor's own methods, and only there may its methods be called.
type Context struct {
	self *Ref
	log  *zerolog.Logger
	rng  *rand.Rand
}

// Self returns the actor's own Ref, to be given to others.
func (c *Context) Self() *Ref { return c.self }

// System returns the system the actor lives in.
func (c *Context) System() *System { return c.self.sys }

// Now returns the time of the system's clock, which may jump if somebody sets it.
func (c *Context) Now() time.Time { return c.self.sys.clock.Now() }

// Elapsed returns the time since the system began, by a clock that never jumps:
// deadlines and timeouts go by it.
func (c *Context) Elapsed() time.Duration { return c.self.sys.Elapsed() }

// Steady is Elapsed as a point in time, for how long something takes and when it is due:
// the time of day can be set meanwhile. What day it shows means nothing.
func (c *Context) Steady() time.Time { return time.Unix(0, 0).Add(c.Elapsed()) }

// Logger returns a logger that names the actor.
func (c *Context) Logger() *zerolog.Logger {
	if c.log == nil {
		l := c.self.sys.log.With().Str("actor", c.self.name).Logger()
		c.log = &l
	}
	return c.log
}

// Rand returns the actor's own random generator. Its seed follows from the
// system's seed and the actor's name, so that a simulation repeats it.
func (c *Context) Rand() *rand.Rand {
	if c.rng == nil {
		c.rng = rand.New(rand.NewPCG(c.self.sys.opts.Seed, hashName(c.self.name)))
	}
	return c.rng
}

// hashName is FNV-1a over the name.
func hashName(s string) uint64 {
	h := uint64(fnvOffset)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * fnvPrime
	}
	return h
}

const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)
