package leaders

import (
	"maps"
	"slices"
	"time"
)

// Condition is the health that a node reports in its announcements.
type Condition struct {
	// Delay is how long the shards that the node leads wait for its disk or its actors, in whole
	// milliseconds; 0 if negligible.
	Delay time.Duration
	// Unreached lists the nodes to which it has no link, sorted.
	Unreached []int32
}

func (c *Condition) equal(o *Condition) bool {
	return c.Delay == o.Delay && slices.Equal(c.Unreached, o.Unreached)
}

// nodeHealth is a node's condition and the result of comparing it with the other nodes.
type nodeHealth struct {
	Condition
	degraded bool      // another node is clearly healthier
	since    time.Time // when degraded last changed
	times    int       // recent degradations, for the recovery backoff
}

const (
	// delayMin is the smallest delay that can make a node degraded.
	delayMin = 200 * time.Millisecond
	// delayRatio is how many times longer the delay must be than another node's. If all disks are
	// slow, no node is degraded.
	delayRatio = 4
	// degradedAfter is how long a node must be degraded before leadership moves. The nodes do not
	// all notice a failed peer at the same moment.
	degradedAfter = 2 * time.Second
	// recoveryMin is how long a node must be healthy before it regains leadership. The time doubles
	// with each degradation, up to recoveryMax; otherwise a disk that is slow only under a leader's
	// load would make leadership flap.
	recoveryMin, recoveryMax = 10 * time.Second, 10 * time.Minute
	// silentFor is how long a node that still answers heartbeats may send none of its own before it
	// counts as hanging.
	silentFor = 3 * time.Second
	// backoffResetAfter is how long a node must be healthy for the recovery backoff to reset.
	backoffResetAfter = time.Hour
)

// SetCondition records this node's condition and the cluster's current nodes. Call it about once a
// second: it also detects nodes that have stopped sending announcements.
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

// heardCondition records the condition that another node announced; c is nil if its version
// announces none. The caller holds mu.
func (t *Table) heardCondition(node int32, c *Condition, now time.Time) {
	if t.heard == nil {
		t.heard = make(map[int32]time.Time)
	}
	t.heard[node] = now
	if known, ok := t.health()[node]; ok == (c != nil) && (!ok || known.equal(c)) {
		return // the common case
	}
	all := t.editable()
	all.set(node, c)
	t.evaluate(all, now)
}

// healthByNode holds the health of the nodes that announce a condition.
type healthByNode map[int32]nodeHealth

// editable returns a copy of the current health map.
func (t *Table) editable() healthByNode {
	if all := maps.Clone(t.health()); all != nil {
		return all
	}
	return make(healthByNode)
}

// set replaces a node's condition, or removes it if c is nil. It reports whether anything changed.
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

// evaluate recomputes which nodes are degraded and publishes the result. The caller holds mu.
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

// health returns the current health map, which must not be modified.
func (t *Table) health() healthByNode {
	if p := t.conditions.Load(); p != nil {
		return *p
	}
	return nil
}

// isDegraded reports whether some node that is reachable from here is clearly healthier than node.
func (t *Table) isDegraded(all healthByNode, node int32) bool {
	gone := all[t.self].Unreached
	for other := range all {
		if other != node && !slices.Contains(gone, other) && healthier(all, other, node, nil) {
			return true
		}
	}
	return false
}

// Healthier reports whether node a is clearly a better leader for a shard than node b, which has
// been degraded for degradedAfter: a is much faster or reaches more of the shard's members, and is
// no worse in the other respect. The relation has no cycles, so transfers based on it terminate. It
// takes no lock.
func (t *Table) Healthier(a, b int32, members []int32, now time.Time) bool {
	all := t.health()
	s := all[b]
	return s.degraded && now.Sub(s.since) >= degradedAfter && healthier(all, a, b, members)
}

// healthier compares two nodes for a shard with these members; nil means all nodes.
func healthier(all healthByNode, a, b int32, members []int32) bool {
	if _, told := all[a]; !told {
		return false
	}
	misses := func(node int32) (n int) {
		for _, m := range all[node].Unreached {
			// Ignore the link between a and b: it affects both, but they notice at different times.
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

// Recovered reports whether a node has been healthy long enough to receive leadership. It takes no
// lock.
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

// DegradedFor returns how long a node has been degraded, or 0 if it is not. It takes no lock.
func (t *Table) DegradedFor(node int32, now time.Time) time.Duration {
	if s := t.health()[node]; s.degraded {
		return now.Sub(s.since)
	}
	return 0
}

// Via returns a node that has links to both self and node, for use when those two have no direct
// link, or 0 if there is none. It takes no lock.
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
