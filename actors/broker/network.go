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

	"chronik/actors/node/core"
	"chronik/actors/node/lifecycle"
	"chronik/actors/peers/discovery"
	"chronik/actors/peers/invite"
	"chronik/actors/peers/link"
	"chronik/cluster/gossip"
	"chronik/cluster/raft"
)

// peersFile, in the data directory, stores the addresses of the other nodes.
const peersFile = "peers"

// network holds discovery and the links to other nodes. It implements core.Peers.
type network struct {
	raftLn    net.Listener
	raftAddr  string // as advertised
	links     atomic.Pointer[link.Network]
	gossip    *gossip.Gossip
	discovery *discovery.Discovery
	invited   invite.Book
	rotator   atomic.Pointer[rotator] // nil without a bundle
	host      atomic.Pointer[raft.Host]

	mu        sync.Mutex        // guards the rest
	strangers map[string]string // cluster ID by name, for nodes of other clusters
	rejection string            // why gossip last rejected a peer
}

// View implements core.Peers.
func (n *network) View() *discovery.View { return n.discovery.View() }

// Stranger implements core.Peers.
func (n *network) Stranger(name string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.strangers[name]
}

// promised lets gossip admit the cluster that this node has agreed to found.
func (n *network) promised(clusterID string) { n.gossip.Promise(clusterID) }

// rejected returns why gossip last rejected a peer, or "".
func (n *network) rejected() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rejection
}

// Announce implements core.Peers.
func (n *network) Announce(clusterID string, nodeID int32) {
	n.discovery.SetIdentity(clusterID, nodeID)
}

// SetHealth implements core.Peers.
func (n *network) SetHealth(h gossip.Health) { n.discovery.SetHealth(h) }

// Forget implements core.Peers.
func (n *network) Forget(name string) { n.discovery.Forget(name) }

// Call implements core.Peers.
func (n *network) Call(ctx context.Context, peer, method string, req []byte) ([]byte, error) {
	return n.links.Load().Call(ctx, peer, method, req)
}

// CallBulk implements core.Peers.
func (n *network) CallBulk(ctx context.Context, peer, method string, req []byte) ([]byte, error) {
	return n.links.Load().CallBulk(ctx, peer, method, req)
}

// startNetwork starts gossip and the links to other nodes.
func (b *Broker) startNetwork(ctx context.Context) error {
	n := &b.net
	n.strangers = make(map[string]string)
	b.handleRotation()
	self := b.gossipNode()
	keys, err := loadGossipKeys(b.cfg.GossipKeys)
	if err != nil {
		return err
	}
	n.discovery = discovery.New(discovery.Options{
		Self: self, Seeds: b.cfg.Join, FS: b.cfg.FS, Path: filepath.Join(b.cfg.DataDir, peersFile),
		OnView: b.viewChanged, OnFatal: b.node.End, Logger: b.log, Registerer: b.registry,
	})
	n.gossip, err = gossip.Open(gossip.Options{
		BindAddr: b.cfg.GossipAddr, AdvertiseAddr: b.cfg.AdvertiseGossipAddr, Self: self, Keys: keys, PlainToo: b.cfg.ClusterTLS.Optional, Events: n.heardOf, Logger: b.log, Registerer: b.registry,
		Admission: &gossip.Admission{Seeds: b.cfg.Join, ClusterID: b.node.Lifecycle.FormerCluster()},
	})
	if err != nil {
		return fmt.Errorf("gossip-addr %s: %w", b.cfg.GossipAddr, err)
	}
	b.addrs.Gossip = n.gossip.Addr()
	if err := n.discovery.Start(b.node.System, n.gossip); err != nil {
		return err
	}
	// A node on a copied data directory must not act as the original, so links start only after
	// gossip has had a chance to detect the duplicate.
	select {
	case <-n.discovery.FirstJoin():
	case <-time.After(firstJoinTimeout):
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	links, err := link.Start(b.node.System, link.Options{
		Self:     link.Identity{Name: b.node.Name, ClusterID: b.node.ClusterID, BootEpoch: b.node.BootEpoch},
		Listener: n.raftLn, TLS: b.linkTLS(), PlainToo: b.cfg.ClusterTLS.Optional, Faults: b.chaos.links, Resolve: n.discovery.Resolve,
		Unclustered: lifecycle.Unclustered,
		OnFrame: func(peer string, frame []byte) error {
			if host := n.host.Load(); host != nil && b.node.Lifecycle.Cleared(peer) {
				return host.Receive(peer, frame)
			}
			return nil // not ready; Raft retransmits
		},
		OnCall: b.node.Answer, OnGuest: b.answerInvited, OnPeer: b.peerChanged,
		Heartbeat: b.node.Monitor.Announcement, OnHeartbeat: b.node.Heard,
		Logger: b.log, Registerer: b.registry,
	})
	if err != nil {
		return err
	}
	n.links.Store(links)
	links.SetPeers(peersOf(n.discovery.View()))
	b.followRotation()
	return nil
}

// strangersMax bounds how many nodes of other clusters are remembered.
const strangersMax = 4096

// heardOf forwards a gossip event to discovery. It is called with gossip's locks held.
func (n *network) heardOf(e gossip.Event) {
	if s, ok := e.(*gossip.Stranger); ok {
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(n.strangers) < strangersMax {
			n.strangers[s.Name] = s.ClusterID
		}
		return
	}
	if r, ok := e.(*gossip.Refused); ok {
		n.mu.Lock()
		n.rejection = r.Reason
		n.mu.Unlock()
	}
	n.discovery.Post(e)
}

// firstJoinTimeout limits how long startup waits for gossip to contact the other nodes, some of
// which may not respond.
const firstJoinTimeout = 3 * time.Second

// gossipNode returns the description that the node gossips about itself.
func (b *Broker) gossipNode() gossip.Node {
	n := gossip.Node{
		Name: b.node.Name, ClusterID: b.node.ClusterID(), NodeID: b.node.ID(), BootEpoch: b.node.BootEpoch,
		KafkaAddr: core.HostPort(b.servers.advertise[0]), ClusterName: b.cfg.ClusterName, Protection: string(b.cfg.protection()),
		Version: b.cfg.Version, RaftAddr: b.net.raftAddr, AdminAddr: reachable(b.addrs.Admin, b.net.raftAddr), Rack: b.cfg.Rack, Health: gossip.HealthStarting,
	}
	if b.node.ClusterID() == "" {
		n.Expect = b.node.Lifecycle.Expect()
	}
	return n
}

// reachable returns addr as advertised to other nodes: a wildcard host is replaced by the host of
// the Raft address.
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

// viewChanged is called by the discovery actor.
func (b *Broker) viewChanged(v *discovery.View) {
	if links := b.net.links.Load(); links != nil {
		links.SetPeers(peersOf(v))
	}
	b.node.ViewChanged(v)
}

// peerChanged is called by a link's actor.
func (b *Broker) peerChanged(peer string, up bool) {
	if host := b.net.host.Load(); host != nil && !up {
		host.PeerDown(peer)
	}
	b.node.PeerChanged(peer, up)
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

// leaveTimeout limits how long a stopping node waits for its leave message to spread.
const leaveTimeout = time.Second

// leave announces that this node is stopping, and shuts down discovery and gossip.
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
