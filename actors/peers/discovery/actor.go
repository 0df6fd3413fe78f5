package discovery

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/gossip"
)

// actor owns the membership. Its state is rebuilt from gossip's members and the
// last view.
type actor struct {
	d     *Discovery
	self  gossip.Node
	nodes map[string]*node // all nodes except this one
	// company is the cluster of the peers seen last, while this node has no cluster.
	company string
	floor   uint64 // events up to here were in Members when this instance started
	began   time.Time

	join    *runtime.Timer
	save    *runtime.Timer
	relaxed bool // the join timer runs at the slow refresh interval
	recheck bool // a peer was rejected since the last join began
	tries   int  // consecutive unsuccessful joins
	dirty   bool // the view is not published yet
	logged  map[string]time.Time
}

// node is a member and the sequence number of its latest event.
type node struct {
	Entry
	seq     uint64
	foreign bool // hidden, because it belongs to another cluster
}

// Started implements runtime.Starter.
func (a *actor) Started(ctx *runtime.Context) {
	a.d.ref.Store(ctx.Self()) // before Members, so that no later event is missed
	a.join, a.save = ctx.NewTimer(joinDue{}), ctx.NewTimer(saveDue{})
	a.self = a.d.gossip.Self()
	a.began = ctx.Now()
	a.nodes = make(map[string]*node)
	a.logged = make(map[string]time.Time)
	members, seq := a.d.gossip.Members()
	for _, e := range a.d.View().Nodes {
		if e.Self {
			continue
		}
		if e.State == Alive { // reset below if it is still a member
			e.State, e.LastSeen = Gone, ctx.Now()
		}
		a.company = cmp.Or(a.company, e.ClusterID)
		a.nodes[e.Name] = &node{Entry: e}
	}
	for _, m := range members {
		a.seen(ctx, seq, m)
	}
	a.floor = seq
	a.join.Reset(0)
	a.changed()
	a.Drained(ctx)
}

// Receive implements runtime.Actor.
func (a *actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case *NodeSeen:
		a.seen(ctx, m.Seq, m.Member)
	case *NodeChanged:
		a.seen(ctx, m.Seq, m.Member)
	case *NodeGone:
		a.gone(ctx, m)
	case *peerRefused:
		a.d.metrics.refused.Inc() // gossip has logged it
		a.recheckSeeds()
	case *nameConflict:
		a.conflict(m)
	case joinDue:
		a.startJoin(ctx)
	case *joinDone:
		a.joined(ctx, m)
	case saveDue:
		a.startSave(ctx)
	case *saveDone:
		a.saved(m)
	case *setIdentity:
		a.setIdentity(m)
	case *setHealth:
		a.self.Health = m.health
		a.tell()
	case *forget:
		a.forget(m.name)
	default:
		ctx.Logger().Error().Type("message", m).Msg("bug: unknown message")
	}
}

// Drained implements runtime.Drainer: one view per batch.
func (a *actor) Drained(ctx *runtime.Context) {
	if !a.dirty {
		return
	}
	a.dirty = false
	a.bound()
	v := a.makeView(ctx.Now())
	a.d.view.Store(v)
	a.d.metrics.count(v)
	if a.relaxed && a.missing() > 0 {
		a.relaxed = false
		a.join.Reset(a.rejoinPause(ctx))
	}
	a.d.opts.OnView(v)
}

func (a *actor) seen(ctx *runtime.Context, seq uint64, m gossip.Member) {
	if m.Name == a.self.Name || seq <= a.floor {
		return
	}
	n, known := a.nodes[m.Name]
	switch {
	case !known:
		n = &node{}
		a.nodes[m.Name] = n
	case seq <= n.seq:
		return
	case n.State != Remembered && m.BootEpoch < n.BootEpoch:
		n.seq = seq
		a.d.log.Warn().Str("peer", m.Name).Str("addr", m.Addr).Uint64("boot_epoch", m.BootEpoch).
			Uint64("known", n.BootEpoch).Msg("ignoring gossip about an earlier boot epoch of a node")
		return
	}
	if !known || n.State != Alive || n.BootEpoch != m.BootEpoch {
		a.d.log.Info().Str("peer", m.Name).Str("addr", m.Addr).Uint64("boot_epoch", m.BootEpoch).Msg("node discovered")
	}
	*n = node{Entry: Entry{Node: m.Node, GossipAddr: m.Addr, State: Alive, LastSeen: ctx.Now()}, seq: seq}
	a.changed()
}

func (a *actor) gone(ctx *runtime.Context, m *NodeGone) {
	n, known := a.nodes[m.Member.Name]
	switch {
	case m.Seq <= a.floor:
		return
	case !known: // its NodeSeen event has not arrived yet
		n = &node{}
		a.nodes[m.Member.Name] = n
	case m.Seq <= n.seq:
		return
	case n.State != Remembered && m.Member.BootEpoch < n.BootEpoch:
		n.seq = m.Seq
		return
	}
	*n = node{Entry: a.entryOf(ctx, m), seq: m.Seq, foreign: m.Foreign}
	a.d.log.Info().Str("peer", n.Name).Stringer("state", n.State).Bool("foreign", m.Foreign).Msg("node left or is unreachable")
	a.changed()
}

