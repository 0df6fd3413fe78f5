package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"chronik/actors/control/formation"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
)

// metaShard is the id of the metadata shard, as in every cluster.
const metaShard = 1

// world is one simulated cluster and its clients.
type world struct {
	sim     *runtime.Sim
	rng     *rand.Rand // the scenario's choices
	opts    Options
	weather weather
	nodes   []*node
	groups  map[uint64]*group
	cuts    map[[2]int]bool // one-way: from, to
	began   time.Time
	calm    bool // faults have ended
	stopped bool // clients begin nothing new
	clients *clients
	err     error
	counts  map[string]int
	met     map[string]int // see meets

	operator operator
	tasks    []*task
	running  *task // nil while none runs
}

// weather is the mix of faults that a seed has (swarm testing): each kind is
// left out in half of the runs, since frequent faults hide what rare ones show.
type weather struct {
	crash, isolate, elect, slowDisk bool
	proposals, messages, clocks     bool
	writes                          bool // fail
	early                           bool // there are faults while the cluster forms
	operate                         bool // nodes come and go
	transactions                    bool // or the cluster is of a level without them
	compact                         bool // what transactions write, and a topic with few keys
	netDelay                        time.Duration
	segments                        int64 // bytes
	checkpoint                      time.Duration
}

func newWorld(seed uint64, opts Options) *world {
	draw := rand.New(rand.NewPCG(seed, 4))
	coin := func() bool { return draw.IntN(2) == 0 }
	faults := runtime.SwarmFaults(seed)
	faults.DelayMax = min(faults.DelayMax, 30*time.Millisecond)
	faults.LocalDelay /= 4
	faults.ReliableDelay /= 4
	faults.Kill /= 20
	patterns := []string{"commit/*", "coordinator/*", "partition/*/*", "replicas", "*"}
	faults.KillPattern = patterns[draw.IntN(len(patterns))]
	w := &world{
		opts: opts, groups: make(map[uint64]*group), cuts: make(map[[2]int]bool), counts: make(map[string]int), met: make(map[string]int),
		weather: weather{
			crash: coin(), isolate: coin(), elect: coin(), slowDisk: coin(), proposals: coin(), messages: coin(),
			netDelay:     time.Duration(1+draw.IntN(8)) * time.Millisecond,
			segments:     int64(512 << draw.IntN(4)),
			checkpoint:   time.Duration(100+draw.IntN(1500)) * time.Millisecond,
			clocks:       coin(),
			operate:      coin(),
			transactions: draw.IntN(4) > 0,
			compact:      coin(),
			writes:       coin(),
			early:        coin(),
		},
	}
	w.sim = runtime.NewSim(seed, runtime.SimOptions{
		Policy: runtime.Policy(seed % 2), Faults: faults, TimerRace: 1.0 / 256, Trace: opts.Trace,
		Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 50 * time.Millisecond},
		Logger:      opts.Logger,
	})
	w.rng, w.began = w.sim.Rand(), w.sim.Now()
	for i := range opts.Nodes {
		n := newNode(w, i, draw.Uint64())
		n.member, n.expect = true, opts.Nodes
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

func (w *world) delay(most time.Duration) time.Duration {
	return time.Duration(w.rng.Int64N(int64(most) + 1))
}

// strikes draws if a fault of the model happens, and counts it.
func (w *world) strikes(what string, percent int) bool {
	if w.calm || !w.weather.proposals || w.rng.IntN(100) >= percent {
		return false
	}
	w.counts[what]++
	return true
}

// guarded runs something of a node's. What goes wrong in it is a bug.
func (w *world) guarded(n *node, call func()) {
	defer func() {
		if r := recover(); r != nil {
			w.failf("%s: %v\n%s", n.name, r, debug.Stack())
		}
	}()
	call()
}

// reaches tells if what a sends gets to b.
func (w *world) reaches(a, b *node) bool { return b.up && !w.cuts[[2]int{a.index, b.index}] }

func (w *world) connected(a, b *node) bool { return w.reaches(a, b) && w.reaches(b, a) }

// send carries a message between nodes: late, or not at all.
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

// group returns the model of a shard, which it makes when the first node hosts it.
func (w *world) group(id uint64, initial members) *group {
	g := w.groups[id]
	if g == nil {
		g = &group{w: w, id: id, initial: initial}
		w.groups[id] = g
	}
	return g
}

// at returns a node's replica, which it makes when the node hosts it first.
func (g *group) at(n *node, id uint64) *peer {
	at, found := slices.BinarySearchFunc(g.replicas, id, func(p *peer, id uint64) int { return cmp.Compare(p.id, id) })
	if found {
		return g.replicas[at]
	}
	p := &peer{g: g, n: n, id: id, disk: n.stored(g.id, id)}
	p.disk.members = g.initial
	g.replicas = slices.Insert(g.replicas, at, p)
	return p
}

// named returns the node of a name, nil if there is none.
func (w *world) named(name string) *node {
	for _, n := range w.nodes {
		if n.name == name {
			return n
		}
	}
	return nil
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

// watch is the time in which elections and the links' news are.
func (w *world) watch() {
	for _, g := range w.sortedGroups() {
		g.look()
	}
	for _, n := range w.nodes {
		if n.up {
			n.TellReached()
		}
		if n.up && n.place == nil {
			n.Formation.Send(formation.ViewChanged{Nodes: n.view()})
		}
		n.checkStanding(w.image())
	}
	w.sim.After(150*time.Millisecond+w.delay(150*time.Millisecond), "watch", w.watch)
}

// chaos breaks something and comes again.
func (w *world) chaos() {
	if w.calm || w.err != nil {
		return
	}
	n := w.victim()
	switch dice := w.rng.IntN(6); {
	case dice == 0 && w.weather.crash && n.up:
		w.powerCut(n)
	case dice == 1 && w.weather.isolate:
		w.isolate(n)
	case dice == 2 && w.weather.elect:
		groups := w.sortedGroups()
		if g := groups[w.rng.IntN(len(groups))]; len(g.replicas) > 0 {
			w.counts["transfer"]++
			g.elect(g.replicas[w.rng.IntN(len(g.replicas))])
		}
	case dice == 3 && w.weather.slowDisk:
		w.counts["slow disk"]++
		w.meets("slow disk", n)
		n.slow = w.rng.IntN(40)
		w.sim.After(w.delay(2*time.Second), "disk", func() { n.slow = 0 })
	case dice == 4 && w.weather.crash && w.rng.IntN(6) == 0:
		w.counts["power cut of all"]++
		for _, n := range w.nodes {
			if n.up {
				w.meets("power cut of all", n)
				n.crash()
				w.sim.After(w.delay(time.Second), "boot", func() { n.boot() })
			}
		}
	case dice == 5 && w.weather.clocks && n.up:
		w.setClock(n)
	}
	w.sim.After(w.delay(700*time.Millisecond), "chaos", w.chaos)
}

// disturbFormation has some faults meet nodes before there is a cluster, or while it comes to be.
func (w *world) disturbFormation() {
	for range 1 + w.rng.IntN(3) {
		n, cut := w.nodes[w.rng.IntN(len(w.nodes))], w.rng.IntN(3) > 0
		w.sim.After(w.delay(700*time.Millisecond), "chaos", func() {
			switch {
			case !cut:
				w.isolate(n)
			case n.up:
				w.powerCut(n)
			}
		})
	}
}

// victim returns a node for the next fault, half of the time one to which something rare happens.
func (w *world) victim() *node {
	all := w.members()
	if image := w.image(); image != nil && w.rng.IntN(2) == 0 {
		busy := slices.DeleteFunc(slices.Clone(all), func(n *node) bool {
			return n.state(image) == "serving" && !slices.ContainsFunc(image.Moves(), func(m *metafsm.Move) bool { return w.leaderOf(m.From) == n || w.leaderOf(m.To) == n })
		})
		if len(busy) > 0 {
			all = busy
		}
	}
	return all[w.rng.IntN(len(all))]
}

// setClock has a node's clock be hours off for a while.
func (w *world) setClock(n *node) {
	w.counts["clock set"]++
	w.meets("clock set", n)
	system := n.System
	w.sim.SetClock(system, time.Duration(w.rng.IntN(11)-5)*time.Hour)
	w.sim.After(w.delay(3*time.Second), "clock", func() { w.sim.SetClock(system, 0) })
}

// powerCut ends a node, which starts again later.
func (w *world) powerCut(n *node) {
	w.counts["power cut"]++
	w.meets("power cut", n)
	n.crash()
	w.sim.After(w.delay(1500*time.Millisecond), "boot", n.boot)
}

// isolate cuts a node off for a while, in one or both directions, from some.
func (w *world) isolate(n *node) {
	w.counts["isolation"]++
	w.meets("isolation", n)
	var cut [][2]int
	way := w.rng.IntN(3)
	for _, m := range w.nodes {
		if m == n || (way == 2 && w.rng.IntN(2) == 0) {
			continue
		}
		if way != 0 {
			cut = append(cut, [2]int{n.index, m.index})
		}
		cut = append(cut, [2]int{m.index, n.index})
	}
	for _, c := range cut {
		w.cuts[c] = true
	}
	w.sim.After(w.delay(3*time.Second), "mend", func() {
		for _, c := range cut {
			delete(w.cuts, c)
		}
	})
}
