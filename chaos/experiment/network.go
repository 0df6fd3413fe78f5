package experiment

import (
	"slices"
	"time"

	"chronik/chaos/cluster"
	"chronik/chaos/scenario"
)

// rewire applies the active network faults.
func (r *runner) rewire() {
	if r.net == nil {
		return
	}
	ways := make(map[cluster.Way]cluster.Impairment)
	for _, h := range r.active {
		if h.Fault.OfNetwork() {
			impair(ways, &h.Event, h.nodes[0], r.members())
		}
	}
	r.net.Impair(ways)
}

// impair adds an event's effect on the links from and to a node.
func impair(ways map[cluster.Way]cluster.Impairment, e *scenario.Event, node int, members []int) {
	f := e.Fault
	wrong := cluster.Impairment{Cut: f.Fault != scenario.Far, Delay: time.Duration(f.Delay), Loss: f.Probability}
	add := func(from, to int) {
		w := cluster.Way{From: from, To: to}
		was := ways[w]
		ways[w] = cluster.Impairment{Cut: was.Cut || wrong.Cut, Delay: max(was.Delay, wrong.Delay), Loss: max(was.Loss, wrong.Loss)}
	}
	others := slices.DeleteFunc(slices.Clone(members), func(i int) bool { return i == node })
	switch f.Fault {
	case scenario.Part:
		others = others[(e.Draw>>32)%uint64(len(others)):][:1]
	case scenario.Far:
		add(node, cluster.Clients)
	}
	for _, other := range others {
		if f.Fault != scenario.Deafen {
			add(node, other)
		}
		if f.Fault != scenario.Mute && f.Fault != scenario.Far {
			add(other, node)
		}
	}
}
