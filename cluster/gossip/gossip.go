package gossip

import (
	"errors"
	"fmt"
	"log"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/rs/zerolog"
)

// Gossip is this node's gossip endpoint. All methods are goroutine-safe.
type Gossip struct {
	list    *memberlist.Memberlist
	table   *table
	opts    Options
	log     zerolog.Logger
	addr    string // advertised
	bound   *net.TCPAddr
	keyring *memberlist.Keyring
	seal    *sealer // nil unless PlainToo

	joinMu  sync.Mutex // one join at a time
	keyMu   sync.Mutex // one change of the keyring at a time
	factsMu sync.Mutex // one change of this node's attributes at a time

	kick    chan struct{} // the attributes have changed
	stop    chan struct{}
	stopped sync.WaitGroup

	lifeMu sync.Mutex // Leave and Shutdown
	left   bool
	closed atomic.Bool
}

// announceMax limits the wait for changed attributes to be sent to the first peer.
const announceMax = time.Second

// Open starts listening but does not join any peer. It returns an error for an address that cannot
// be bound or advertised, and for invalid keys or attributes. Close it with [Gossip.Shutdown].
func Open(opts Options) (*Gossip, error) {
	opts.ensureDefaults()
	if err := opts.validate(); err != nil {
		return nil, err
	}
	opts.Self.Keyed = len(opts.Keys) > 0
	if _, err := opts.Self.encodeFitting(); err != nil {
		return nil, err
	}
	bindIP, bindPort, err := bindAddr(opts.BindAddr)
	if err != nil {
		return nil, fmt.Errorf("gossip address to bind: %w", err)
	}
	ip, port, err := opts.advertised(bindIP)
	if err != nil {
		return nil, err
	}
	g := &Gossip{
		opts: opts, kick: make(chan struct{}, 1), stop: make(chan struct{}),
		log: opts.Logger.With().Str("component", "gossip").Logger(),
	}
	if g.keyring, err = newKeyring(opts.Keys); err != nil {
		return nil, err
	}
	logger := log.New(newLogWriter(g.log), "", 0)
	tr, err := listen(bindIP, bindPort, memberlist.NetTransportConfig{Logger: logger}, opts.Faults)
	if err != nil {
		return nil, err
	}
	g.bound = &net.TCPAddr{IP: bindIP, Port: tr.port}
	tr.ip = ip
	if v4 := ip.To4(); v4 != nil {
		tr.ip = v4
	}
	if port != 0 {
		tr.port = port
	}
	g.addr = net.JoinHostPort(tr.ip.String(), strconv.Itoa(tr.port))
	if err := g.start(tr, logger); err != nil {
		return nil, err
	}
	return g, nil
}

// start hands the transport to memberlist.
func (g *Gossip) start(tr *transport, logger *log.Logger) error {
	self, gate := g.opts.Self, g.newGate()
	if gate != nil {
		self.seeds = digestOf(gate.seeds)
	}
	meta, err := self.encodeFitting()
	if err != nil {
		tr.discard()
		return err
	}
	m := newMetrics(func() float64 {
		if g.list == nil {
			return 0
		}
		return float64(g.list.GetHealthScore())
	})
	g.table = &table{
		name: g.opts.Self.Name, addr: g.addr, log: g.log, metrics: m, recent: newLimiter(quiet),
		events: g.opts.Events, members: make(map[string]Member), gate: gate,
	}
	g.table.self.Store(&facts{Node: self, meta: meta})
	d := delegate{g.table}
	c := memberlist.DefaultLANConfig()
	g.opts.Profile.apply(c)
	c.Name, c.Label, c.Transport, c.Logger = g.opts.Self.Name, g.opts.label(), tr, logger
	c.BindPort, c.AdvertisePort = g.bound.Port, tr.port
	c.Keyring = g.keyring
	if g.opts.PlainToo && g.keyring != nil {
		c.GossipVerifyIncoming, c.GossipVerifyOutgoing = false, false
		g.seal = &sealer{keys: g.keyring, label: c.Label, table: g.table}
		tr.seal.Store(g.seal)
	}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict = d, d, d, d, d
	list, err := memberlist.Create(c)
	if err != nil {
		tr.discard()
		return fmt.Errorf("start gossip: %w", err)
	}
	g.list = list
	if err := m.register(g.opts.Registerer); err != nil {
		return errors.Join(fmt.Errorf("register gossip metrics: %w", err), list.Shutdown())
	}
	g.stopped.Add(1)
	go g.announce()
	g.log.Info().Str("node", g.opts.Self.Name).Str("addr", g.addr).Str("label", g.opts.label()).
		Bool("encrypted", g.keyring != nil).Msg("gossip listens")
	return nil
}

// Addr returns the gossip address that peers use, with the real port.
func (g *Gossip) Addr() string { return g.addr }

// Self returns this node's current attributes.
func (g *Gossip) Self() Node { return g.table.self.Load().Node }

// Members returns the other live nodes, sorted by name, and the Seq of the last event that the list
// reflects.
func (g *Gossip) Members() ([]Member, uint64) { return g.table.list() }

