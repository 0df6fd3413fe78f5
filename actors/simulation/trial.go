package simulation

import (
	"slices"

	"chronik/cluster/metafsm"
)

// trial has somebody try a second node beside a single one, and stop it in order. The first one has
// to go on alone, also after a restart, and the second one to get its copies back when it returns.
func (w *world) trial() bool {
	if len(w.members()) == 1 {
		w.add()
	}
	whole := func(what string) bool {
		return w.soon(what, findingWithin, func() bool { return w.serves() == "" && w.paired() && w.level() })
	}
	stopped := func(n *node) bool {
		w.happens("stop", n, "")
		n.stop(func() {})
		return w.until(n.name+" has stopped", func() bool { return !n.up })
	}
	alone := func(n *node) bool {
		return w.soon(n.name+" goes on alone", leadsWithin, w.led) && w.groupsGetOn()
	}
	if !whole("both nodes have all copies") {
		return false
	}
	all := w.members()
	at := w.rng.IntN(len(all))
	stays, goes := all[at], all[1-at]
	if !stopped(goes) || !alone(stays) || !stopped(stays) {
		return false
	}
	if stays.boot(); !alone(stays) {
		return false
	}
	w.happens("node returns", goes, "")
	goes.boot()
	return whole("the node that was stopped has its copies back")
}

// paired tells if two nodes vote in each shard with records.
func (w *world) paired() bool {
	return !slices.ContainsFunc(w.image().Shards(), func(s *metafsm.Shard) bool { return s.ID != metaShard && s.Voters() != 2 })
}
