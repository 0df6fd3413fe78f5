package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
	"chronik/cluster/raft"
)

// Network is a node's links to its peers. All methods are goroutine-safe.
type Network struct {
	opts    Options
	system  *runtime.System
	clock   runtime.Clock
	log     zerolog.Logger
	metrics *metrics
	dialer  dialer
	spawn   func(func())
	credits *runtime.Credits
	ctx     context.Context //nolint:containedctx // the network's lifetime
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	callIDs atomic.Uint64
	gens    atomic.Uint64 // of dials, over all peers

	state         registry
	authenticated authenticated
}

// registry holds a network's peers and accepted connections.
type registry struct {
	peers atomic.Pointer[map[string]*peer] // replaced as a whole, under mu

	mu      sync.Mutex // guards the rest
	inbound map[*inbound]struct{}
	seen    map[string]*seen
	refused map[string]string // the last rejection reason, by peer name
	closed  bool
}

// seen holds the highest boot epoch and generations seen for a peer name.
type seen struct {
	epoch uint64
	gens  [raft.Lanes]uint64
}

// refusedNames limits the peers whose last rejection is remembered in order to log each reason
// once.
const refusedNames = 64

var _ raft.Wire = (*Network)(nil)

// Start begins to accept connections. Links are made when they are first used,
// named by SetPeers, or when their peer connects.
func Start(system *runtime.System, opts Options) (*Network, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	m, err := newMetrics(opts.Registerer)
	if err != nil {
		return nil, fmt.Errorf("link: metrics: %w", err)
	}
	n := &Network{
		opts: opts, system: system, clock: system.Clock(), metrics: m,
		log:     opts.Logger.With().Str("component", "link").Logger(),
		credits: runtime.NewCredits("link receive", opts.Limits.ReceiveBytes),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.state.peers.Store(&map[string]*peer{})
	n.state.inbound = make(map[*inbound]struct{})
	n.state.seen = make(map[string]*seen)
	n.state.refused = make(map[string]string)
	n.dialer, n.spawn = opts.dialForTesting, opts.spawnForTesting
	if n.spawn == nil {
		n.spawn = func(f func()) { n.wg.Go(f) }
	}
	if n.dialer == nil {
		sockets := newSockets(n)
		n.dialer = sockets
		n.wg.Go(sockets.accept)
	}
	return n, nil
}

// Credits returns the credits that bound what is being received of all peers.
func (n *Network) Credits() *runtime.Credits { return n.credits }

// now returns the monotonic time used for timeouts.
func (n *Network) now() time.Duration { return n.system.Elapsed() }

// peer returns the shared state of a link, which it creates if the name resolves. It returns nil
// for an unknown name, for this node, and after Close.
func (n *Network) peer(name string) *peer {
	if p := (*n.state.peers.Load())[name]; p != nil {
		return p
	}
	if _, ok := n.opts.Resolve(name); !ok || name == n.opts.Self.Name {
		return nil
	}
	n.state.mu.Lock()
	defer n.state.mu.Unlock()
	old := *n.state.peers.Load()
	if p := old[name]; p != nil || n.state.closed {
		return p
	}
	p := &peer{n: n, name: name, metrics: n.metrics.peer(name)}
	ref, err := n.system.Spawn(runtime.Props{
		Name: "link/" + n.opts.Self.Name + "/" + name, New: func() runtime.Actor { return newLink(p) },
	})
	if err != nil {
		n.metrics.release(name)
		n.log.Debug().Str("peer", name).Err(err).Msg("no link") // the old one is still stopping, or the node is
		return nil
	}
	p.ref = ref
	next := maps.Clone(old)
	next[name] = p
	n.state.peers.Store(&next)
	return p
}

// forget unregisters a link that is about to stop.
func (n *Network) forget(p *peer) {
	n.state.mu.Lock()
	defer n.state.mu.Unlock()
	next := maps.Clone(*n.state.peers.Load())
	if next[p.name] == p {
		delete(next, p.name)
		n.metrics.release(p.name)
	}
	n.state.peers.Store(&next)
}

func (n *Network) sortedPeers() []*peer {
	out := slices.Collect(maps.Values(*n.state.peers.Load()))
	slices.SortFunc(out, func(a, b *peer) int { return cmp.Compare(a.name, b.name) })
	return out
}

// SetPeers creates any missing links to the named peers. Links to other peers stop once Resolve has
// not known them for GoneAfter.
func (n *Network) SetPeers(names []string) {
	for _, name := range names {
		if p := n.peer(name); p != nil {
			p.ref.Send(wake{})
		}
	}
}

// greet returns the hello for a new connection.
func (n *Network) greet(target string, lane raft.Lane) hello {
	return hello{
		lane: lane, epoch: n.opts.Self.BootEpoch, generation: n.gens.Add(1),
		name: n.opts.Self.Name, target: target, cluster: n.opts.Self.ClusterID(),
	}
}

// judge validates the response to this node's hello.
func (n *Network) judge(name string, a answer) error {
	own := n.opts.Self.ClusterID()
	switch {
	case !a.accepted:
		return &refusedError{a.sentence}
	case a.name != name:
		return &refusedError{fmt.Sprintf("dialed node %s, but node %s answered", name, a.name)}
	case own != "" && a.cluster != "" && own != a.cluster:
		return &refusedError{fmt.Sprintf("%s belongs to cluster %s, this node to %s", name, a.cluster, own)}
	case own == "" || a.cluster == "":
		return nil
	}
	n.state.mu.Lock()
	defer n.state.mu.Unlock()
	s := n.seen(name)
	if a.epoch < s.epoch {
		return &refusedError{fmt.Sprintf("an older process of %s answered: boot epoch %d, latest seen is %d", name, a.epoch, s.epoch)}
	}
	if a.epoch > s.epoch {
		*s = seen{epoch: a.epoch}
	}
	return nil
}

// seen returns the record of a name. The caller holds mu.
func (n *Network) seen(name string) *seen {
	s := n.state.seen[name]
	if s == nil {
		s = &seen{}
		n.state.seen[name] = s
	}
	return s
}

// admit accepts or rejects a peer's hello. misnamed is the error from checking the peer's
// certificate against the name in the hello, or nil.
func (n *Network) admit(h hello, misnamed error) answer {
	self := &n.opts.Self
	a := answer{epoch: self.BootEpoch, name: self.Name, cluster: self.ClusterID()}
	switch {
	case h.name == self.Name:
		a.sentence = fmt.Sprintf("%s has dialed itself, or a second node has the same name", h.name)
	case h.target != self.Name:
		a.sentence = fmt.Sprintf("this is %s, not %s", self.Name, h.target)
	case misnamed != nil:
		a.sentence = misnamed.Error()
	case a.cluster != "" && h.cluster != "" && a.cluster != h.cluster:
		a.sentence = fmt.Sprintf("%s belongs to cluster %s, %s to %s", self.Name, a.cluster, h.name, h.cluster)
	case a.cluster != "" && h.cluster != "":
		a.sentence = n.newest(h)
	}
	a.accepted = a.sentence == ""
	if !a.accepted {
		n.refuse(h, a.sentence)
	}
	return a
}

// newest returns a rejection reason if the hello is older than one already seen from the peer.
func (n *Network) newest(h hello) string {
	n.state.mu.Lock()
	defer n.state.mu.Unlock()
	s := n.seen(h.name)
	switch {
	case h.epoch < s.epoch:
		return fmt.Sprintf("an older process of %s: boot epoch %d, latest seen is %d", h.name, h.epoch, s.epoch)
	case h.epoch > s.epoch:
		*s = seen{epoch: h.epoch}
	case h.generation <= s.gens[h.lane]:
		return fmt.Sprintf("connection %d of %s is superseded by connection %d", h.generation, h.name, s.gens[h.lane])
	}
	s.gens[h.lane] = h.generation
	return ""
}

// refuse logs a rejection unless it repeats the previous one for that peer.
func (n *Network) refuse(h hello, sentence string) {
	n.metrics.refused.Inc()
	n.state.mu.Lock()
	known := n.state.refused[h.name] == sentence
	if !known && len(n.state.refused) >= refusedNames {
		clear(n.state.refused)
	}
	n.state.refused[h.name] = sentence
	n.state.mu.Unlock()
	if !known {
		n.log.Warn().Str("peer", h.name).Stringer("lane", h.lane).Str("reason", sentence).Msg("peer connection rejected")
	}
}

// arrived registers an accepted connection and closes the older ones of its lane. It returns nil
// after Close, or if a newer connection has arrived since the hello was accepted.
func (n *Network) arrived(h hello, a answer, c conn) *inbound {
	b := newInbound(n, h, a, c)
	n.state.mu.Lock()
	if n.state.closed {
		n.state.mu.Unlock()
		n.metrics.release(b.peer)
		return nil
	}
	var old []*inbound
	for o := range n.state.inbound {
		switch {
		case o.peer != b.peer || !b.clustered || !o.clustered:
		case o.hello.newer(h):
			n.state.mu.Unlock()
			b.cancel(errReplaced)
			n.metrics.release(b.peer)
			return nil
		case o.hello.lane == h.lane || o.hello.epoch < h.epoch:
			old = append(old, o)
		}
	}
	n.state.inbound[b] = struct{}{}
	delete(n.state.refused, h.name)
	n.state.mu.Unlock()
	slices.SortFunc(old, func(a, b *inbound) int { return cmp.Compare(a.hello.generation, b.hello.generation) })
	for _, o := range old {
		o.shut(errReplaced)
	}
	if p := n.peer(h.name); p != nil {
		p.ref.Send(wake{alive: true})
	}
	return b
}

// left unregisters an accepted connection.
func (n *Network) left(b *inbound, err error) {
	n.state.mu.Lock()
	delete(n.state.inbound, b)
	n.state.mu.Unlock()
	n.metrics.release(b.peer)
	if errors.Is(err, errFrame) || errors.Is(err, raft.ErrViolation) {
		n.log.Warn().Str("peer", b.peer).Stringer("lane", b.hello.lane).Err(err).Msg("connection closed: protocol violation")
	} else {
		n.log.Debug().Str("peer", b.peer).Stringer("lane", b.hello.lane).Err(err).Msg("inbound connection closed")
	}
}

// Close stops all links, fails pending calls and drops queued frames. It waits for its goroutines
// until ctx is done. It may be called once.
func (n *Network) Close(ctx context.Context) error {
	n.state.mu.Lock()
	if n.state.closed {
		n.state.mu.Unlock()
		return ErrClosed
	}
	n.state.closed = true
	in := slices.Collect(maps.Keys(n.state.inbound))
	n.state.mu.Unlock()
	for _, b := range in {
		b.shut(ErrClosed)
	}
	n.cancel()
	if n.opts.Listener != nil {
		n.opts.Listener.Close()
	}
	peers := n.sortedPeers()
	for _, p := range peers {
		p.ref.Stop()
	}
	done := make(chan struct{})
	go func() {
		for _, p := range peers {
			<-p.ref.Done()
		}
		n.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("link: waiting for connections to close: %w", ctx.Err())
	}
}
