package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/control/controller"
	"chronik/actors/control/formation"
	"chronik/actors/core"
	"chronik/actors/peers/discovery"
	"chronik/actors/peers/invite"
	"chronik/actors/peers/link"
	"chronik/actors/runtime"
	"chronik/cluster/gossip"
	"chronik/cluster/raft"
)

// peersFile remembers the other nodes below the data directory.
const peersFile = "peers"

// network is how a node finds and reaches the others.
type network struct {
	raftLn    net.Listener
	raftAddr  string // as others are told
	links     atomic.Pointer[link.Network]
	gossip    *gossip.Gossip
	discovery *discovery.Discovery
	invited   invite.Book

	host      atomic.Pointer[raft.Host]
	clusterID atomic.Pointer[string] // empty until the node is in a cluster
	nodeID    atomic.Int32           // 0 until the node is registered
	parting   atomic.Pointer[parting]

	mu        sync.Mutex // guards the rest
	up        map[string]bool
	lost      map[string]time.Time // since when peers are not up that were
	strangers map[string]string    // the clusters of nodes that are in others
	recalls   func(peer string)    // asks a peer that is reached what it knows, once the log is open
}

// startNetwork starts gossip and the links to other nodes.
func (b *Broker) startNetwork(ctx context.Context) error {
	n := &b.net
	clusterID := b.identity.ClusterID // a copy: the identity changes when the node joins
	n.clusterID.Store(&clusterID)
	b.node.Self = core.Self{Name: b.identity.Name, BootEpoch: b.identity.Boots, Listeners: b.servers.advertise, Rack: b.cfg.Rack, MaxLevel: b.cfg.MaxLevel}
	b.node.Place.Store(b.identity.place())
	n.nodeID.Store(b.identity.NodeID)
	n.up, n.lost, n.strangers = make(map[string]bool), make(map[string]time.Time), make(map[string]string)
	self := b.gossipNode()
	keys, err := loadGossipKeys(b.cfg.GossipKeys)
	if err != nil {
		return err
	}
	n.discovery = discovery.New(discovery.Options{
		Self: self, Seeds: b.cfg.Join, FS: b.cfg.FS, Path: filepath.Join(b.cfg.DataDir, peersFile),
		OnView: b.viewChanged, OnFatal: b.stop, Logger: b.log, Registerer: b.registry,
	})
	n.gossip, err = gossip.Open(gossip.Options{
		BindAddr: b.cfg.GossipAddr, AdvertiseAddr: b.cfg.AdvertiseGossipAddr, Self: self, Keys: keys, PlainToo: b.cfg.ClusterTLS.Optional, Events: n.heardOf, Logger: b.log, Registerer: b.registry,
	})
	if err != nil {
		return fmt.Errorf("gossip-addr %s: %w", b.cfg.GossipAddr, err)
	}
	b.addrs.Gossip = n.gossip.Addr()
	if err := n.discovery.Start(b.node.System, n.gossip); err != nil {
		return err
	}
	// A copy of a data directory must not speak in the name of the original:
	// links start once gossip had the chance to notice.
	select {
	case <-n.discovery.FirstJoin():
	case <-time.After(firstJoinTimeout):
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	links, err := link.Start(b.node.System, link.Options{
		Self:     link.Identity{Name: b.identity.Name, ClusterID: func() string { return *n.clusterID.Load() }, BootEpoch: b.identity.Boots},
		Listener: n.raftLn, TLS: b.linkTLS(), PlainToo: b.cfg.ClusterTLS.Optional, Faults: b.chaos.links, Resolve: n.discovery.Resolve,
		Unclustered: core.Unclustered,
		OnFrame: func(peer string, frame []byte) error {
			if host := n.host.Load(); host != nil && b.recall.knows(peer) {
				return host.Receive(peer, frame)
			}
			return nil // not ready; Raft repeats what matters
		},
		OnCall: b.onCall, OnGuest: b.answerInvited, OnPeer: b.peerChanged,
		Heartbeat: b.announcement, OnHeartbeat: b.heard,
		Logger: b.log, Registerer: b.registry,
	})
	if err != nil {
		return err
	}
	n.links.Store(links)
	links.SetPeers(peersOf(n.discovery.View()))
	return nil
}

// strangersMax bounds how many nodes of other clusters are remembered.
const strangersMax = 4096

// heardOf hands over what gossip reports. It is called with gossip's locks held.
func (n *network) heardOf(e gossip.Event) {
	if s, ok := e.(*gossip.Stranger); ok {
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(n.strangers) < strangersMax {
			n.strangers[s.Name] = s.ClusterID
		}
		return
	}
	n.discovery.Post(e)
}

// firstJoinTimeout bounds how long a start waits until gossip has met the other
// nodes: some of their addresses may not answer.
const firstJoinTimeout = 3 * time.Second

// gossipNode is what the node tells about itself.
func (b *Broker) gossipNode() gossip.Node {
	n := gossip.Node{
		Name: b.identity.Name, ClusterID: b.identity.ClusterID, NodeID: b.identity.NodeID, BootEpoch: b.identity.Boots,
		KafkaAddr: hostPort(b.servers.advertise[0]),
		Version:   b.cfg.Version, RaftAddr: b.net.raftAddr, AdminAddr: reachable(b.addrs.Admin, b.net.raftAddr), Rack: b.cfg.Rack, Health: gossip.HealthStarting,
	}
	if b.identity.ClusterID == "" {
		n.Expect = b.expect()
	}
	return n
}

// reachable returns addr as other nodes are told it: one on all of the machine's addresses is
// asked at the one where they find raft.
func reachable(addr, raft string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return addr
	}
	host, _, err = net.SplitHostPort(raft)
	if err != nil {
		return addr
	}
	return net.JoinHostPort(host, port)
}

