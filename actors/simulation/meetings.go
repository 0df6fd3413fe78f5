package simulation

import (
	"fmt"
	"maps"
	"slices"

	"chronik/cluster/metafsm"
)

// events are what can meet a node, and with it its replicas, their shards and the moves that it leads.
var events = []string{"power cut", "power cut of all", "isolation", "slow disk", "clock set", "drain", "removal"}

// lives are the states of each. An event that cannot meet one of them stands there with the reason.
var lives = map[string]map[string]string{
	"node down": {
		"power cut": isDown, "power cut of all": isDown, "clock set": isDown, "removal": "it is removed as it dies",
	},
	"node new":                        {"drain": isUnknown, "removal": isUnknown},
	"node starting":                   {},
	"node serving":                    {},
	"node drained":                    {"drain": oneChange, "removal": oneChange},
	"replica opening":                 {},
	"replica filling":                 {},
	"replica following":               {},
	"replica without a leader":        {},
	"replica leading":                 {},
	"shard led":                       {},
	"shard without a leader":          {},
	"move copying, led at its source": {},
	"move copying, led at its goal":   {},
	"move sealed, led at its source":  {},
	"move sealed, led at its goal":    {},
}

const (
	isDown    = "nothing of it runs"
	isUnknown = "the cluster does not know it"
	oneChange = "people change one node after the other"
)

// Unmet compares what runs have met, see Report.Met, with all that can happen: missing has what no seed
// had yet, wrong what cannot be.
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
			wrong = append(wrong, meeting+" is in no table")
		}
	}
	return missing, wrong
}

// meets notes in which states an event finds a node, its replicas, their shards, and the moves of
// partitions that it takes part in as a leader. Tests hold that against a table of what can meet.
func (w *world) meets(event string, n *node) {
	note := func(life, state string) { w.met[life+" "+state+": "+event]++ }
	image := w.image()
	note("node", n.state(image))
	if !n.up {
		return
	}
	for _, g := range w.sortedGroups() {
		for _, p := range g.replicas {
			if p.n != n || p.gone {
				continue
			}
			note("replica", p.state())
			state := "led"
			if w.leaderOf(g.id) == nil {
				state = "without a leader"
			}
			note("shard", state)
		}
	}
	if image == nil {
		return
	}
	for _, m := range image.Moves() {
		state := "copying"
		if m.Phase == metafsm.MoveSealed {
			state = "sealed"
		}
		if w.leaderOf(m.From) == n {
			note("move", state+", led at its source")
		}
		if w.leaderOf(m.To) == n {
			note("move", state+", led at its goal")
		}
	}
}

func (n *node) state(image *metafsm.Image) string {
	switch {
	case !n.up:
		return "down"
	case n.place == nil:
		return "new"
	case !n.serves():
		return "starting"
	}
	if image != nil {
		if b := image.Broker(n.id); b != nil && b.Cordoned {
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
