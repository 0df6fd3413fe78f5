package gossip

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/rs/zerolog"
)

// foreignSentence prefixes every rejection of another cluster. Join uses it to recognize that
// rejection in memberlist's error.
const foreignSentence = "clusters stay apart:"

// quiet is the minimum interval between two reports of the same rejection or conflict.
const quiet = 30 * time.Second

// table holds the gossip state of this node and its peers. Its lock is held briefly and never
// across a call to memberlist. Events are emitted under the lock, so they have the order of the
// changes.
type table struct {
	name    string // this node's name; addr is its gossip address
	addr    string
	log     zerolog.Logger
	metrics *metrics
	recent  *limiter
	self    atomic.Pointer[facts] // replaced under mu, read anywhere

	mu      sync.Mutex
	events  func(Event)
	members map[string]Member
	seq     uint64
	gate    *gate // nil without Options.Admission
	// State for verifying that a join was accepted.
	confirmed bool
	rival     rival
}

// facts are this node's attributes. They are immutable once published.
type facts struct {
	Node
	meta []byte // encoded
}

// rival is another process that uses this node's name.
type rival struct {
	addr  string // empty: none
	epoch uint64
}

// cluster returns this node's cluster ID or, if it has none, that of a member other than without.
// The caller holds mu.
func (t *table) cluster(without string) string {
	if id := t.self.Load().ClusterID; id != "" {
		return id
	}
	for name, m := range t.members {
		if name != without && m.ClusterID != "" {
			return m.ClusterID
		}
	}
	return ""
}

func foreign(mine, theirs string) bool { return mine != "" && theirs != "" && mine != theirs }

// admit decides whether a node that is reported alive may become a member.
func (t *table) admit(p *memberlist.Node) error {
	if p.Name == t.name {
		return nil
	}
	n, err := DecodeNode(p.Meta)
	if err == nil && n.Name != p.Name {
		err = fmt.Errorf("%w: they belong to node %q", ErrMalformed, n.Name)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.metrics.undecodable.Inc()
		err = fmt.Errorf("cannot decode the attributes of node %q: %w", p.Name, err)
		t.refused(p.Name, address(p), err.Error())
		return err
	}
	var reason string
	if mine := t.cluster(n.Name); foreign(mine, n.ClusterID) {
		reason = sentence(mine, n.ClusterID, n.Name, address(p))
	} else if reason = t.screen([]Member{{Node: n, Addr: address(p)}}); reason == "" {
		return nil
	}
	if known, ok := t.members[n.Name]; ok && n.BootEpoch >= known.BootEpoch {
		t.expel(known)
	}
	t.refused(n.Name, address(p), reason)
	return fmt.Errorf("%w", sentenceError(reason))
}

// sentenceError is an error that consists of a fixed text.
type sentenceError string

func (e sentenceError) Error() string { return string(e) }

func sentence(mine, theirs, peer, addr string) string {
	return fmt.Sprintf("%s this node belongs to cluster %s, node %s at %s to cluster %s; check the --join addresses, "+
		"or, to move a node to the other cluster, start it with an empty data directory", foreignSentence, mine, peer, addr, theirs)
}

// refused reports a rejected peer, rate-limited per peer. The caller holds mu.
func (t *table) refused(peer, addr, reason string) {
	t.metrics.refused.Inc()
	if !t.recent.allow("refused " + peer + " " + addr) {
		return
	}
	t.log.Warn().Str("peer", peer).Str("addr", addr).Str("reason", reason).Msg("gossip peer rejected")
	t.events(&Refused{Peer: peer, Addr: addr, Reason: reason})
}

// expel hides a member that turned out to belong to another cluster. The caller holds mu.
func (t *table) expel(m Member) {
	delete(t.members, m.Name)
	t.seq++
	t.events(&Gone{Seq: t.seq, Member: m, Foreign: true})
}

// alive records a node that memberlist has admitted or whose attributes have changed.
func (t *table) alive(p *memberlist.Node) {
	if p.Name == t.name {
		return
	}
	n, err := DecodeNode(p.Meta)
	if err != nil {
		return // admit has rejected it
	}
	m := Member{Node: n, Addr: address(p)}
	t.mu.Lock()
	defer t.mu.Unlock()
	known, ok := t.members[n.Name]
	if ok && known == m {
		return
	}
	t.members[n.Name] = m
	t.seq++
	if ok {
		t.events(&Changed{Seq: t.seq, Member: m})
		return
	}
	t.events(&Seen{Seq: t.seq, Member: m})
}

// dead removes a node that left or stopped answering.
func (t *table) dead(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m, ok := t.members[name]
	if !ok {
		return // this node, or a hidden one
	}
	delete(t.members, name)
	t.seq++
	t.events(&Gone{Seq: t.seq, Member: m})
}

