package discovery

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"chronik/cluster/gossip"
	"chronik/wal/vfs"
)

// Gossip is the part of *gossip.Gossip that discovery uses. Only Join blocks. The result of Members
// reflects all events up to its sequence number, and an event is delivered only after Members
// reflects it.
type Gossip interface {
	// Addr returns this node's gossip address.
	Addr() string
	// Self returns this node's gossiped attributes.
	Self() gossip.Node
	// Members returns the other live nodes.
	Members() ([]gossip.Member, uint64)
	// Update replaces this node's gossiped attributes.
	Update(self gossip.Node) error
	// Join contacts the addresses and blocks. See [gossip.Gossip.Join] for its errors.
	Join(ctx context.Context, addrs []string) (int, error)
}

// Options configure a [Discovery]. Self is required.
type Options struct {
	// Self is this node, as gossip is opened with.
	Self gossip.Node
	// Seeds are the gossip addresses (host:port, names allowed) to join.
	Seeds []string
	// FS and Path locate the peers file, whose directory must exist. An empty Path disables it.
	FS   vfs.FS
	Path string
	// OnView is called on the actor's turn with each new view, beginning with the one that Start
	// publishes. It must not block.
	OnView func(*View)
	// OnFatal is called once if this node must exit because its name is in use. It must not block.
	OnFatal func(error)

	// BackoffMin is the pause after the first failed join; it doubles. Default 500 ms.
	BackoffMin time.Duration
	// RejoinMin and RejoinMax bound the pause between joins while a known node is missing. Default
	// 10 s and 15 s.
	RejoinMin, RejoinMax time.Duration
	// RefreshEvery is the pause between joins of the seeds while no node is missing, plus up to 25%
	// jitter. Default 1 min.
	RefreshEvery time.Duration
	// ForgetAfter is how long an absent node is remembered, counted from this node's start at the
	// earliest. Default 72 h.
	ForgetAfter time.Duration
	// PeersMax limits the number of known peers; those absent longest are dropped first. Default
	// and maximum: 4096.
	PeersMax int
	// SaveDelay gathers changes before the peers file is written. Default 1 s.
	SaveDelay time.Duration

	// Logger receives what an operator should know. Default: none.
	Logger zerolog.Logger
	// Registerer receives the metrics. Default: none.
	Registerer prometheus.Registerer
	// Go runs a blocking job. Default: on a goroutine. A simulation brings its own.
	Go func(name string, job func())
}

func (o *Options) ensureDefaults() {
	def := func(d *time.Duration, v time.Duration) {
		if *d <= 0 {
			*d = v
		}
	}
	def(&o.BackoffMin, 500*time.Millisecond)
	def(&o.RejoinMin, 10*time.Second)
	def(&o.RejoinMax, max(15*time.Second, o.RejoinMin))
	def(&o.RefreshEvery, time.Minute)
	def(&o.ForgetAfter, 72*time.Hour)
	def(&o.SaveDelay, time.Second)
	if o.PeersMax <= 0 || o.PeersMax > peersMax {
		o.PeersMax = peersMax
	}
	if o.OnView == nil {
		o.OnView = func(*View) {}
	}
	if o.OnFatal == nil {
		o.OnFatal = func(error) {}
	}
}

const (
	// joinTargets limits the addresses of one join; missing nodes are tried in rotation.
	joinTargets = 16
	// peersMax bounds what a peers file holds.
	peersMax = 4096
	// logEvery is the minimum interval between log messages about one address.
	logEvery = time.Minute
	// saveRetry is the pause after the peers file could not be written.
	saveRetry = 30 * time.Second
)
