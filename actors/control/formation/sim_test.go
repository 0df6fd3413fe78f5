package formation_test

import (
	"cmp"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/control/formation"
	"chronik/actors/runtime"
)

// world is a number of nodes with a gossip that is late and a network that
// loses calls. What a node has decided survives its crashes, nothing else does.
type world struct {
	sim      *runtime.Sim
	nodes    []*node
	clusters map[string][]formation.Founder // as the clusters' metadata says
	calm     bool
	fragile  bool // the first node that decides dies at once
	left     int  // clusters that were never one
	ids      int
	err      error
}

type node struct {
	w       *world
	name    string
	expect  int
	system  *runtime.System
	ref     *runtime.Ref
	boots   int
	up      bool
	member  *formation.Membership
	company string // the cluster that it sees, while it has none
	decided int
}

var errLost = errors.New("lost")

func newWorld(seed uint64, members, joiners int) *world {
	policy := runtime.Uniform
	if seed%2 == 1 {
		policy = runtime.Priorities
	}
	w := &world{sim: runtime.NewSim(seed, runtime.SimOptions{Policy: policy}), clusters: make(map[string][]formation.Founder)}
	for i := range members + joiners {
		n := &node{w: w, name: fmt.Sprintf("n%d", i)}
		if i < members {
			n.expect = members
		}
		w.nodes = append(w.nodes, n)
		n.start()
	}
	return w
}

func (n *node) start() {
	n.boots++
	n.up = true
	n.system = n.w.sim.NewSystem(fmt.Sprintf("%s-%d", n.name, n.boots))
	if n.member != nil {
		n.ref = nil
		n.w.gossip()
		return // the broker does not ask again
	}
	boot := n.boots
	var err error
	n.ref, err = n.system.Spawn(runtime.Props{Name: "formation", New: func() runtime.Actor {
		return formation.New(formation.Options{
			Self: n.name, Expect: n.expect, Peers: peers{n},
			NewClusterID: func() string { n.w.ids++; return fmt.Sprintf("c%d", n.w.ids) },
			Decided: func(m formation.Membership) {
				if n.boots != boot {
					return
				}
				n.decided++
				n.member = &m
				if len(m.Founders) > 0 && m.Founders[0].Name == n.name {
					n.w.clusters[m.ClusterID] = m.Founders
				}
				if n.w.fragile {
					n.w.fragile = false
					n.w.sim.After(0, "crash", n.crash)
					n.w.sim.After(n.w.delay()*8, "restart", n.start)
					return
				}
				n.w.gossip()
			},
			Status: func(string) {}, Resume: func(*runtime.Ref) { n.w.gossip() },
		})
	}})
	if err != nil {
		n.w.err = err
	}
	n.w.gossip()
}

func (n *node) crash() {
	n.up = false
	n.w.sim.Crash(n.system)
	n.w.gossip()
}

// gossip lets every node see every node, each at a time of its own.
func (w *world) gossip() {
	for _, to := range w.nodes {
		w.sim.After(w.delay(), "gossip", func() {
			var view []formation.Node
			w.meet(to)
			for _, n := range w.nodes {
				if !n.up || to.member == nil && n.member != nil && n.member.ClusterID != to.company {
					continue
				}
				v := formation.Node{Name: n.name, Expect: n.expect}
				if n.member != nil {
					v.ClusterID = n.member.ClusterID
				}
				view = append(view, v)
			}
			if to.up && to.ref != nil {
				to.ref.Send(formation.ViewChanged{Nodes: view})
			}
		})
	}
}

// meet chooses the cluster whose nodes a new node sees: as long as one of them is there, gossip
// shows it none of another.
func (w *world) meet(to *node) {
	first := ""
	for _, n := range w.nodes {
		if !n.up || n.member == nil {
			continue
		}
		if n.member.ClusterID == to.company {
			return
		}
		first = cmp.Or(first, n.member.ClusterID)
	}
	to.company = first
}

func (w *world) delay() time.Duration {
	return time.Duration(w.sim.Rand().IntN(300)) * time.Millisecond
}

func (w *world) loses() bool { return !w.calm && w.sim.Rand().IntN(4) == 0 }

func (w *world) find(name string) *node {
	for _, n := range w.nodes {
		if n.name == name {
			return n
		}
	}
	return nil
}

