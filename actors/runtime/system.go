package runtime

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	goruntime "runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
)

// Options configure a System. The zero value is usable.
type Options struct {
	// Name appears in logs. Default "actors".
	Name string
	// Workers is how many actors run at the same time. Default GOMAXPROCS.
	Workers int
	// MaxBatch is how many messages one turn of an actor takes at most; it
	// bounds how long a stop waits. Default 256.
	MaxBatch int
	// MaxDepth is the mailbox depth at which further requests fail with ErrOverloaded. Default
	// 262,144.
	MaxDepth int
	// Clock is the time source. Default RealClock.
	Clock Clock
	// Seed feeds jitter and Context.Rand. Default: drawn at random.
	Seed uint64
	// Logger receives failures, give-ups, faults and stuck actors. Default: none.
	Logger zerolog.Logger
	// Registerer receives the metrics. Default: none.
	Registerer prometheus.Registerer
	// Supervision is the default for actors without their own.
	Supervision Supervision
	// OnGiveUp is called for every actor that supervision stops permanently, after the actor's own
	// callback. It runs on a worker and must not block. It may Send.
	OnGiveUp func(ref *Ref, err error)
	// Watchdog says when an actor counts as stuck.
	Watchdog WatchdogOptions

	// dispatcherForTesting replaces the pool, and pinnedForTesting keeps its workers from stealing.
	dispatcherForTesting dispatcher
	pinnedForTesting     bool
}

func (o *Options) ensureDefaults() {
	o.Name = cmp.Or(o.Name, "actors")
	if o.Workers <= 0 {
		o.Workers = goruntime.GOMAXPROCS(0)
	}
	if o.MaxBatch <= 0 {
		o.MaxBatch = 256
	}
	if o.MaxDepth <= 0 {
		o.MaxDepth = 1 << 18
	}
	if o.Clock == nil {
		o.Clock = RealClock()
	}
	o.Seed = cmp.Or(o.Seed, rand.Uint64())
	o.Supervision.ensureDefaults()
	o.Watchdog.ensureDefaults()
}

// Props describe an actor to spawn.
type Props struct {
	// Name is the unique path within the system, like "partition/orders/0".
	Name string
	// Class is the metrics class. Default: the first element of Name.
	Class string
	// New builds an instance, at spawn and at each restart. It must be pure:
	// resources are opened in Started. It runs on a worker.
	New func() Actor
	// Supervision overrides the system's, unless it is the zero value.
	Supervision Supervision
}

// System is a set of actors that share workers, a clock and metrics. All its
// methods are safe for any goroutine.
type System struct {
	opts     Options
	clock    Clock
	base     time.Time
	log      zerolog.Logger
	disp     dispatcher
	recorder recorder // nil outside a simulation
	metrics  *metrics
	faults   *Faults
	watchdog *watchdog

	mu     sync.RWMutex
	refs   map[string]*Ref
	order  []*class // in the order of their first spawn
	rng    *rand.Rand
	closed bool
}

// NewSystem starts a system; the caller must call Shutdown. If metrics registration fails, the
// error is logged and the system runs without metrics.
func NewSystem(opts Options) *System {
	opts.ensureDefaults()
	s := newSystem(opts)
	if s.disp = opts.dispatcherForTesting; s.disp == nil {
		s.disp = newPool(s)
	}
	s.watchdog.start()
	return s
}

// newSystem returns a system without a dispatcher.
func newSystem(opts Options) *System {
	s := &System{
		opts:  opts,
		clock: opts.Clock,
		base:  opts.Clock.Now(),
		log:   opts.Logger.With().Str("component", "actors").Str("system", opts.Name).Logger(),
		refs:  make(map[string]*Ref),
		rng:   rand.New(rand.NewPCG(opts.Seed, hashName(opts.Name))),
	}
	s.metrics = newMetrics(s)
	s.faults = newFaults(s)
	s.watchdog = newWatchdog(s)
	if opts.Registerer != nil {
		if err := opts.Registerer.Register(s.metrics); err != nil {
			s.log.Error().Err(err).Msg("actor metrics not registered")
		}
	}
	return s
}

// Spawn starts an actor. It returns [ErrNameExists] for a name in
// use and [ErrShutdown] after Shutdown; New and Started run later, on a worker.
func (s *System) Spawn(props Props) (*Ref, error) {
	if props.Name == "" || props.New == nil {
		return nil, fmt.Errorf("spawn %q: name and New are required", props.Name)
	}
	if props.Class == "" {
		props.Class, _, _ = strings.Cut(props.Name, "/")
	}
	r := &Ref{sys: s, name: props.Name}
	r.box.ref, r.box.flags = r, flagScheduled // until Start
	r.life.ctx.self = r
	r.life.newActor = props.New
	if !props.Supervision.isZero() {
		own := props.Supervision
		own.ensureDefaults()
		r.life.supervision = &own
	}
	s.mu.Lock()
	if err := s.admit(r, props.Class); err != nil {
		s.mu.Unlock()
		return nil, fmt.Errorf("spawn %q: %w", props.Name, err)
	}
	s.mu.Unlock()
	s.disp.adopt(&r.box)
	s.faults.spawned(r)
	if err := proto().start(r); err != nil {
		s.forget(r)
		return nil, fmt.Errorf("spawn %q: %w", props.Name, err)
	}
	return r, nil
}

// admit registers the actor under its name. The caller holds mu.
func (s *System) admit(r *Ref, className string) error {
	if s.closed {
		return ErrShutdown
	}
	if _, taken := s.refs[r.name]; taken {
		return ErrNameExists
	}
	i := slices.IndexFunc(s.order, func(c *class) bool { return c.name == className })
	if i < 0 {
		i = len(s.order)
		s.order = append(s.order, newClass(className, s.opts.Workers))
	}
	r.class = s.order[i]
	r.class.actors.Add(1)
	s.refs[r.name] = r
	return nil
}

// forget frees the name of an actor that has stopped.
func (s *System) forget(r *Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refs[r.name] == r {
		delete(s.refs, r.name)
		r.class.actors.Add(-1)
	}
}

// Lookup returns the actor of that name, nil if there is none.
func (s *System) Lookup(name string) *Ref {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.refs[name]
}

// Refs returns the running actors, sorted by name.
func (s *System) Refs() []*Ref {
	s.mu.RLock()
	all := make([]*Ref, 0, len(s.refs))
	for _, r := range s.refs {
		all = append(all, r)
	}
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b *Ref) int { return strings.Compare(a.name, b.name) })
	return all
}

// Clock returns the system's clock.
func (s *System) Clock() Clock { return s.clock }

// Faults returns the fault injection of the live node.
func (s *System) Faults() *Faults { return s.faults }

// Elapsed returns the time since the system began, see [Context.Elapsed]. Any
// goroutine may call it.
func (s *System) Elapsed() time.Duration { return time.Duration(s.clockNanos()) }

// clockNanos is the system's clock as nanoseconds since the system began.
func (s *System) clockNanos() int64 {
	if m, ok := s.clock.(Monotonic); ok {
		return int64(m.Elapsed())
	}
	return int64(s.clock.Now().Sub(s.base))
}

// jitter returns a number in [0, 1).
func (s *System) jitter() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rng.Float64()
}
