package leaders

import (
	"maps"
	"slices"
	"time"
)

// Condition is how a node gets on, as it says itself in its announcements.
type Condition struct {
	// Delay is how long what the node leads has to wait for its disk or its actors, in
	// whole milliseconds; 0 if that is not worth a word.
	Delay time.Duration
	// Unreached are the nodes of the cluster to which it has no link, in order.
	Unreached []int32
}

func (c *Condition) equal(o *Condition) bool {
	return c.Delay == o.Delay && slices.Equal(c.Unreached, o.Unreached)
}

// nodeHealth is a node's condition and what follows from it beside those of the others.
type nodeHealth struct {
	Condition
	degraded bool      // another node serves clearly better
	since    time.Time // it has been so
	times    int       // that it was poor, as far as that is not forgiven
}

const (
	// delayMin is from when on a delay can make a node worse than another one.
	delayMin = 200 * time.Millisecond
	// delayRatio is how many times longer it has to be than the other one's: where all
	// disks are slow, nobody serves better.
	delayRatio = 4
	// degradedAfter is how long a node must be worse than another one before that counts. The
	// nodes do not notice in the same moment that one of them is gone.
	degradedAfter = 2 * time.Second
	// recoveryMin is how long a node must have served well before it gets leadership
	// back. It doubles each time, up to restMax: a disk that is slow only under the load
	// of a leader would otherwise take and lose it again and again.
	recoveryMin, recoveryMax = 10 * time.Second, 10 * time.Minute
	// silentFor is how long a node may send no heartbeat while it still answers those of
	// others: it hangs.
	silentFor = 3 * time.Second
	// backoffResetAfter is how long it takes until that is forgotten.
	backoffResetAfter = time.Hour
)

// SetCondition notes how this node gets on, and which nodes the cluster has. It is to be
// called about every second: it also notices who has fallen silent.
func (t *Table) SetCondition(nodeID int32, c Condition, nodes []int32, now time.Time) {
	c.Delay = c.Delay.Truncate(time.Millisecond)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.self = nodeID
	all := t.editable()
	changed := all.set(nodeID, &c)
	if changed {
		t.payload.Store(nil)
	}
	for id, s := range all {
		silence := now.Sub(t.heard[id]).Truncate(time.Second)
		switch {
		case id == nodeID:
		case !slices.Contains(nodes, id):
			changed = all.set(id, nil) || changed
		case silence >= silentFor && !slices.Contains(c.Unreached, id):
			s.Delay = silence
			changed = all.set(id, &s.Condition) || changed
		}
	}
	if changed {
		t.evaluate(all, now)
	}
}

// heardCondition takes what another node says of itself; nil if its program says nothing.
// The caller holds mu.
func (t *Table) heardCondition(node int32, c *Condition, now time.Time) {
	if t.heard == nil {
		t.heard = make(map[int32]time.Time)
	}
	t.heard[node] = now
	if known, ok := t.health()[node]; ok == (c != nil) && (!ok || known.equal(c)) {
		return // as nearly always
	}
	all := t.editable()
	all.set(node, c)
	t.evaluate(all, now)
}

// healthByNode are those of the nodes that tell how they get on.
type healthByNode map[int32]nodeHealth

// editable returns a copy.
func (t *Table) editable() healthByNode {
	if all := maps.Clone(t.health()); all != nil {
		return all
	}
	return make(healthByNode)
}

// set replaces a node's condition, or forgets it if there is none. It tells if that is new.
func (all healthByNode) set(node int32, c *Condition) bool {
	s, known := all[node]
	if c == nil {
		delete(all, node)
		return known
	}
	if known && s.equal(c) {
		return false
	}
	s.Condition = *c
	all[node] = s
	return true
}

// evaluate publishes standings after it has judged all nodes anew. The caller holds mu.
func (t *Table) evaluate(all healthByNode, now time.Time) {
	for id, s := range all {
		poor := t.isDegraded(all, id)
		if poor == s.degraded {
			continue
		}
		lasted := now.Sub(s.since)
		switch {
		case poor && lasted > backoffResetAfter:
			s.times = 0
		case !poor && lasted >= degradedAfter:
			s.times++
		}
		s.degraded, s.since = poor, now
		all[id] = s
	}
	t.conditions.Store(&all)
	t.notify()
}

// healthByNode returns the present ones, which nobody may change.
func (t *Table) health() healthByNode {
	if p := t.conditions.Load(); p != nil {
		return *p
	}
	return nil
}

// isDegraded tells if a node that is reached from here serves clearly better than this one.
func (t *Table) isDegraded(all healthByNode, node int32) bool {
	gone := all[t.self].Unreached
	for other := range all {
		if other != node && !slices.Contains(gone, other) && healthier(all, other, node, nil) {
			return true
		}
	}
	return false
}

// Healthier tells if node a would serve a shard clearly better than node b, and has done
// so for a while: it is much quicker or reaches more of the shard's members, and is not
// worse in the other respect. Whoever hands leadership on by that comes to an end: of no
// ring of nodes is each one fitter than the one before it. It takes no lock.
func (t *Table) Healthier(a, b int32, members []int32, now time.Time) bool {
	all := t.health()
	s := all[b]
	return s.degraded && now.Sub(s.since) >= degradedAfter && healthier(all, a, b, members)
}

// healthier compares two nodes for a shard with these members; nil stands for all nodes.
func healthier(all healthByNode, a, b int32, members []int32) bool {
	if _, told := all[a]; !told {
		return false
	}
	misses := func(node int32) (n int) {
		for _, m := range all[node].Unreached {
			// What is between the two is the same for both, but they notice one after the other.
			if m != a && m != b && (members == nil || slices.Contains(members, m)) {
				n++
			}
		}
		return n
	}
	quicker := func(x, y int32) bool {
		return all[y].Delay >= delayMin && all[x].Delay*delayRatio <= all[y].Delay
	}
	ma, mb := misses(a), misses(b)
	return quicker(a, b) && ma <= mb || ma < mb && !quicker(b, a)
}

// Recovered tells if a node has served well for long enough to be given leadership. It
// takes no lock.
func (t *Table) Recovered(node int32, now time.Time) bool {
	s := t.health()[node]
	if s.degraded || s.times == 0 {
		return !s.degraded
	}
	rest := recoveryMin
	for n := 1; n < s.times && rest < recoveryMax; n++ {
		rest *= 2
	}
	return now.Sub(s.since) >= min(rest, recoveryMax)
}

// DegradedFor returns how long a node has served clearly worse than another one, 0 if it does
// not. It takes no lock.
func (t *Table) DegradedFor(node int32, now time.Time) time.Duration {
	if s := t.health()[node]; s.degraded {
		return now.Sub(s.since)
	}
	return 0
}

// Via returns a node that has links to this one and to another, which this one does not
// reach; 0 if there is none. It takes no lock.
func (t *Table) Via(self, node int32) int32 {
	all := t.health()
	gone := all[self].Unreached
	for _, id := range slices.Sorted(maps.Keys(all)) {
		s := all[id]
		if id != self && id != node && !slices.Contains(gone, id) && !slices.Contains(s.Unreached, node) && !slices.Contains(s.Unreached, self) {
			return id
		}
	}
	return 0
}