// Update replaces this node's attributes without waiting for peers to receive them. The name and
// boot epoch cannot change, nor can a cluster ID once it is set. Attributes that exceed the size
// limit are rejected.
func (g *Gossip) Update(n Node) error {
	if g.closed.Load() {
		return ErrClosed
	}
	g.factsMu.Lock()
	defer g.factsMu.Unlock()
	was := g.Self()
	n.Keyed, n.seeds = was.Keyed, was.seeds
	switch {
	case n.Name != was.Name || n.BootEpoch != was.BootEpoch:
		return fmt.Errorf("node %s: name and boot epoch cannot change while it runs", was.Name)
	case was.ClusterID != "" && n.ClusterID != was.ClusterID:
		return fmt.Errorf("node %s belongs to cluster %s and cannot change to %q", was.Name, was.ClusterID, n.ClusterID)
	}
	meta, err := n.encodeFitting()
	if err != nil {
		return err
	}
	g.table.setSelf(n, meta)
	g.tell()
	return nil
}

// tell schedules an announcement of the attributes.
func (g *Gossip) tell() {
	select {
	case g.kick <- struct{}{}:
	default: // the pending announcement sends the latest attributes
	}
}

// announce sends changed attributes. It serializes calls of UpdateNode, which blocks and must not
// run concurrently. memberlist drops the update and times out if it refutes a suspicion at the same
// moment, so a failed update is retried.
func (g *Gossip) announce() {
	defer g.stopped.Done()
	for {
		select {
		case <-g.stop:
			return
		case <-g.kick:
		}
		if err := g.list.UpdateNode(announceMax); err != nil {
			g.log.Debug().Err(err).Msg("gossiping updated node attributes failed; retrying")
			g.tell()
		}
	}
}

// endAnnounce waits for the end of announce. The caller holds lifeMu.
func (g *Gossip) endAnnounce() {
	select {
	case <-g.stop:
	default:
		close(g.stop)
	}
	g.stopped.Wait()
}

// Leave announces a graceful shutdown, so that peers do not treat it as a failure. It waits up to
// timeout for the announcement to be sent. A timeout is not an error: peers find out by probing,
// and those that leave at the same moment no longer listen. Only Shutdown may follow.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.lifeMu.Lock()
	defer g.lifeMu.Unlock()
	if g.closed.Load() {
		return ErrClosed
	}
	if g.left {
		return nil
	}
	g.left = true
	g.endAnnounce()
	g.factsMu.Lock()
	defer g.factsMu.Unlock()
	n := g.Self()
	n.Health = HealthStopping // peers cannot tell a leave from a death otherwise
	if meta, err := n.Encode(); err == nil {
		g.table.setSelf(n, meta)
		if err := g.list.UpdateNode(timeout / 2); err != nil {
			g.log.Debug().Err(err).Msg("gossiping this node's shutdown failed")
		}
	}
	if err := g.list.Leave(timeout); err != nil {
		g.log.Debug().Err(err).Msg("leave announcement may not have reached all peers")
	}
	return nil
}

// Shutdown closes all sockets. Without Leave, peers find out by probing.
// Calling it again does nothing.
func (g *Gossip) Shutdown() error {
	g.lifeMu.Lock()
	defer g.lifeMu.Unlock()
	if g.closed.Swap(true) {
		return nil
	}
	g.endAnnounce()
	g.table.mute()
	return g.list.Shutdown()
}

func newKeyring(keys [][]byte) (*memberlist.Keyring, error) {
	if len(keys) == 0 {
		return nil, nil //nolint:nilnil // no keyring is plain text
	}
	own := make([][]byte, len(keys))
	for i, k := range keys {
		own[i] = slices.Clone(k)
	}
	return memberlist.NewKeyring(own, own[0])
}

// errPlain is returned by SetKeys on a node that was started without keys.
var errPlain = errors.New("gossip is not encrypted: start the node with a key first")

// SetKeys replaces the keys: the first encrypts, all decrypt. To rotate, append the new key on all
// nodes, then move it first on all nodes, then remove the old one.
func (g *Gossip) SetKeys(keys [][]byte) error {
	if g.keyring == nil || len(keys) == 0 {
		return errPlain
	}
	for _, k := range keys {
		if err := memberlist.ValidateKey(k); err != nil {
			return err
		}
	}
	g.keyMu.Lock()
	defer g.keyMu.Unlock()
	if err := g.keyring.AddKey(slices.Clone(keys[0])); err != nil {
		return err
	}
	if err := g.keyring.UseKey(keys[0]); err != nil {
		return err
	}
	// memberlist removes a key from the middle in place, which races with readers; removing from
	// the end is safe. A packet that needs a removed key in the meantime is dropped like any lost
	// packet.
	for _, k := range slices.Backward(slices.Clone(g.keyring.GetKeys())[1:]) {
		if err := g.keyring.RemoveKey(k); err != nil {
			return err
		}
	}
	for _, k := range keys[1:] {
		if err := g.keyring.AddKey(slices.Clone(k)); err != nil {
			return err
		}
	}
	return nil
}
