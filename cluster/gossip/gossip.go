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

// Gossip is this node's part in gossip. All methods are safe for any goroutine.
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
	factsMu sync.Mutex // one change of this node's facts at a time

	kick    chan struct{} // facts have changed
	stop    chan struct{}
	stopped sync.WaitGroup

	lifeMu sync.Mutex // Leave and Shutdown
	left   bool
	closed atomic.Bool
}

// announceMax bounds how long changed facts wait to be sent to the first peer.
const announceMax = time.Second

// Open listens and takes part; it joins nobody. The errors are sentences for an
// operator: an address that cannot be bound or advertised, keys or facts that
// are not valid. Close it with [Gossip.Shutdown].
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

// Self returns what this node tells about itself now.
func (g *Gossip) Self() Node { return g.table.self.Load().Node }

// Members returns the other nodes that are there, by name, and the Seq up to
// which events are contained in the list.
func (g *Gossip) Members() ([]Member, uint64) { return g.table.list() }

// Update replaces what this node tells about itself. It does not wait until
// others know. Name and boot epoch are fixed, and so is a cluster id once it is
// set; facts that do not fit are refused with a sentence.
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

// tell has the facts sent.
func (g *Gossip) tell() {
	select {
	case g.kick <- struct{}{}:
	default: // the next round takes the newest facts
	}
}

// announce sends changed facts. It is the only caller of UpdateNode, which
// blocks and must not run twice at a time. The library drops the facts, and runs
// into the timeout, if it contradicts a suspicion in the same moment: then nobody
// would ever hear of them, so it is repeated.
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

// Leave says goodbye, so that peers do not take the end for a failure. It waits
// up to timeout for the word to get out. That it does not is no error: peers find
// out by probing, and those that leave in the same moment do not listen any more.
// Afterwards only Shutdown makes sense.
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

// errPlain is returned for keys of a node that was started without.
var errPlain = errors.New("gossip is not encrypted: start the node with a key first")

// SetKeys replaces the keys: the first encrypts, all of them decrypt. Rotation: a
// new key comes last on all nodes, then first on all, and then the old one goes.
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
	// The library removes from the middle in place, under the eyes of readers.
	// From the end it does not. A packet that needs another key meanwhile is lost,
	// like any packet.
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