// viewChanged is called on discovery's turn.
func (b *Broker) viewChanged(v *discovery.View) {
	if b.node.Formation.Runs() {
		b.node.Formation.Send(formation.ViewChanged{Nodes: b.candidates(v)})
	}
	if links := b.net.links.Load(); links != nil {
		links.SetPeers(peersOf(v))
	}
	b.node.TellReached()
}

// peersOf returns the other nodes of the node's own cluster.
func peersOf(v *discovery.View) []string {
	var names []string
	for _, e := range v.Nodes {
		if !e.Self && e.ClusterID != "" && e.RaftAddr != "" && e.State != discovery.Left {
			names = append(names, e.Name)
		}
	}
	return names
}

// candidates are the live nodes as formation wants to know them. A node that takes the place
// of a member joins that one's cluster and no other.
func (b *Broker) candidates(v *discovery.View) []formation.Node {
	var nodes []formation.Node
	for _, e := range v.Nodes {
		if f := b.former; f != nil && e.ClusterID != f.ClusterID && !e.Self {
			continue
		}
		if e.State == discovery.Alive {
			nodes = append(nodes, formation.Node{Name: e.Name, ClusterID: e.ClusterID, Expect: e.Expect, Addr: e.GossipAddr})
		}
	}
	return nodes
}

// peerChanged is called on a link's turn.
func (b *Broker) peerChanged(peer string, up bool) {
	if host := b.net.host.Load(); host != nil && !up {
		host.PeerDown(peer)
		select {
		case b.recall.parted <- struct{}{}:
		default:
		}
	}
	b.net.mu.Lock()
	b.net.up[peer] = up
	if up {
		delete(b.net.lost, peer)
	} else {
		b.net.lost[peer] = time.Now()
	}
	recalls := b.net.recalls
	b.net.mu.Unlock()
	if up && recalls != nil {
		recalls(peer)
	}
	b.tellCondition()
	b.node.TellReached()
	if up && b.ready.Load() {
		go b.checkStanding(peer)
	}
}

// heard takes a peer's heartbeat.
func (b *Broker) heard(peer string, payload []byte) {
	if _, err := b.node.Leaders.Heard(payload, time.Now()); err != nil {
		b.log.Warn().Err(err).Str("peer", peer).Msg("heartbeat ignored")
	}
}

// tellPeers sends a controller which processes are reached: links know that
// somebody answers, gossip knows who it is. It ignores what it knows.
func (b *Broker) tellPeers(ref *runtime.Ref) {
	b.net.mu.Lock()
	defer b.net.mu.Unlock()
	v := b.net.discovery.View()
	for peer, up := range b.net.up {
		e, _ := v.Find(peer)
		ref.Send(controller.PeerChanged{Name: peer, BootEpoch: e.BootEpoch, Up: up})
	}
	ref.Send(controller.PeerChanged{Name: b.identity.Name, BootEpoch: b.identity.Boots, Up: true})
}

// joined tells the others that this node is in a cluster. It may have a broker id
// already, and lead shards before it announces that.
func (n *network) joined(id identity) {
	n.nodeID.Store(id.NodeID)
	n.clusterID.Store(&id.ClusterID)
	n.discovery.SetIdentity(id.ClusterID, 0)
}

// announce tells the others the node's broker id.
func (n *network) announce(id identity) {
	n.nodeID.Store(id.NodeID)
	n.discovery.SetIdentity(id.ClusterID, id.NodeID)
}

// leaveTimeout bounds how long a stopping node waits for its goodbye to spread.
const leaveTimeout = time.Second

// leave tells the others that this node stops, and ends gossip and links.
func (n *network) leave(ctx context.Context) error {
	var errs []error
	if n.discovery != nil {
		errs = append(errs, n.discovery.Close(ctx))
	}
	if n.gossip != nil {
		if len(n.discovery.View().Nodes) > 1 {
			errs = append(errs, n.gossip.Leave(leaveTimeout))
		}
		errs = append(errs, n.gossip.Shutdown())
	}
	return errors.Join(errs...)
}