func (a *actor) entryOf(ctx *runtime.Context, m *NodeGone) Entry {
	e := Entry{Node: m.Member.Node, GossipAddr: m.Member.Addr, State: Gone, LastSeen: ctx.Now()}
	if e.Health == gossip.HealthStopping {
		e.State = Left
	}
	return e
}

func (a *actor) conflict(m *nameConflict) {
	if m.Fatal {
		a.d.end(conflictError(&m.Conflict))
	}
}

func (a *actor) setIdentity(m *setIdentity) {
	if a.self.ClusterID != "" && a.self.ClusterID != m.clusterID {
		a.d.log.Error().Str("cluster", a.self.ClusterID).Str("other", m.clusterID).Msg("bug: a node cannot change its cluster")
		return
	}
	a.self.ClusterID, a.self.NodeID = m.clusterID, m.nodeID
	a.tell()
}

// tell gossips this node's updated attributes.
func (a *actor) tell() {
	if err := a.d.gossip.Update(a.self); err != nil {
		a.d.log.Error().Err(err).Msg("gossiping this node's updated attributes failed")
	}
	a.changed()
}

func (a *actor) forget(name string) {
	if n, ok := a.nodes[name]; ok && n.State != Alive {
		delete(a.nodes, name)
		a.changed()
	}
}

// changed marks the view and the peers file as out of date.
func (a *actor) changed() {
	a.dirty = true
	if a.d.opts.Path != "" && !a.save.Armed() {
		a.save.Reset(a.d.opts.SaveDelay)
	}
}

// cluster returns the cluster whose nodes the view shows. That is this node's cluster or, until it
// has one, that of the live peers, or else that of the peers seen last.
func (a *actor) cluster() string {
	if a.self.ClusterID != "" {
		return a.self.ClusterID
	}
	for _, name := range slices.Sorted(maps.Keys(a.nodes)) {
		if n := a.nodes[name]; n.State == Alive && n.ClusterID != "" {
			a.company = n.ClusterID
			break
		}
	}
	return a.company
}

// shown returns the nodes of our cluster, by name.
func (a *actor) shown() []*node {
	id := a.cluster()
	var out []*node
	for _, name := range slices.Sorted(maps.Keys(a.nodes)) {
		if n := a.nodes[name]; !n.foreign && !foreign(id, n.ClusterID) {
			out = append(out, n)
		}
	}
	return out
}

func (a *actor) makeView(now time.Time) *View {
	me := Entry{Node: a.self, GossipAddr: a.d.gossip.Addr(), State: Alive, LastSeen: now, Self: true}
	v := &View{Version: a.d.View().Version + 1, Nodes: []Entry{me}}
	for _, n := range a.shown() {
		v.Nodes = append(v.Nodes, n.Entry)
	}
	if a.self.ClusterID == "" {
		v.hidden = make(map[string]string)
		for name, n := range a.nodes {
			v.hidden[name] = n.RaftAddr
		}
	}
	slices.SortFunc(v.Nodes, func(x, y Entry) int { return cmp.Compare(x.Name, y.Name) })
	return v
}

// prune removes nodes that have been gone for longer than ForgetAfter. It first waits that long
// after startup, because this node may have been down itself and its LastSeen times may be old.
func (a *actor) prune(now time.Time) {
	if now.Sub(a.began) <= a.d.opts.ForgetAfter {
		return
	}
	for name, n := range a.nodes {
		if n.State != Alive && now.Sub(n.LastSeen) > a.d.opts.ForgetAfter {
			delete(a.nodes, name)
			a.changed()
		}
	}
}

// bound evicts the longest-gone nodes while there are more than PeersMax.
func (a *actor) bound() {
	for len(a.nodes) > a.d.opts.PeersMax {
		oldest := ""
		for _, name := range slices.Sorted(maps.Keys(a.nodes)) {
			n := a.nodes[name]
			if n.State != Alive && (oldest == "" || n.LastSeen.Before(a.nodes[oldest].LastSeen)) {
				oldest = name
			}
		}
		if oldest == "" {
			return
		}
		delete(a.nodes, oldest)
	}
}

func (a *actor) startSave(ctx *runtime.Context) {
	a.Drained(ctx) // include this batch's changes, which found the timer already armed
	if !a.d.saving.CompareAndSwap(false, true) {
		a.save.Reset(a.d.opts.SaveDelay)
		return
	}
	d, entries := a.d, worthSaving(a.d.View().Nodes)
	d.spawn("save peers", func() {
		err := savePeers(d.opts.FS, d.opts.Path, entries)
		d.saving.Store(false)
		d.send(&saveDone{err})
	})
}

func (a *actor) saved(m *saveDone) {
	if m.err == nil {
		return
	}
	a.d.metrics.unsaved.Inc()
	a.d.log.Warn().Err(m.err).Str("path", a.d.opts.Path).Msg("writing the peers file failed")
	a.save.Reset(saveRetry)
}
