package simulation

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"chronik/cluster/metafsm"
)

// events are the faults and operator actions that can hit a node, and with it its replicas, their
// shards and the moves that it leads.
var events = []string{
	"power cut", "power cut of all", "isolation", "election", "slow disk", "disk nearly full", "clock set", "stop", "drain", "removal", "loss of memory",
}

// lives lists the states of nodes, replicas, shards and moves. Each state maps the events that
// cannot occur in it to the reason.
var lives = map[string]map[string]string{
	"node down": {
		"power cut": isDown, "power cut of all": isDown, "election": isDown, "stop": isDown, "drain": isDown, "removal": "it is removed as it dies", "loss of memory": isWhole,
	},
	"node new":                        {"election": "it has no replica", "stop": isStarting, "drain": isUnknown, "removal": isUnknown, "loss of memory": isWhole},
	"node starting":                   {"stop": isStarting, "loss of memory": isWhole},
	"node without its memory":         {"stop": isStarting, "drain": oneChange, "removal": oneChange, "loss of memory": isWhole},
	"node stopping":                   {"stop": "a second signal changes nothing", "loss of memory": isWhole},
	"node serving":                    {},
	"node drained":                    {"drain": oneChange, "removal": oneChange, "loss of memory": oneChange},
	"replica opening":                 {"loss of memory": isWhole},
	"replica filling":                 {},
	"replica following":               {},
	"replica without a leader":        {},
	"replica leading":                 {},
	"shard led":                       {},
	"shard without a leader":          {"loss of memory": isWhole},
	"move copying, led at its source": {},
	"move copying, led at its goal":   {},
	"move sealed, led at its source":  {},
	"move sealed, led at its goal":    {},
}

const (
	isDown     = "the node is not running"
	isStarting = "an aborted start is a process exit"
	isWhole    = "only one of three replicas may be lost at a time, so all must be healthy first"
	isUnknown  = "the cluster does not know it"
	oneChange  = "operators change one node at a time"
)

// Unmet compares the coverage of runs (Report.Met) with the table of states and events. missing
// lists possible combinations that no seed reached, and wrong lists reached combinations that
// should be impossible.
func Unmet(met map[string]int) (missing, wrong []string) {
	all := make(map[string]bool)
	for _, life := range slices.Sorted(maps.Keys(lives)) {
		for _, event := range events {
			meeting := life + ": " + event
			why, never := lives[life][event]
			all[meeting] = true
			switch {
			case met[meeting] == 0 && !never:
				missing = append(missing, meeting)
			case met[meeting] > 0 && never:
				wrong = append(wrong, fmt.Sprintf("%s, though %s", meeting, why))
			}
		}
	}
	for _, meeting := range slices.Sorted(maps.Keys(met)) {
		if !all[meeting] {
			wrong = append(wrong, meeting+" is not in the coverage table")
		}
	}
	return missing, wrong
}

// meets records the states in which an event finds a node, its replicas, their shards and the moves
// that it leads. Tests compare the result with the coverage table.
func (w *world) meets(event string, n *node) {
	w.happens(event, n, "")
	for _, state := range w.states(n) {
		w.met[state+": "+event]++
	}
}

func (w *world) states(n *node) []string {
	image := w.image()
	states := []string{"node " + n.state(image)}
	if !n.up {
		return states
	}
	for _, p := range n.running() {
		shard := "shard led"
		if w.leaderOf(p.g.id) == nil {
			shard = "shard without a leader"
		}
		states = append(states, "replica "+p.state(), shard)
	}
	if image == nil {
		return states
	}
	for _, m := range image.Moves() {
		state := "move copying"
		if m.Phase == metafsm.MoveSealed {
			state = "move sealed"
		}
		if w.leaderOf(m.From) == n {
			states = append(states, state+", led at its source")
		}
		if w.leaderOf(m.To) == n {
			states = append(states, state+", led at its goal")
		}
	}
	return states
}

// ambush is a combination of state and event that a run waits for. A random event would rarely hit
// a state that lasts a few milliseconds.
type ambush struct{ state, event string }

// drawAmbush draws a possible combination and enables the faults that it needs.
func (x *weather) drawAmbush(draw *rand.Rand) (a ambush) {
	for never := true; never; {
		a = ambush{rare[draw.IntN(len(rare))], events[draw.IntN(len(events))]}
		_, never = lives[a.state][a.event]
	}
	x.operate, x.stops, x.crash = true, x.stops || a.state == "node stopping", x.crash || a.state == "replica opening"
	x.memory = a.state == "node without its memory" || a.event == "loss of memory"
	return a
}

// rare are the states that need an ambush.
var rare = []string{
	"node new", "node without its memory", "node stopping", "node drained", "replica opening", "replica filling", "replica without a leader",
	"move copying, led at its source", "move copying, led at its goal", "move sealed, led at its source", "move sealed, led at its goal",
}

// pounce applies the ambush's event to a node in the ambush's state. It returns false if there is
// no such node or the event cannot be applied now.
func (w *world) pounce(strike func(*node)) bool {
	a := w.weather.ambush
	cell := a.state + ": " + a.event
	before := w.met[cell]
	return slices.ContainsFunc(w.members(), func(n *node) bool {
		if slices.Contains(w.states(n), a.state) {
			strike(n)
		}
		return w.met[cell] > before
	})
}

// lurk injects the ambush's fault as soon as the state occurs.
func (w *world) lurk(f *fault) {
	if w.calm || w.err != nil || w.pounce(func(n *node) { f.strike(w, n) }) {
		return
	}
	w.sim.After(w.delay(8*time.Millisecond), "ambush", func() { w.lurk(f) })
}

func (n *node) state(image *metafsm.Image) string {
	switch {
	case !n.up:
		return "down"
	case n.stopping:
		return "stopping"
	case n == n.w.operator.mending && !n.serves():
		return "without its memory"
	case n.ClusterID() == "":
		return "new"
	case !n.serves():
		return "starting"
	}
	if image != nil {
		if b := image.Broker(n.ID()); b != nil && b.Cordoned {
			return "drained"
		}
	}
	return "serving"
}

func (p *peer) state() string {
	switch {
	case !p.running:
		return "opening"
	case p.leading():
		return "leading"
	case !p.members.votes(p.id):
		return "filling"
	case p.leader == 0:
		return "without a leader"
	}
	return "following"
}
