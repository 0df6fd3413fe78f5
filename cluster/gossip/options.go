package gossip

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
)

// labelBase is in the label of every Chronik node.
const labelBase = "chronik"

// Options configure [Open].
type Options struct {
	// BindAddr is the host:port to listen on, TCP and UDP. Port 0 takes a free
	// one. A missing host or a wildcard listens on all interfaces.
	BindAddr string
	// AdvertiseAddr is the host or host:port that peers use. Default: the bound
	// address. If that is a wildcard, the machine's address on the route to the
	// seeds or to Self.RaftAddr.
	AdvertiseAddr string
	// Label names the cluster among others on the same network, at most 200
	// bytes; nodes with different labels do not understand each other. Optional.
	Label string
	// Self holds the attributes that this node gossips.
	Self Node
	// Admission restricts the clusters that this node meets while it has no
	// cluster id. Default: it meets any.
	Admission *Admission
	// Keys encrypt gossip: AES keys of 16, 24 or 32 bytes, the first one
	// encrypts, all of them decrypt. Empty: plain text.
	Keys [][]byte
	// PlainToo also allows nodes without keys, for a rolling switch to encryption. Messages to
	// nodes that have keys are still encrypted.
	PlainToo bool
	// Profile sets the pace. Default: Tuned.
	Profile Profile
	// Events receives every change. It is called with locks held and must not block.
	Events func(Event)
	// Faults cuts this node off from others, for tests and chaos. Default: none.
	Faults *Faults
	// Logger receives what an operator should know. Default: none.
	Logger zerolog.Logger
	// Registerer receives the metrics. Default: none.
	Registerer prometheus.Registerer

	// interfacesForTesting replaces the machine's addresses.
	interfacesForTesting func() ([]net.IP, error)
	// routerForTesting replaces the machine's names and routes.
	routerForTesting router
}

func (o *Options) ensureDefaults() {
	if o.Profile == (Profile{}) {
		o.Profile = Tuned()
	}
	if o.Events == nil {
		o.Events = func(Event) {}
	}
	if o.interfacesForTesting == nil {
		o.interfacesForTesting = interfaceIPs
	}
	if o.routerForTesting.source == nil {
		o.routerForTesting = machineRouter()
	}
}

func (o *Options) validate() error {
	if len(o.Label) > 200 {
		return fmt.Errorf("gossip label of %d bytes exceeds the limit of 200", len(o.Label))
	}
	for i, k := range o.Keys {
		if err := memberlist.ValidateKey(k); err != nil {
			return fmt.Errorf("gossip key %d has %d bytes; it must have 16, 24 or 32", i+1, len(k))
		}
	}
	p := o.Profile
	if p.ProbeTimeout <= 0 || p.ProbeInterval <= p.ProbeTimeout || p.SuspicionMult <= 0 || p.SuspicionMaxMult <= 0 ||
		p.GossipInterval <= 0 || p.TCPTimeout <= 0 || p.ConfirmTimeout <= 0 {
		return errors.New("gossip profile: all values must be positive, and the probe interval must exceed the probe timeout")
	}
	return nil
}

func (o *Options) label() string {
	if o.Label == "" {
		return labelBase
	}
	return labelBase + "/" + o.Label
}

// Profile sets the speed and cost of failure detection.
type Profile struct {
	ProbeInterval    time.Duration // each node probes one other that often
	ProbeTimeout     time.Duration // for the answer; below 100 ms a loaded machine looks dead
	SuspicionMult    int           // probe intervals from suspect to gone; with n nodes, above ten, log10(n) times as many
	SuspicionMaxMult int           // multiplies that while no other node confirms the suspicion
	GossipInterval   time.Duration
	PushPullInterval time.Duration // full exchange with one peer
	TCPTimeout       time.Duration // of dial and of exchange
	GossipToTheDead  time.Duration // how long a gone node is remembered inside memberlist
	ReclaimAfter     time.Duration // when a gone node's name may come back at another address
	ConfirmTimeout   time.Duration // how long Join waits until a peer shows this process
}

// Tuned notices a killed node in about 1.5 s, measured with three and with five
// nodes, for less than half a percent of a core per node.
func Tuned() Profile {
	return Profile{
		ProbeInterval: 250 * time.Millisecond, ProbeTimeout: 100 * time.Millisecond,
		SuspicionMult: 4, SuspicionMaxMult: 3,
		GossipInterval: 100 * time.Millisecond, PushPullInterval: 10 * time.Second,
		TCPTimeout: 2 * time.Second, GossipToTheDead: 30 * time.Second,
		ReclaimAfter: 5 * time.Second, ConfirmTimeout: 15 * time.Second,
	}
}

func (p Profile) apply(c *memberlist.Config) {
	c.EnableCompression = false // packets are small: it saves nothing and costs more than the rest of gossip
	c.ProbeInterval, c.ProbeTimeout = p.ProbeInterval, p.ProbeTimeout
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = p.SuspicionMult, p.SuspicionMaxMult
	c.GossipInterval, c.PushPullInterval = p.GossipInterval, p.PushPullInterval
	c.TCPTimeout, c.GossipToTheDeadTime = p.TCPTimeout, p.GossipToTheDead
	c.DeadNodeReclaimTime = p.ReclaimAfter
}
