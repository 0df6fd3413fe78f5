package leaders_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/actors/control/leaders"
)

// nodes are tables that hear each other where there is a link.
type nodes struct {
	t      *testing.T
	tables map[int32]*leaders.Table
	ids    []int32
	cut    map[[2]int32]bool
	delay  map[int32]time.Duration
	hangs  int32 // says nothing and answers
	now    time.Time
}

func newNodes(t *testing.T, n int32) *nodes {
	ns := &nodes{t: t, tables: map[int32]*leaders.Table{}, cut: map[[2]int32]bool{}, delay: map[int32]time.Duration{}, now: noon}
	for id := int32(1); id <= n; id++ {
		ns.ids = append(ns.ids, id)
		ns.tables[id] = new(leaders.Table)
	}
	return ns
}

func (n *nodes) cutLink(a, b int32, cut bool) { n.cut[[2]int32{min(a, b), max(a, b)}] = cut }

func (n *nodes) linked(a, b int32) bool { return !n.cut[[2]int32{min(a, b), max(a, b)}] }

// pass has all nodes tell each other how they are for a while.
func (n *nodes) pass(d time.Duration) {
	for end := n.now.Add(d); n.now.Before(end); n.now = n.now.Add(time.Second) {
		for _, id := range n.ids {
			c := leaders.Condition{Delay: n.delay[id]}
			for _, o := range n.ids {
				if o != id && !n.linked(id, o) {
					c.Unreached = append(c.Unreached, o)
				}
			}
			n.tables[id].SetCondition(id, c, n.ids, n.now)
		}
		for range 2 { // what is passed on takes a second round
			for _, from := range n.ids {
				for _, to := range n.ids {
					if from != to && from != n.hangs && n.linked(from, to) {
						_, err := n.tables[to].Heard(n.tables[from].Announcement(from), n.now)
						require.NoError(n.t, err)
					}
				}
			}
		}
	}
}

// Goal: R9: who is cut off from a leader hears of it from a third node as long as that one
// reaches it, whatever their number, and not of one that is gone.
func TestR9LeadersAreHeardOfFromOthers(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 4)
	n.cutLink(1, 2, true)
	n.tables[1].SetOwn(7, 3, true)
	n.tables[1].SetMeta(1, 9)
	n.pass(time.Second)
	for shard, term := range map[uint64]uint64{7: 3, 1: 9} {
		l, ok := n.tables[2].Known(2, shard, 2)
		require.True(t, ok)
		require.Equal(t, leaders.Leader{NodeID: 1, Term: term}, l)
		_, ok = n.tables[2].Known(2, shard, term+1)
		require.False(t, ok, "the own replica knows better")
	}
	require.EqualValues(t, 3, n.tables[1].Via(2, 1)|n.tables[2].Via(2, 1))
	n.tables[1].SetOwn(7, 3, false)
	n.pass(time.Second)
	_, ok := n.tables[3].Known(3, 7, 2)
	require.False(t, ok, "it leads no more")
	n.tables[1].SetOwn(7, 3, true)
	n.pass(time.Second)
	_, ok = n.tables[3].Known(3, 7, 2)
	require.True(t, ok)
	n.cutLink(1, 3, true)
	n.pass(time.Second)
	_, ok = n.tables[2].Known(2, 7, 2)
	require.True(t, ok, "the fourth node still reaches it")
	n.cutLink(1, 4, true)
	n.pass(time.Second)
	_, ok = n.tables[2].Known(2, 7, 2)
	require.False(t, ok, "nobody reaches it")
	require.EqualValues(t, 3, n.tables[2].LastTerm(7), "its term is not forgotten")
	n.tables[1].SetOwn(7, 3, false)
	require.EqualValues(t, 3, n.tables[1].LastTerm(7))
	require.Zero(t, n.tables[1].LastTerm(8))
}