type peers struct{ n *node }

func (p peers) Promise(peer string, plan formation.Plan, reply func(error)) {
	w := p.n.w
	answer := func(err error) {
		if w.loses() {
			err = errLost
		}
		w.sim.After(w.delay(), "answer", func() { reply(err) })
	}
	if w.loses() {
		answer(errLost)
		return
	}
	w.sim.After(w.delay(), "promise", func() {
		to := w.find(peer)
		switch {
		case to == nil || !to.up || to.ref == nil:
			answer(errLost)
		case to.member != nil:
			answer(errors.New("member"))
		default:
			to.ref.Send(&formation.PromiseAsked{Plan: plan, Reply: answer})
		}
	})
}

func (p peers) Stands(peer, clusterID string, reply func(bool, error)) {
	w := p.n.w
	answer := func(stands bool, err error) {
		if w.loses() {
			stands, err = false, errLost
		}
		w.sim.After(w.delay(), "answer", func() { reply(stands, err) })
	}
	w.sim.After(w.delay(), "stands", func() {
		to := w.find(peer)
		if to == nil || !to.up || to.ref == nil || w.loses() {
			answer(false, errLost)
			return
		}
		to.ref.Send(&formation.PlanAsked{ClusterID: clusterID, Reply: answer})
	})
}

func (p peers) Join(peer string, reply func(formation.Membership, error)) {
	w, name := p.n.w, p.n.name
	w.sim.After(w.delay(), "join", func() {
		to := w.find(peer)
		if to == nil || !to.up || to.member == nil || w.loses() {
			reply(formation.Membership{}, errLost)
			return
		}
		m := formation.Membership{ClusterID: to.member.ClusterID, MetaReplica: 100}
		for _, f := range w.clusters[m.ClusterID] {
			if f.Name == name {
				m.MetaReplica, m.Founders = f.ReplicaID, w.clusters[m.ClusterID]
			}
		}
		if m.Founders == nil && !w.lives(m.ClusterID) {
			reply(formation.Membership{}, errLost)
			return
		}
		reply(m, nil)
	})
}

func (w *world) settled() bool {
	for _, n := range w.nodes {
		if n.member == nil {
			return false
		}
	}
	return true
}

// run crashes and restarts nodes for a while and then lets them be.
func (w *world) run() {
	w.crashes()
	w.settle()
}

func (w *world) crashes() {
	for range w.sim.Rand().IntN(6) {
		n := w.nodes[w.sim.Rand().IntN(len(w.nodes))]
		at := time.Duration(w.sim.Rand().IntN(4000)) * time.Millisecond
		w.sim.After(at, "crash", func() {
			if n.up {
				n.crash()
				w.sim.After(w.delay()*4, "restart", n.start)
			}
		})
	}
}

// settle lets the nodes find together, at first with calls that get lost.
func (w *world) settle() {
	w.sim.After(6*time.Second, "calm", func() { w.calm = true; w.gossip() })
	for i := range 100 {
		w.sim.After(time.Duration(i)*time.Second, "gossip", w.gossip)
	}
	for range 400 {
		if w.settled() || w.err != nil {
			return
		}
		w.sim.Run(500)
	}
}

func (w *world) check(t *testing.T, seed uint64, founders int) {
	require.NoError(t, w.err, "seed %d", seed)
	require.True(t, w.settled(), "seed %d: a node is in no cluster", seed)
	require.Len(t, w.clusters, 1, "seed %d: clusters %v", seed, w.clusters)
	replicas := make(map[uint64]bool)
	for i, n := range w.nodes {
		require.Contains(t, w.clusters, n.member.ClusterID, "seed %d: %s is in %s", seed, n.name, n.member.ClusterID)
		require.Equal(t, i < founders, n.member.Founders != nil, "seed %d: %s", seed, n.name)
		if i < founders {
			require.False(t, replicas[n.member.MetaReplica], "seed %d", seed)
			replicas[n.member.MetaReplica] = true
		}
	}
}

// However calls and nodes fail, the expected nodes form one cluster, and the
// others join it.
func TestOneClusterForms(t *testing.T) {
	for seed := range uint64(400) {
		founders, joiners := []int{1, 3, 5}[seed%3], int(seed/3%3)
		w := newWorld(seed, founders, joiners)
		w.run()
		w.check(t, seed, founders)
	}
}

