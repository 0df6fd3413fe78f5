package gossip

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// TestDeathAndRestartElsewhere: a node that vanishes without a word is reported
// gone by all others; its next life, at another port, is the only one they show.
func TestDeathAndRestartElsewhere(t *testing.T) {
	a := open(t, Node{Name: "a"}, suspicious)
	b := open(t, Node{Name: "b"}, suspicious)
	c := open(t, Node{Name: "c", BootEpoch: 7}, suspicious)
	b.join(a)
	c.join(a)
	everybodySeesEverybody(t, a, b, c)

	old := c.Addr()
	require.NoError(t, c.Shutdown())
	for _, p := range []*peer{a, b} {
		until(t, "c is gone", func() bool {
			return find(p, func(e *Gone) bool { return e.Member.Name == "c" && e.Member.Health != HealthStopping })
		})
	}
	again := open(t, Node{Name: "c", BootEpoch: 8}, suspicious)
	require.NotEqual(t, old, again.Addr())
	again.join(b)
	everybodySeesEverybody(t, a, b, again)
	for _, p := range []*peer{a, b} {
		m, _ := p.sees("c")
		require.Equal(t, uint64(8), m.BootEpoch)
		require.Equal(t, again.Addr(), m.Addr)
	}
}

// TestRestartBeforeItIsNoticed: peers still show the former life at its old
// address and refuse the new one; Join waits for them instead of giving up.
func TestRestartBeforeItIsNoticed(t *testing.T) {
	a := open(t, Node{Name: "a"}, suspicious)
	c := open(t, Node{Name: "c", BootEpoch: 7}, suspicious)
	c.join(a)
	everybodySeesEverybody(t, a, c)
	require.NoError(t, c.Shutdown())
	again := open(t, Node{Name: "c", BootEpoch: 8}, suspicious)
	again.join(a)
	until(t, "a sees the new life", func() bool { m, ok := a.sees("c"); return ok && m.BootEpoch == 8 })
	require.False(t, find(again, func(e *Conflict) bool { return e.Fatal }))
}

// TestRestartAtTheSameAddress: memberlist alone reports nothing; the boot epoch does.
func TestRestartAtTheSameAddress(t *testing.T) {
	a := open(t, Node{Name: "a"}, nil)
	c := open(t, Node{Name: "c", BootEpoch: 7}, nil)
	c.join(a)
	everybodySeesEverybody(t, a, c)
	addr := c.Addr()
	require.NoError(t, c.Shutdown())
	again := open(t, Node{Name: "c", BootEpoch: 8}, func(o *Options) { o.BindAddr = addr })
	again.join(a)
	until(t, "a sees the new life", func() bool { m, ok := a.sees("c"); return ok && m.BootEpoch == 8 })
}

// TestLeaveIsToldApartFromDeath by the health in the last facts.
func TestLeaveIsToldApartFromDeath(t *testing.T) {
	a := open(t, Node{Name: "a"}, nil)
	b := open(t, Node{Name: "b", Health: HealthReady}, nil)
	b.join(a)
	everybodySeesEverybody(t, a, b)
	require.NoError(t, b.Leave(patience))
	require.NoError(t, b.Leave(patience), "leaving twice is nothing")
	until(t, "b has left", func() bool {
		return find(a, func(e *Gone) bool { return e.Member.Name == "b" && e.Member.Health == HealthStopping })
	})
	require.NoError(t, b.Shutdown())
	require.NoError(t, b.Shutdown())
	require.ErrorIs(t, b.Leave(time.Second), ErrClosed)
	require.ErrorIs(t, b.Update(b.Self()), ErrClosed)
	_, err := b.Join(t.Context(), []string{a.Addr()})
	require.ErrorIs(t, err, ErrClosed)
}

// TestLeaveTogether: nodes that leave in the same moment cannot hear each other's
// goodbye to the end, and that is no error.
func TestLeaveTogether(t *testing.T) {
	var peers []*peer
	for i := range 3 {
		peers = append(peers, open(t, Node{Name: fmt.Sprintf("n%d", i)}, nil))
	}
	peers[1].join(peers[0])
	peers[2].join(peers[0])
	everybodySeesEverybody(t, peers...)
	left := make(chan error)
	for _, p := range peers {
		go func() { left <- p.Leave(300 * time.Millisecond) }()
	}
	for range peers {
		require.NoError(t, <-left)
	}
}

