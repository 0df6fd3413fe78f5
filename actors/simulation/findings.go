package simulation

import (
	"fmt"
	"slices"
	"time"

	"chronik/actors/health/doctor"
	"chronik/cluster/placement"
	"chronik/protocol/adminapi"
	"chronik/wal/vfs"
)

// findingWithin is the time within which the doctor must report a persistent fault, and clear the
// finding afterwards.
const findingWithin = 20 * time.Second

// findings returns what 'chronik doctor check' would report, causes first.
func (w *world) findings() []adminapi.Finding {
	var told []*adminapi.Diagnosis
	for _, n := range w.members() {
		if n.up {
			if d, err := n.Monitor.Diagnosis(); err == nil {
				told = append(told, d)
			}
		}
	}
	return doctor.Merge(told)
}

// siege is a persistent fault and its expected findings.
type siege struct {
	what    string
	set     func(on bool)
	kind    string   // of the first finding
	subject string   // of the first finding; empty: any subject, if the finding is on the node
	follows []string // kinds of findings that it may lead to
	copes   func() bool
}

// besiege injects one persistent fault into a healthy cluster. The doctor must report it and
// nothing unrelated, and the cluster must keep working.
func (w *world) besiege() bool {
	// The doctor samples once a second, so it may not yet know that a disk was just full.
	roomy := func() bool { return !slices.ContainsFunc(w.members(), func(n *node) bool { return n.DiskFull() }) }
	if !w.soon("all replicas are present and no disk is full", findingWithin, func() bool { return w.redundant() && roomy() }) || !w.quiet() {
		return false
	}
	all := w.members()
	at := w.rng.IntN(len(all))
	n := all[at]
	id := n.ID()
	s := w.sieges(n, all[(at+1)%len(all)])[w.weather.siege-1]
	w.happens(s.what+" for long", n, "")
	s.set(true)
	named := func() bool {
		found := w.findings()
		for i := range found {
			if f := &found[i]; f.Kind != s.kind && !slices.Contains(s.follows, f.Kind) {
				w.failf("the doctor misreports %s of %s as: %s", s.what, n.name, f.Problem)
			}
		}
		return len(found) > 0 && found[0].Kind == s.kind && (found[0].Subject == s.subject || s.subject == "" && slices.Equal(found[0].Nodes, []int32{id}))
	}
	if !w.soon("the doctor reports "+s.what+" of "+n.name, findingWithin, named) || !w.soon("the cluster copes with "+s.what+" of "+n.name, findingWithin, s.copes) {
		return false
	}
	if !w.groupsGetOn() {
		return false
	}
	s.set(false)
	return w.soon("the cluster has recovered", findingWithin, func() bool { return w.serves() == "" && len(w.findings()) == 0 })
}

// The persistent faults, in the order of [world.sieges].
const (
	deadNode = 1 + iota
	cutLink
	slowDisk
	fullDisk
	fullDisks
	wrongClock
	siegeKinds = iota
)

func (w *world) sieges(n, other *node) [siegeKinds]siege {
	id, shards := n.ID(), w.image().NextShardID()
	spared := func() bool { return len(n.Leaders.Own()) == 0 && w.led() }
	return [...]siege{
		{
			what: "a dead node", kind: adminapi.KindCutLink, subject: fmt.Sprint("node ", n.ID()), follows: []string{adminapi.KindUnderReplicated},
			copes: func() bool { return w.led() && w.grownWithout(id, shards) },
			set: func(on bool) {
				if on {
					n.crash()
					w.sim.After(500*time.Millisecond, "operator", w.add)
				} else {
					n.boot()
				}
			},
		},
		{
			what: "a cut link", kind: adminapi.KindCutLink, subject: fmt.Sprintf("link %d-%d", min(n.ID(), other.ID()), max(n.ID(), other.ID())),
			follows: []string{adminapi.KindUnderReplicated}, copes: w.led,
			set: func(on bool) { w.cuts[[2]int{n.index, other.index}], w.cuts[[2]int{other.index, n.index}] = on, on },
		},
		{what: "a slow disk", kind: adminapi.KindSlowDisk, set: n.setSlow, copes: spared},
		{what: "a full disk", kind: adminapi.KindFullDisk, set: n.setFull, copes: spared},
		{
			what: "full disks everywhere", kind: adminapi.KindFullDisk, subject: "data directory", copes: w.led,
			set: func(on bool) {
				for _, m := range w.nodes {
					m.setFull(on)
				}
			},
		},
		{
			what: "a wrong clock", kind: adminapi.KindWrongClock, copes: w.led,
			set: func(on bool) {
				if n.clock.Off = 0; on {
					n.clock.Off = 25 * time.Hour
				}
			},
		},
	}
}

// setSlow makes each fsync take 600 ms, including the probe of an idle disk.
func (n *node) setSlow(on bool) {
	if n.slow = 0; on {
		n.slow = 600 * time.Millisecond
		n.fs.Inject(vfs.Rule{Ops: vfs.OpSync, Path: "probe", Sleep: func() { n.w.sleep(n.diskDelay()) }})
	}
}

// grownWithout reports whether a new node has received its shards. It fails the run if a shard with
// an ID of at least from has a replica on the dead node.
func (w *world) grownWithout(dead int32, from uint64) bool {
	image := w.image()
	for _, s := range image.Shards() {
		if _, member := s.Replica(dead); member && s.ID >= from {
			w.failf("shard %d was created with a replica on node %d, which was already dead", s.ID, dead)
		}
	}
	return len(image.Brokers()) == len(w.members()) && len(placement.MissingShards(image, params)) == 0
}

// led reports whether every running node knows the correct leader of every shard.
func (w *world) led() bool {
	for _, n := range w.members() {
		if !n.up {
			continue
		}
		if !n.serves() {
			return false
		}
		for _, s := range n.Image.Load().Shards() {
			told, err := n.LeaderOf(s.ID)
			if l := w.leaderOf(s.ID); err != nil || l == nil || l.ID() != told.ID {
				return false
			}
		}
	}
	return true
}