// Goal: a node with a slow disk or without a link that others have is outdone by those, in
// everybody's eyes, not at once, and not if all of them are slow or miss the same node.
func TestFitterNodes(t *testing.T) {
	t.Parallel()
	all := []int32{1, 2, 3}
	for name, c := range map[string]struct {
		fault func(*nodes)
		poor  []int32
	}{
		"healthy":        {func(*nodes) {}, nil},
		"slow disk":      {func(n *nodes) { n.delay[2] = time.Second }, []int32{2}},
		"a little slow":  {func(n *nodes) { n.delay[2] = 150 * time.Millisecond }, nil},
		"all are slow":   {func(n *nodes) { n.delay[1], n.delay[2], n.delay[3] = time.Second, 2*time.Second, time.Second }, nil},
		"two are slow":   {func(n *nodes) { n.delay[1], n.delay[2] = time.Second, 2*time.Second }, []int32{1, 2}},
		"cut link":       {func(n *nodes) { n.cutLink(1, 2, true) }, []int32{1, 2}},
		"dead node":      {func(n *nodes) { n.cutLink(1, 2, true); n.cutLink(3, 2, true) }, nil},
		"says nothing":   {func(n *nodes) { n.hangs = 2 }, []int32{2}},
		"slow in middle": {func(n *nodes) { n.cutLink(1, 2, true); n.delay[3] = time.Second }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 3)
			n.pass(10 * time.Second)
			c.fault(n)
			outdone := func(seenBy, node int32) bool {
				return slices.ContainsFunc(all, func(o int32) bool { return n.tables[seenBy].Healthier(o, node, all, n.now) })
			}
			n.pass(time.Second)
			for _, id := range all {
				require.False(t, outdone(id, id), "it may pass")
			}
			n.pass(9 * time.Second)
			for _, id := range all {
				if name == "dead node" && id == 2 {
					continue // nobody asks it
				}
				seenBy := id
				if id == n.hangs {
					seenBy = 1 // it cannot tell
				}
				require.Equal(t, slices.Contains(c.poor, id), outdone(seenBy, id), "node %d", id)
				require.Equal(t, !slices.Contains(c.poor, id), n.tables[seenBy].Recovered(id, n.now), "node %d", id)
				require.Equal(t, slices.Contains(c.poor, id), n.tables[seenBy].DegradedFor(id, n.now) > 0, "node %d", id)
			}
		})
	}
}

// Goal: each time that a node served badly it waits longer until it is given leadership
// again, and a good hour later that is forgotten.
func TestRestGrows(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 3)
	n.pass(10 * time.Second)
	rest := func() (seconds int) {
		n.delay[2] = time.Second
		n.pass(5 * time.Second)
		n.delay[2] = 0
		n.pass(time.Second)
		for ; !n.tables[1].Recovered(2, n.now); seconds++ {
			n.pass(time.Second)
		}
		return seconds
	}
	last := rest()
	require.InDelta(t, 10, last, 1)
	for range 4 {
		next := rest()
		require.InDelta(t, 2*last, next, 2)
		last = next
	}
	for range 5 {
		rest()
	}
	require.InDelta(t, 600, rest(), 1)
	n.pass(2 * time.Hour)
	require.InDelta(t, 10, rest(), 1)
}

// Goal: leadership that follows Healthier comes to rest, whatever links and disks are broken.
func TestFitterHasNoRing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		n := newNodes(t, rapid.Int32Range(2, 6).Draw(r, "nodes"))
		for _, a := range n.ids {
			n.delay[a] = time.Duration(rapid.SampledFrom([]int{0, 100, 200, 400, 800, 3200, 12800}).Draw(r, "delay")) * time.Millisecond
			for b := a + 1; int(b) <= len(n.ids); b++ {
				n.cutLink(a, b, rapid.IntRange(0, 3).Draw(r, "link") == 0)
			}
		}
		n.pass(5 * time.Second)
		for _, leader := range n.ids {
			for hops := 0; ; hops++ {
				require.LessOrEqual(r, hops, len(n.ids), "leadership goes round")
				next := slices.IndexFunc(n.ids, func(o int32) bool {
					return n.linked(leader, o) && n.tables[leader].Healthier(o, leader, n.ids, n.now)
				})
				if next < 0 {
					break
				}
				leader = n.ids[next]
			}
		}
	})
}
