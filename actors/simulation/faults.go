package simulation

import (
	"fmt"
	"slices"
	"time"

	"chronik/cluster/metafsm"
)

// chaos injects a random fault and reschedules itself.
func (w *world) chaos() {
	if w.calm || w.err != nil {
		return
	}
	if f := &faults[w.rng.IntN(len(faults))]; f.likely(w) {
		f.strike(w, w.victim())
	}
	w.sim.After(w.delay(550*time.Millisecond), "chaos", w.chaos)
}

// fault is a fault that can hit a node at any time.
type fault struct {
	name   string
	likely func(*world) bool   // whether to inject it in this run
	strike func(*world, *node) // injects it if possible
}

var faults = []fault{
	{"power cut", func(w *world) bool { return w.weather.crash }, (*world).powerCut},
	{"power cut of all", func(w *world) bool { return w.weather.crash && w.rng.IntN(6) == 0 }, (*world).blackout},
	{"isolation", func(w *world) bool { return w.weather.isolate }, (*world).isolate},
	{"election", func(w *world) bool { return w.weather.elect }, (*world).usurp},
	{"slow disk", func(w *world) bool { return w.weather.slowDisk }, (*world).slowDown},
	{"disk nearly full", func(w *world) bool { return w.weather.full }, (*world).fill},
	{"clock set", func(w *world) bool { return w.weather.clocks }, (*world).setClock},
	{"stop", func(w *world) bool { return w.weather.stops }, (*world).restart},
}

// blackout cuts the power of all nodes.
func (w *world) blackout(*node) {
	for _, n := range w.nodes {
		if n.up {
			w.meets("power cut of all", n)
		}
	}
	for _, n := range w.nodes {
		if n.up {
			n.crash()
			w.sim.After(w.delay(time.Second), "boot", n.reboot)
		}
	}
}

// usurp makes one of a node's replicas start an election, as after an election timeout.
func (w *world) usurp(n *node) {
	if n.up && len(n.shards) > 0 {
		w.meets("election", n)
		p := n.running()[w.rng.IntN(len(n.shards))]
		if p.g.elect(p) {
			w.happens("transfer", n, fmt.Sprint("shard ", p.g.id))
		}
	}
}

// lasts schedules the end of a fault, unless the fault phase ends first.
func (w *world) lasts(most time.Duration, end func()) {
	w.sim.After(w.delay(most), "over", func() {
		if !w.calm {
			end()
		}
	})
}

func (w *world) slowDown(n *node) {
	w.meets("slow disk", n)
	n.slow = w.delay(40 * time.Millisecond)
	w.lasts(2*time.Second, func() { n.slow = 0 })
}

func (w *world) fill(n *node) {
	w.meets("disk nearly full", n)
	n.setFull(true)
	w.lasts(1500*time.Millisecond, func() { n.setFull(false) })
}

// restart shuts a node down gracefully and starts it again.
func (w *world) restart(n *node) {
	if n.serves() && !n.stopping && !n.ending {
		w.meets("stop", n)
		n.stop(func() { w.sim.After(w.delay(time.Second), "boot", n.reboot) })
	}
}

// reboot starts a node again, sometimes at a new address, like a container.
func (n *node) reboot() {
	if w := n.w; !n.up && w.weather.addresses && w.rng.IntN(2) == 0 {
		w.happens("other address", n, "")
		n.address++
	}
	n.boot()
}

// disturbFormation injects faults before and during cluster bootstrap.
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

// victim returns the node for the next fault. Half of the time it prefers one in a rare state.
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

// setClock temporarily sets one machine's clock off by hours, also across a restart. Only one clock
// is wrong at a time, because the majority defines the cluster's time.
func (w *world) setClock(n *node) {
	if slices.ContainsFunc(w.nodes, func(m *node) bool { return m.clock.Off != 0 }) {
		return
	}
	w.meets("clock set", n)
	n.clock.Off = time.Duration(w.rng.IntN(11)-5) * time.Hour
	if len(w.members()) < 3 { // without a majority of peers, a node cannot detect that it booted with a clock that is ahead
		n.clock.Off = -n.clock.Off.Abs()
	}
	w.lasts(3*time.Second, func() { n.clock.Off = 0 })
}

// powerCut crashes a node and schedules its restart.
func (w *world) powerCut(n *node) {
	if !n.up {
		return
	}
	w.meets("power cut", n)
	n.crash()
	w.sim.After(w.delay(1500*time.Millisecond), "boot", n.reboot)
}

// isolate temporarily partitions a node from some or all peers, in one or both directions.
func (w *world) isolate(n *node) {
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
	w.lasts(3*time.Second, func() {
		for _, c := range cut {
			delete(w.cuts, c)
		}
	})
}