// merge accepts or rejects the state exchange of a join in either direction, and checks how the
// peer sees this node.
func (t *table) merge(peers []*memberlist.Node) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	mine := t.cluster("")
	var stranger *memberlist.Node
	var theirs string
	var live []Member
	related := false // a peer is in our cluster; foreign nodes are then rejected individually
	for _, p := range peers {
		if p.State == memberlist.StateDead || p.State == memberlist.StateLeft {
			continue
		}
		n, err := DecodeNode(p.Meta)
		if err != nil {
			continue
		}
		if p.Name == t.name {
			t.lookAtMyself(n.BootEpoch, address(p))
			continue
		}
		live = append(live, Member{Node: n, Addr: address(p)})
		if mine == "" {
			mine = n.ClusterID // two different clusters would be ambiguous
		}
		switch {
		case foreign(mine, n.ClusterID):
			stranger, theirs = p, n.ClusterID
			if foreign(t.self.Load().ClusterID, n.ClusterID) {
				t.events(&Stranger{Name: n.Name, ClusterID: n.ClusterID})
			}
		case n.ClusterID != "":
			related = t.cluster("") != ""
		}
	}
	if stranger == nil || related {
		return t.screenExchange(live)
	}
	reason := sentence(mine, theirs, stranger.Name, address(stranger))
	if t.cluster("") == "" {
		reason = fmt.Sprintf("%s the peer sees nodes of cluster %s and of cluster %s, so this node, which has none yet, cannot choose",
			foreignSentence, mine, theirs)
	}
	t.refused(stranger.Name, address(stranger), reason)
	return sentenceError(reason)
}

// screenExchange rejects a peer's view that admission does not allow. The caller holds mu.
func (t *table) screenExchange(live []Member) error {
	reason := t.screen(live)
	if reason == "" {
		return nil
	}
	if !t.gate.dialing || !strings.HasPrefix(reason, unsolicited) { // see exchangeWithSeed
		t.refused(live[0].Name, live[0].Addr, reason)
	}
	return sentenceError(reason)
}

// lookAtMyself records a peer's entry for this node's name. The caller holds mu.
func (t *table) lookAtMyself(epoch uint64, addr string) {
	switch {
	case addr == t.addr && epoch == t.self.Load().BootEpoch:
		t.confirmed, t.rival = true, rival{}
	case addr != t.addr:
		t.rival = rival{addr: addr, epoch: epoch}
	}
}

// conflict handles two addresses under one name, one of which memberlist rejects.
func (t *table) conflict(existing, other *memberlist.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	theirs := address(other)
	if other.Name != t.name {
		if t.recent.allow("conflict " + other.Name + " " + theirs) {
			t.log.Warn().Str("peer", other.Name).Str("addr", address(existing)).Str("other", theirs).
				Msg("two addresses claim one node name")
		}
		return
	}
	if theirs == t.addr {
		return
	}
	n, err := DecodeNode(other.Meta)
	if err != nil {
		n.BootEpoch = 0
	}
	t.rival = rival{addr: theirs, epoch: n.BootEpoch}
	if t.confirmed && t.recent.allow("conflict "+theirs) {
		t.log.Error().Str("addr", t.addr).Str("other", theirs).Msg("another process uses this node's name")
		t.events(&Conflict{Name: t.name, Ours: t.addr, Theirs: theirs})
	}
}

// standing returns whether a peer lists this node, any other process that uses its name, and its
// boot epoch.
func (t *table) standing() (confirmed bool, r rival, epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.confirmed, t.rival, t.self.Load().BootEpoch
}

// setSelf replaces this node's attributes and expels members that now belong to another cluster.
func (t *table) setSelf(n Node, meta []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.self.Store(&facts{Node: n, meta: meta})
	for _, name := range slices.Sorted(maps.Keys(t.members)) {
		if m := t.members[name]; foreign(n.ClusterID, m.ClusterID) {
			t.expel(m)
			t.refused(name, m.Addr, sentence(n.ClusterID, m.ClusterID, name, m.Addr))
		}
	}
}

// mute stops events, because memberlist's timers outlive its shutdown.
func (t *table) mute() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = func(Event) {}
}

func (t *table) list() ([]Member, uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]Member, 0, len(t.members))
	for _, name := range slices.Sorted(maps.Keys(t.members)) {
		out = append(out, t.members[name])
	}
	return out, t.seq
}

func address(n *memberlist.Node) string {
	return net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
}

// limiter lets each key pass once per interval.
type limiter struct {
	every time.Duration
	now   func() time.Time
	mu    sync.Mutex
	last  map[string]time.Time
}

// limiterKeys bounds the limiter's memory. At this size it is cleared.
const limiterKeys = 1024

func newLimiter(every time.Duration) *limiter {
	return &limiter{every: every, now: time.Now, last: make(map[string]time.Time)}
}

func (l *limiter) allow(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	if at, ok := l.last[key]; ok && now.Sub(at) < l.every {
		return false
	}
	if len(l.last) >= limiterKeys {
		clear(l.last)
	}
	l.last[key] = now
	return true
}
