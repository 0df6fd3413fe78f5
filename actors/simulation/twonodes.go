package simulation

import (
	"slices"

	"chronik/cluster/metafsm"
)

// trial adds a second node to a single-node cluster and shuts one of them down gracefully. The
// other must keep serving, also after a restart, and the stopped node must regain its replicas when
// it returns.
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
		return w.soon(n.name+" serves alone", leadsWithin, w.led) && w.groupsGetOn()
	}
	if !whole("both nodes have all replicas") {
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
	return whole("the stopped node has its replicas back")
}

// paired reports whether every shard except the metadata shard has two voters.
func (w *world) paired() bool {
	return !slices.ContainsFunc(w.image().Shards(), func(s *metafsm.Shard) bool { return s.ID != metaShard && s.Voters() != 2 })
}