// TestUpdateReachesPeers, and what may not change is refused.
func TestUpdateReachesPeers(t *testing.T) {
	a := open(t, Node{Name: "a"}, nil)
	b := open(t, Node{Name: "b"}, nil)
	b.join(a)
	n := b.Self()
	n.ClusterID, n.NodeID, n.Health = "C", 4, HealthReady
	require.NoError(t, b.Update(n))
	until(t, "a knows", func() bool { m, ok := a.sees("b"); return ok && m.Node == n })

	for _, change := range []func(*Node){
		func(n *Node) { n.Name = "x" },
		func(n *Node) { n.BootEpoch++ },
		func(n *Node) { n.ClusterID = "D" },
		func(n *Node) { n.ClusterID = "" },
		func(n *Node) { n.Rack = strings.Repeat("r", MaxNodeBytes) },
		func(n *Node) { n.RaftAddr = "0.0.0.0:1" },
	} {
		bad := n
		change(&bad)
		require.Error(t, b.Update(bad))
		require.Equal(t, n, b.Self())
	}
}

// TestForeignClusterIsRefused: nodes of two clusters do not mix, and both sides
// learn why, in words.
func TestForeignClusterIsRefused(t *testing.T) {
	a := open(t, Node{Name: "a", ClusterID: "ONE"}, nil)
	b := open(t, Node{Name: "b", ClusterID: "TWO"}, nil)
	n, err := b.Join(t.Context(), []string{a.Addr()})
	require.Zero(t, n)
	require.ErrorIs(t, err, ErrForeignCluster)
	require.ErrorContains(t, err, "belongs to cluster TWO")
	require.ErrorContains(t, err, "node a at "+a.Addr()+" to cluster ONE")
	for _, p := range []*peer{a, b} {
		until(t, "the refusal is reported", func() bool { return find(p, func(e *Refused) bool { return e.Addr != "" }) })
		members, _ := p.Members()
		require.Empty(t, members)
	}
	// Once per peer in a while.
	for range 3 {
		_, err = b.Join(t.Context(), []string{a.Addr()})
		require.ErrorIs(t, err, ErrForeignCluster)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	require.Equal(t, 1, strings.Count(b.logged.String(), "gossip peer rejected"))
}

// TestNodeWithoutClusterBridgesNothing: it may meet either, and then counts as one of them.
func TestNodeWithoutClusterBridgesNothing(t *testing.T) {
	one := open(t, Node{Name: "one", ClusterID: "ONE"}, nil)
	two := open(t, Node{Name: "two", ClusterID: "TWO"}, nil)
	fresh := open(t, Node{Name: "fresh"}, nil)
	fresh.join(one)
	everybodySeesEverybody(t, one, fresh)
	for _, join := range []func() (int, error){
		func() (int, error) { return fresh.Join(t.Context(), []string{two.Addr()}) },
		func() (int, error) { return two.Join(t.Context(), []string{fresh.Addr()}) },
	} {
		_, err := join()
		require.ErrorIs(t, err, ErrForeignCluster)
	}
	other := open(t, Node{Name: "other"}, nil)
	other.join(two)
	_, err := other.Join(t.Context(), []string{fresh.Addr()})
	require.ErrorIs(t, err, ErrForeignCluster, "neither has an id, but their company has")
	everybodySeesEverybody(t, one, fresh)
	everybodySeesEverybody(t, two, other)
}

// TestLateDifferenceSeparates: two nodes met without ids and become members of
// different clusters; each is gone for the other from then on.
func TestLateDifferenceSeparates(t *testing.T) {
	a := open(t, Node{Name: "a"}, nil)
	b := open(t, Node{Name: "b"}, nil)
	b.join(a)
	everybodySeesEverybody(t, a, b)
	n := a.Self()
	n.ClusterID = "ONE"
	require.NoError(t, a.Update(n))
	until(t, "b knows", func() bool { m, _ := b.sees("a"); return m.ClusterID == "ONE" })
	n = b.Self()
	n.ClusterID = "TWO"
	require.NoError(t, b.Update(n))
	for p, other := range map[*peer]string{a: "b", b: "a"} {
		until(t, "foreign", func() bool {
			return find(p, func(e *Gone) bool { return e.Foreign && e.Member.Name == other })
		})
		_, there := p.sees(other)
		require.False(t, there)
	}
}

// TestTakenNameIsFatalForTheNewcomer and only for it.
func TestTakenNameIsFatalForTheNewcomer(t *testing.T) {
	a := open(t, Node{Name: "a", BootEpoch: 1}, nil)
	first := open(t, Node{Name: "x", BootEpoch: 5}, nil)
	first.join(a)
	second := open(t, Node{Name: "x", BootEpoch: 6}, nil)
	_, err := second.Join(t.Context(), []string{a.Addr()})
	require.ErrorIs(t, err, ErrNameTaken)
	require.ErrorContains(t, err, first.Addr())
	require.ErrorContains(t, err, second.Addr())
	require.True(t, find(second, func(e *Conflict) bool {
		return e.Fatal && e.Name == "x" && e.Ours == second.Addr() && e.Theirs == first.Addr()
	}))
	require.False(t, find(first, func(e *Conflict) bool { return e.Fatal }))
	m, _ := a.sees("x")
	require.Equal(t, first.Addr(), m.Addr)
	// Meeting the other one itself says the same.
	third := open(t, Node{Name: "x", BootEpoch: 7}, nil)
	_, err = third.Join(t.Context(), []string{first.Addr()})
	require.ErrorIs(t, err, ErrNameTaken)
}

// TestEqualEpochsAreTwoNodes: a cloned disk has the same name and boot epoch;
// the address tells them apart.
func TestEqualEpochsAreTwoNodes(t *testing.T) {
	a := open(t, Node{Name: "a"}, nil)
	first := open(t, Node{Name: "x", BootEpoch: 5}, nil)
	first.join(a)
	clone := open(t, Node{Name: "x", BootEpoch: 5}, nil)
	_, err := clone.Join(t.Context(), []string{a.Addr()})
	require.ErrorIs(t, err, ErrNameTaken)
}

func newKey(t *testing.T) []byte {
	k := make([]byte, 32)
	_, err := rand.Read(k)
	require.NoError(t, err)
	return k
}

// TestKeyMismatchIsClear in all three ways.
func TestKeyMismatchIsClear(t *testing.T) {
	with := func(k ...[]byte) func(*Options) { return func(o *Options) { o.Keys = k } }
	plain := open(t, Node{Name: "plain"}, nil)
	one := open(t, Node{Name: "one"}, with(newKey(t)))
	two := open(t, Node{Name: "two"}, with(newKey(t)))
	for _, pair := range [][2]*peer{{plain, one}, {one, plain}, {one, two}} {
		_, err := pair[0].Join(t.Context(), []string{pair[1].Addr()})
		require.ErrorIs(t, err, ErrKeys)
	}
	labelled := open(t, Node{Name: "labelled"}, func(o *Options) { o.Label = "other" })
	_, err := labelled.Join(t.Context(), []string{plain.Addr()})
	require.ErrorIs(t, err, ErrNoAnswer)
	require.Error(t, plain.SetKeys([][]byte{newKey(t)}))
	_, err = Open(Options{BindAddr: "127.0.0.1:0", Self: Node{Name: "k", BootEpoch: 1}, Keys: [][]byte{make([]byte, 5)}})
	require.ErrorContains(t, err, "16, 24 or 32")
}

// TestKeyRotation: add everywhere, use everywhere, remove everywhere; then only
// the new key opens the door.
func TestKeyRotation(t *testing.T) {
	old, spare, next := newKey(t), newKey(t), newKey(t)
	keys := func(o *Options) { o.Keys = [][]byte{old, spare} }
	peers := []*peer{open(t, Node{Name: "a"}, keys), open(t, Node{Name: "b"}, keys), open(t, Node{Name: "c"}, keys)}
	peers[1].join(peers[0])
	peers[2].join(peers[0])
	everybodySeesEverybody(t, peers...)
	for _, step := range [][][]byte{{old, spare, next}, {next, spare, old}, {next, spare}} {
		for _, p := range peers {
			require.Error(t, p.SetKeys([][]byte{next, make([]byte, 5)}))
			require.NoError(t, p.SetKeys(step))
			require.Equal(t, step, p.keyring.GetKeys())
		}
	}
	d := open(t, Node{Name: "d"}, func(o *Options) { o.Keys = [][]byte{next} })
	d.join(peers[1])
	everybodySeesEverybody(t, append(peers, d)...)
	late := open(t, Node{Name: "late"}, func(o *Options) { o.Keys = [][]byte{old} })
	_, err := late.Join(t.Context(), []string{peers[0].Addr()})
	require.ErrorIs(t, err, ErrKeys)
}

// TestPartitionHealsByJoin and not by itself.
func TestPartitionHealsByJoin(t *testing.T) {
	a := open(t, Node{Name: "a"}, suspicious)
	b := open(t, Node{Name: "b"}, suspicious)
	c := open(t, Node{Name: "c"}, suspicious)
	b.join(a)
	c.join(a)
	everybodySeesEverybody(t, a, b, c)
	a.faults.Cut(c.Addr())
	b.faults.Cut(c.Addr())
	c.faults.Cut(a.Addr(), b.Addr())
	for _, p := range []*peer{a, b} {
		until(t, "c is gone", func() bool { _, ok := p.sees("c"); return !ok })
	}
	until(t, "c is alone", func() bool { m, _ := c.Members(); return len(m) == 0 })
	_, err := c.Join(t.Context(), []string{a.Addr()})
	require.Error(t, err)
	for _, p := range []*peer{a, b, c} {
		p.faults.Heal()
	}
	c.join(b)
	everybodySeesEverybody(t, a, b, c)
}

// TestOneWayCutIsSurvived: packets from c do not arrive, but the TCP ping
// fallback and indirect probes may; whatever happens, after healing and a join
// everybody is back.
func TestOneWayCutIsSurvived(t *testing.T) {
	change := func(o *Options) {
		suspicious(o)
		o.Profile.PushPullInterval = time.Hour // a would deny again and again that it is gone
	}
	a := open(t, Node{Name: "a"}, change)
	c := open(t, Node{Name: "c"}, change)
	c.join(a)
	everybodySeesEverybody(t, a, c)
	c.faults.Cut(a.Addr())
	until(t, "c gives up on a", func() bool { m, _ := c.Members(); return len(m) == 0 })
	c.faults.Heal()
	c.join(a)
	everybodySeesEverybody(t, a, c)
}

// TestJoinNamesWhatFailed: each address has its reason, names are resolved, and
// we ourselves are no peer.
func TestJoinNamesWhatFailed(t *testing.T) {
	a := open(t, Node{Name: "a"}, nil)
	b := open(t, Node{Name: "b"}, nil)
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	nobody := closed.Addr().String()
	require.NoError(t, closed.Close())
	_, port, err := net.SplitHostPort(a.Addr())
	require.NoError(t, err)

	n, err := b.Join(t.Context(), []string{nobody, "localhost:" + port, "nonsense", "host:99999", "no-such-host.invalid:1", b.Addr()})
	require.Equal(t, 1, n)
	var failed *JoinError
	require.ErrorAs(t, err, &failed)
	var failures []string
	for _, f := range failed.Failures {
		failures = append(failures, f.Addr)
		require.Error(t, f.Err)
		require.ErrorContains(t, err, f.Addr)
	}
	require.Equal(t, []string{nobody, "nonsense", "host:99999", "no-such-host.invalid:1"}, failures)
	everybodySeesEverybody(t, a, b)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = b.Join(ctx, []string{a.Addr()})
	require.ErrorIs(t, err, context.Canceled)
}

// TestGarbageIsSurvived: whoever talks nonsense to the port changes nothing.
func TestGarbageIsSurvived(t *testing.T) {
	reg := prometheus.NewRegistry()
	a := open(t, Node{Name: "a"}, func(o *Options) { o.Registerer = reg })
	b := open(t, Node{Name: "b"}, nil)
	for _, network := range []string{"tcp", "udp"} {
		conn, err := net.Dial(network, a.Addr())
		require.NoError(t, err)
		_, err = io.WriteString(conn, "GET / HTTP/1.1\r\n\r\n")
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}
	// Facts of a later or broken version.
	c := open(t, Node{Name: "c"}, nil)
	mine := *c.table.self.Load()
	mine.meta = []byte{0xff, 1, 2, 3}
	c.table.self.Store(&mine)
	require.NoError(t, c.list.UpdateNode(time.Second))
	_, err := c.list.Join([]string{a.Addr()})
	require.NoError(t, err)
	until(t, "the unreadable node is refused", func() bool {
		return find(a, func(e *Refused) bool {
			return e.Peer == "c" && strings.Contains(e.Reason, "cannot decode the attributes")
		})
	})
	b.join(a)
	until(t, "a sees b", func() bool { _, ok := a.sees("b"); return ok })
	_, there := a.sees("c")
	require.False(t, there)
	families, err := reg.Gather()
	require.NoError(t, err)
	require.Len(t, families, 3)
	_, err = Open(Options{BindAddr: "127.0.0.1:0", Self: Node{Name: "k", BootEpoch: 1}, Registerer: reg})
	require.ErrorContains(t, err, "register gossip metrics")
}

func TestJoinErrorsUnwrap(t *testing.T) {
	err := error(&JoinError{Failures: []JoinFailure{{"x", io.EOF}, {"y", classify(errors.New("EOF"))}}})
	require.ErrorIs(t, err, io.EOF)
	require.ErrorIs(t, err, ErrNoAnswer)
}
