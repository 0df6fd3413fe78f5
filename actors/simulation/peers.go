package simulation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"chronik/actors/node/lifecycle"
	"chronik/actors/peers/discovery"
	"chronik/actors/peers/link"
	"chronik/cluster/gossip"
)

// neighbours models a process's gossip and link state. Gossip shows the nodes that are reachable
// directly or through a third node. A link is up between two connected nodes of one cluster. Both
// are updated periodically, so changes are seen late.
type neighbours struct {
	gossips bool // gossip has started and the node has not left
	linking bool // it answers calls
	self    gossip.Node
	view    *discovery.View
	links   map[string]uint64 // boot epochs of the peers that are reached
}

func (n *node) beginGossip() {
	n.self = gossip.Node{Name: n.Name, ClusterID: n.ClusterID(), NodeID: n.ID(), BootEpoch: n.BootEpoch, Health: gossip.HealthStarting}
	if n.self.ClusterID == "" {
		n.self.Expect = n.Lifecycle.Expect()
	}
	n.gossips, n.linking, n.view, n.links = true, true, new(discovery.View), make(map[string]uint64)
	n.look()
	n.spread()
}

func (n *node) leaveGossip() {
	n.gossips = false
	n.spread()
}

// spread makes the peers notice a change of this node soon.
func (n *node) spread() {
	for _, m := range n.w.nodes {
		if m.up && m.linking {
			m.after(n.w.delay(30*time.Millisecond), "gossip", m.look)
		}
	}
}

// hears reports whether gossip from m reaches this node.
func (n *node) hears(m *node) bool {
	w := n.w
	between := func(x *node) bool { return x.up && x.gossips && w.connected(n, x) && w.connected(x, m) }
	return m.up && m.gossips && (w.connected(n, m) || slices.ContainsFunc(w.nodes, between))
}

func foreign(a, b *gossip.Node) bool {
	return a.ClusterID != "" && b.ClusterID != "" && a.ClusterID != b.ClusterID
}

// look delivers the gossip and link changes since the last call, and a heartbeat from each peer.
func (n *node) look() {
	if !n.up || !n.linking {
		return
	}
	seen := make([]discovery.Entry, 0, len(n.view.Nodes)+1)
	for _, m := range n.w.nodes {
		if m == n || n.hears(m) && !foreign(&n.self, &m.self) {
			seen = append(seen, discovery.Entry{Node: m.self, Self: m == n})
		}
	}
	for _, e := range n.view.Nodes {
		if !slices.ContainsFunc(seen, func(s discovery.Entry) bool { return s.Name == e.Name }) {
			e.State = discovery.Gone
			seen = append(seen, e)
		}
	}
	slices.SortFunc(seen, func(a, b discovery.Entry) int { return strings.Compare(a.Name, b.Name) })
	if !slices.Equal(seen, n.view.Nodes) {
		n.view = &discovery.View{Version: n.view.Version + 1, Nodes: seen}
		n.ViewChanged(n.view)
	}
	for i := range seen {
		if !seen[i].Self {
			n.lookAtLink(seen[i].Name)
		}
	}
}

func (n *node) lookAtLink(name string) {
	m, boot := n.w.named(name), uint64(0)
	if m != nil && n.clustered(m) && n.w.connected(n, m) {
		boot = m.BootEpoch
	}
	if before := n.links[name]; before != boot {
		n.links[name] = boot
		if before != 0 {
			n.PeerChanged(name, false)
		}
		if boot != 0 {
			n.PeerChanged(name, true)
		}
	}
	if boot != 0 {
		n.Heard(name, m.Monitor.Announcement())
	}
}

// clustered reports whether two running nodes belong to the same cluster.
func (n *node) clustered(m *node) bool { return n.ClusterID() != "" && n.ClusterID() == m.ClusterID() }

// named returns the node that answers to a name, nil if none does.
func (w *world) named(name string) *node {
	for _, n := range w.nodes {
		if n.up && n.linking && n.Name == name {
			return n
		}
	}
	return nil
}

// peers are the other nodes.
type peers struct{ n *node }

// View implements core.Peers.
func (p peers) View() *discovery.View { return p.n.view }

// Stranger implements core.Peers.
func (p peers) Stranger(name string) string {
	if m := p.n.w.named(name); m != nil && p.n.hears(m) && foreign(&p.n.self, &m.self) {
		return m.self.ClusterID
	}
	return ""
}

// Announce implements core.Peers.
func (p peers) Announce(clusterID string, nodeID int32) {
	n, w := p.n, p.n.w
	if w.clusterID = cmp.Or(w.clusterID, clusterID); w.clusterID != clusterID {
		w.failf("%s is in cluster %s, others in %s", n.name, clusterID, w.clusterID)
	}
	if n.self.ClusterID == "" && len(n.Place.Load().Founders) == 0 {
		w.happens("node joined", n, "")
	}
	n.self.ClusterID, n.self.NodeID, n.self.Expect = clusterID, nodeID, 0
	n.spread()
}

// SetHealth implements core.Peers.
func (p peers) SetHealth(h gossip.Health) {
	p.n.self.Health = h
	p.n.spread()
}

// Forget implements core.Peers: nothing here looks for a node that is gone.
func (peers) Forget(string) {}

// Call implements core.Peers. Some calls are executed again much later, as happens when a call is
// retried while the first attempt is in flight.
func (p peers) Call(ctx context.Context, peer, method string, req []byte) ([]byte, error) {
	w, from := p.n.w, p.n.Name
	w.counts["call "+method]++
	w.sleep(w.delay(w.weather.netDelay))
	to := w.named(peer)
	if to == nil || !lifecycle.Unclustered(method) && !p.n.clustered(to) || !w.connected(p.n, to) || ctx.Err() != nil {
		return nil, link.ErrUnreachable
	}
	if method == "replica.records" && !p.n.rotten.helped(to) {
		return nil, link.ErrUnreachable
	}
	call := func() ([]byte, error) {
		ctx, cancel := work{to}.Within(context.Background(), callMost)
		defer cancel()
		return to.Answer(ctx, from, method, req)
	}
	if w.late("call doubled", 12) {
		w.begin(to, method, w.delay(time.Second), func() { _, _ = call() }) // nobody waits for it
	}
	var answer []byte
	var err error
	done := make(chan struct{})
	w.begin(to, method, 0, func() {
		answer, err = call()
		if w.sleep(w.delay(w.weather.netDelay)); w.reaches(to, p.n) {
			close(done)
		}
	})
	ctx, cancel := p.n.Work.Within(ctx, callMost)
	defer cancel()
	switch {
	case !w.awaitSignal(ctx, done) || w.late("answer lost", 12):
		return nil, link.ErrUnknownOutcome
	case err != nil:
		return nil, errors.New(err.Error()) // only the error text crosses a link
	}
	return answer, nil
}

// CallBulk implements core.Peers.
func (p peers) CallBulk(ctx context.Context, peer, method string, req []byte) ([]byte, error) {
	return p.Call(ctx, peer, method, req)
}
