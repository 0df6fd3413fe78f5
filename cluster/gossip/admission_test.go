package gossip

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// seeded opens a node with admission, as the broker does.
func seeded(t *testing.T, self Node, seeds ...string) *peer {
	t.Helper()
	return open(t, self, func(o *Options) { o.Admission = &Admission{Seeds: seeds} })
}

// nowhere is a seed that tests never dial.
const nowhere = "127.0.0.1:1"

// rejects has from contact to, and requires that to rejects it for the given reason.
func rejects(t *testing.T, to, from *peer, reason string) {
	t.Helper()
	require.NoError(t, from.exchange(to.Addr()))
	until(t, "rejected", func() bool { return find(to, func(e *Refused) bool { return strings.Contains(e.Reason, reason) }) })
	_, seen := to.sees(from.Self().Name)
	require.False(t, seen)
}

// A cluster that contacts the address of a missing member does not capture the new node there,
// whether the node waits for seeds, has none, or contacts that cluster as a remembered address.
func TestUnsolicitedClusterIsRejected(t *testing.T) {
	t.Parallel()
	for _, seeds := range [][]string{{nowhere}, nil} {
		member := seeded(t, Node{Name: "member", ClusterID: "ONE"}, nowhere)
		fresh := seeded(t, Node{Name: "fresh", Expect: 3}, seeds...)
		rejects(t, fresh, member, `has led to cluster "ONE"`)
		_, err := fresh.Join(t.Context(), []string{member.Addr()})
		require.ErrorIs(t, err, ErrForeignCluster)

		// It can still form its own cluster, and does not lead its peers to the other one.
		second := seeded(t, Node{Name: "second", Expect: 3}, fresh.Addr())
		second.join(fresh)
		until(t, "the new nodes meet", func() bool { _, ok := fresh.sees("second"); return ok })
		_, seen := second.sees("member")
		require.False(t, seen)
	}
}

func TestSeedsLeadToTheirCluster(t *testing.T) {
	t.Parallel()
	member := open(t, Node{Name: "member", ClusterID: "ONE"}, nil)
	first := seeded(t, Node{Name: "first"}, member.Addr())
	first.join(member)
	second := seeded(t, Node{Name: "second"}, first.Addr()) // by way of another new node
	second.join(first)
	everybodySeesEverybody(t, member, first, second)
	require.False(t, find(first, func(*Refused) bool { return true }))
}

// The node that all others name as their seed has no other way back after it has lost its disk.
func TestRendezvousNodeAcceptsNodesThatNameIt(t *testing.T) {
	t.Parallel()
	for name, member := range map[string]func(seed string) *peer{
		"by address":      func(seed string) *peer { return seeded(t, Node{Name: "m", ClusterID: "ONE"}, seed) },
		"earlier version": func(string) *peer { return open(t, Node{Name: "m", ClusterID: "ONE"}, nil) },
	} {
		fresh := seeded(t, Node{Name: "fresh", Expect: 3})
		m := member(fresh.Addr())
		m.join(fresh)
		until(t, name, func() bool { _, ok := fresh.sees("m"); return ok })
	}

	fresh := seeded(t, Node{Name: "fresh", Expect: 3})
	byName := strings.Replace(fresh.Addr(), "127.0.0.1", "localhost", 1)
	m := seeded(t, Node{Name: "m", ClusterID: "ONE"}, byName)
	_, err := m.Join(t.Context(), []string{byName})
	require.NoError(t, err)
	everybodySeesEverybody(t, fresh, m)

	for _, c := range []struct {
		self  Node
		seeds []string
	}{
		{self: Node{Name: "alone", Expect: 1}},
		{self: Node{Name: "named", Expect: 3, ClusterName: "new"}},
		{self: Node{Name: "seeded", Expect: 3}, seeds: []string{nowhere}},
	} {
		other := seeded(t, c.self, c.seeds...)
		rejects(t, other, seeded(t, Node{Name: "m", ClusterID: "ONE"}, other.Addr()), "has led to cluster")
	}
}

func TestFormerAndPromisedClustersAreAdmitted(t *testing.T) {
	t.Parallel()
	one := seeded(t, Node{Name: "one", ClusterID: "ONE"})
	two := seeded(t, Node{Name: "two", ClusterID: "TWO"})
	rejoining := open(t, Node{Name: "rejoining"}, func(o *Options) { o.Admission = &Admission{Seeds: []string{two.Addr()}, ClusterID: "ONE"} })
	_, err := rejoining.Join(t.Context(), []string{two.Addr()})
	require.ErrorContains(t, err, "belongs to cluster ONE")
	one.join(rejoining)
	until(t, "it meets its cluster", func() bool { _, ok := rejoining.sees("one"); return ok })

	founder := seeded(t, Node{Name: "founder"}, nowhere)
	founder.Promise("THREE")
	seeded(t, Node{Name: "three", ClusterID: "THREE"}).join(founder)
	until(t, "it meets the proposer", func() bool { _, ok := founder.sees("three"); return ok })
}

// Only two different names separate nodes, and only while the joining node has no cluster id.
func TestClusterNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		seed, joiner Node
		meet         bool
	}{
		{Node{ClusterID: "C", ClusterName: "a"}, Node{ClusterName: "a"}, true},
		{Node{ClusterID: "C", ClusterName: "a"}, Node{}, true},
		{Node{ClusterID: "C"}, Node{ClusterName: "a"}, true},
		{Node{ClusterID: "C"}, Node{ClusterID: "C", ClusterName: "a"}, true},
		{Node{ClusterID: "C", ClusterName: "a"}, Node{ClusterID: "C", ClusterName: "b"}, true},
		{Node{ClusterID: "C", ClusterName: "a"}, Node{ClusterName: "b"}, false},
		{Node{ClusterName: "a"}, Node{ClusterName: "b"}, false},
	} {
		c.seed.Name, c.joiner.Name = "seed", "joiner"
		seed := seeded(t, c.seed)
		joiner := seeded(t, c.joiner, seed.Addr())
		_, err := joiner.Join(t.Context(), []string{seed.Addr()})
		m, seen := joiner.sees("seed")
		require.Equal(t, c.meet, seen, "%+v: %v", c, err)
		if c.meet {
			require.NoError(t, err)
			require.Equal(t, seed.Self(), m.Node)
			continue
		}
		require.ErrorIs(t, err, ErrForeignCluster)
		require.ErrorContains(t, err, `this node has cluster name "b"`)
	}
}

// Facts that fitted before seeds were announced still do.
func TestSeedsYieldToLongFacts(t *testing.T) {
	t.Parallel()
	n := Node{Name: "a", BootEpoch: 1, Rack: strings.Repeat("r", 300)}
	b, err := n.Encode()
	require.NoError(t, err)
	n.Rack += strings.Repeat("r", MaxNodeBytes-len(b))
	require.Equal(t, n, seeded(t, n, nowhere).Self())
}
