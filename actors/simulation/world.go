package simulation

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
)

// metaShard is the id of the metadata shard, as in every cluster.
const metaShard = 1

// world is one simulated cluster and its clients.
type world struct {
	sim       *runtime.Sim
	rng       *rand.Rand // the scenario's choices
	opts      Options
	weather   weather
	nodes     []*node
	groups    map[uint64]*group
	cuts      map[[2]int]bool // one-way: from, to
	began     time.Time
	calm      bool // faults have ended
	stopped   bool // clients start no new work
	clients   *clients
	err       error
	counts    map[string]int
	met       map[string]int // see meets
	story     []string       // see happens
	clusterID string
	over      bool   // the final shutdown has begun
	waiting   string // what the operator waits for

	operator operator
	tasks    []*task
	waiters  []*waiter
	running  *task // nil while none runs
}

func newWorld(seed uint64, opts Options) *world {
	draw := rand.New(rand.NewPCG(seed, 5))
	faults := runtime.SwarmFaults(seed)
	faults.DelayMax = min(faults.DelayMax, 30*time.Millisecond)
	faults.LocalDelay /= 4
	faults.ReliableDelay /= 4
	faults.Kill /= 20
	patterns := []string{"commit/*", "coordinator/*", "partition/*/*", "replicas", "*"}
	faults.KillPattern = patterns[draw.IntN(len(patterns))]
	w := &world{
		opts: opts, groups: make(map[uint64]*group), cuts: make(map[[2]int]bool), counts: make(map[string]int), met: make(map[string]int),
		weather: weatherOf(seed),
	}
	if !opts.Logger.Error().Enabled() { //nolint:zerologlint // the zero logger's level does not show that it is disabled
		opts.Logger = zerolog.New(io.Discard).Level(zerolog.ErrorLevel)
	}
	opts.Logger = opts.Logger.Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, said string) {
		if strings.HasPrefix(said, "bug:") {
			w.failf("a node logged: %s", said)
		}
	}))
	w.opts = opts
	w.sim = runtime.NewSim(seed, runtime.SimOptions{
		Policy: runtime.Policy(seed % 2), Faults: faults, TimerRace: 1.0 / 256, Trace: opts.Trace,
		Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 50 * time.Millisecond},
		Logger:      opts.Logger, Await: w.awaitSignal,
	})
	w.rng, w.began = w.sim.Rand(), w.sim.Now()
	for i := range opts.Nodes {
		n := newNode(w, i, draw.Uint64())
		n.expect = opts.Nodes
		w.nodes = append(w.nodes, n)
	}
	w.clients = newClients(w)
	return w
}

func (w *world) failf(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

// happens counts an event and adds it to the run's history. n may be nil.
func (w *world) happens(what string, n *node, detail string) {
	w.counts[what]++
	line := fmt.Sprintf("%8.3f s  %s", w.sim.Now().Sub(w.began).Seconds(), what)
	if n != nil {
		line += ": " + n.name
	}
	if detail != "" {
		line += ": " + detail
	}
	w.story = append(w.story, line)
}

func (w *world) delay(most time.Duration) time.Duration {
	return time.Duration(w.rng.Int64N(int64(most) + 1))
}

// strikes draws whether a fault of the Raft model triggers, and counts it.
func (w *world) strikes(what string, percent int) bool {
	if w.calm || !w.weather.proposals || w.rng.IntN(100) >= percent {
		return false
	}
	w.counts[what]++
	return true
}

// guarded runs node code and reports a panic in it as a violation.
func (w *world) guarded(n *node, call func()) {
	defer func() {
		if r := recover(); r != nil && (!n.up || !n.cut) {
			w.failf("%s: %v\n%s", n.name, r, debug.Stack())
		}
	}()
	call()
}

// reaches reports whether messages from a arrive at b.
func (w *world) reaches(a, b *node) bool { return b.up && !w.cuts[[2]int{a.index, b.index}] }

func (w *world) connected(a, b *node) bool { return w.reaches(a, b) && w.reaches(b, a) }

// send delivers a message between nodes after a delay, or drops it.
func (w *world) send(a, b *node, name string, call func()) {
	if w.weather.messages && !w.calm && w.rng.IntN(50) == 0 {
		w.counts["message lost"]++
		return
	}
	d := w.delay(w.weather.netDelay)
	if w.weather.messages && !w.calm && w.rng.IntN(40) == 0 {
		d += w.delay(300 * time.Millisecond)
	}
	w.sim.After(d, b.name+"/"+name, func() {
		if w.err == nil && w.reaches(a, b) {
			w.guarded(b, call)
		}
	})
}

// members returns the nodes of the cluster.
func (w *world) members() []*node {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !n.member })
}

func (w *world) sortedGroups() []*group {
	var out []*group
	for _, id := range slices.Sorted(maps.Keys(w.groups)) {
		out = append(out, w.groups[id])
	}
	return out
}

// watch periodically runs elections and updates gossip and link state.
func (w *world) watch() {
	for _, g := range w.sortedGroups() {
		g.look()
	}
	for _, n := range w.nodes {
		w.guarded(n, n.look)
	}
	w.sim.After(150*time.Millisecond+w.delay(150*time.Millisecond), "watch", w.watch)
}
