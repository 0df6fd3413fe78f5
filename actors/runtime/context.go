package runtime

import (
	"math/rand/v2"
	"time"

	"github.com/rs/zerolog"
)

// Context gives an actor access to the runtime. It may be used only inside the actor's own methods.
type Context struct {
	self *Ref
	log  *zerolog.Logger
	rng  *rand.Rand
}

// Self returns the actor's own Ref, to be given to others.
func (c *Context) Self() *Ref { return c.self }

// System returns the system the actor lives in.
func (c *Context) System() *System { return c.self.sys }

// Now returns the wall clock time, which may jump.
func (c *Context) Now() time.Time { return c.self.sys.clock.Now() }

// Elapsed returns the monotonic time since the system started. Deadlines and timeouts use it.
func (c *Context) Elapsed() time.Duration { return c.self.sys.Elapsed() }

// Steady is Elapsed as a time.Time, for durations and deadlines that wall clock changes must not
// affect. Its date has no meaning.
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