// So they do if there are more of them than a cluster is formed of, and they come one
// after the other: who proposes a plan, and to whom, changes with each.
func TestOneClusterFormsOfSome(t *testing.T) {
	for seed := range uint64(400) {
		w := &world{sim: runtime.NewSim(seed, runtime.SimOptions{}), clusters: make(map[string][]formation.Founder)}
		for i := range 4 + int(seed%2) {
			n := &node{w: w, name: fmt.Sprintf("n%d", i), expect: 3}
			w.nodes = append(w.nodes, n)
			w.sim.After(w.delay()*10, "start", n.start)
		}
		w.settle()
		require.NoError(t, w.err, "seed %d", seed)
		require.True(t, w.settled(), "seed %d: a node is in no cluster", seed)
		require.Len(t, w.clusters, 1, "seed %d: clusters %v", seed, w.clusters)
	}
}

// The same seed gives the same run.
func TestFormationReplays(t *testing.T) {
	run := func() uint64 {
		w := newWorld(42, 3, 1)
		w.run()
		return w.sim.TraceHash()
	}
	require.Equal(t, run(), run())
}

// A node that is given addresses to join never forms a cluster, and one that
// waits for others does not form one without them.
func TestNoClusterWithoutTheExpected(t *testing.T) {
	for _, expect := range []int{0, 3} {
		w := &world{sim: runtime.NewSim(1, runtime.SimOptions{}), clusters: make(map[string][]formation.Founder), calm: true}
		for i := range 2 {
			n := &node{w: w, name: fmt.Sprintf("n%d", i), expect: expect}
			w.nodes = append(w.nodes, n)
			n.start()
		}
		w.sim.Run(20_000)
		for _, n := range w.nodes {
			require.Nil(t, n.member)
		}
	}
}

// Goal: who waits for others is told which nodes are here, where, and why some do not count.
func TestWaitingIsExplained(t *testing.T) {
	sim := runtime.NewSim(1, runtime.SimOptions{})
	status := make(map[int]string)
	for expect, nodes := range map[int][]formation.Node{
		3: {{Name: "a", Expect: 3, Addr: "h1:1"}, {Name: "b", Expect: 3, Addr: "h2:1"}, {Name: "c", Expect: 5, Addr: "h3:1"}, {Name: "d"}},
		0: {{Name: "a", Addr: "h1:1"}, {Name: "b", Addr: "h2:1"}, {Name: "c"}},
	} {
		ref, err := sim.System().Spawn(runtime.Props{Name: fmt.Sprint("formation", expect), New: func() runtime.Actor {
			return formation.New(formation.Options{
				Self: "a", Expect: expect, Status: func(s string) { status[expect] = s }, Resume: func(*runtime.Ref) {},
			})
		}})
		require.NoError(t, err)
		ref.Send(formation.ViewChanged{Nodes: nodes})
	}
	sim.Run(100)
	require.Equal(t, "waiting for 3 new nodes to form a cluster, 2 are here: a (h1:1), b (h2:1)"+
		"; c (h3:1) is here too, but was started with --expect 5; d is here too, but was started to join a cluster, without --expect", status[3])
	require.Equal(t, "waiting for a node of the cluster to join; so does b (h2:1), c: only nodes that are started with --expect form one", status[0])
}

// Goal: a view that comes after a newer one changes nothing: gossip would not tell that one again,
// and the cluster would never be formed.
func TestOlderViewChangesNothing(t *testing.T) {
	t.Parallel()
	sim := runtime.NewSim(1, runtime.SimOptions{})
	defer sim.Close()
	status := ""
	ref, err := sim.System().Spawn(runtime.Props{Name: "formation", New: func() runtime.Actor {
		return formation.New(formation.Options{Self: "a", Expect: 3, Status: func(s string) { status = s }, Resume: func(*runtime.Ref) {}})
	}})
	require.NoError(t, err)
	ref.Send(formation.ViewChanged{Version: 2, Nodes: []formation.Node{{Name: "a", Expect: 3}, {Name: "b", Expect: 3}}})
	ref.Send(formation.ViewChanged{Version: 1, Nodes: []formation.Node{{Name: "a", Expect: 3}}})
	sim.Run(1000)
	require.Contains(t, status, "2 are here")
}
