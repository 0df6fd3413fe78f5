package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"chronik/cluster/raft"
)

var (
	// ErrUnreachable means that a call was not executed: there is no connection, the window is
	// full, or the peer is too busy. It is safe to retry.
	ErrUnreachable = errors.New("link: peer is unreachable")
	// ErrUnknownOutcome means that a call was sent but no response arrived.
	ErrUnknownOutcome = errors.New("link: call was sent, its outcome is unknown")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("link: network is closed")
)

// RemoteError is an error that the peer's OnCall returned.
type RemoteError struct {
	Peer, Method, Text string
}

// Error names the peer and the method.
func (e *RemoteError) Error() string {
	return fmt.Sprintf("%s at %s: %s", e.Method, e.Peer, e.Text)
}

// Identity identifies this node to its peers.
type Identity struct {
	// Name is the stable logical name, as in raft.Options.NodeName.
	Name string
	// ClusterID returns the cluster ID, or "" while the node has none. It is called often and must
	// be fast. Once set, the ID does not change.
	ClusterID func() string
	// BootEpoch increases with each start of the node. A peer rejects an epoch below the highest
	// that it has seen.
	BootEpoch uint64
}

// Options configure a [Network]. Unless noted otherwise, callbacks may be called concurrently from
// any goroutine.
type Options struct {
	Self Identity
	// Listener accepts the peers' connections; the network closes it.
	Listener net.Listener
	// TLS, if set, returns the configuration for new connections in both directions. Peers need a
	// certificate that is signed by a CA in RootCAs, is valid for clients and servers, and passes
	// [CheckName].
	TLS func() *tls.Config
	// PlainToo also allows plaintext peers, for a rolling switch to TLS.
	PlainToo bool
	// OnGuest returns the response for a client that presents a ticket instead of a certificate,
	// see [Visit]. nil rejects all tickets.
	OnGuest func(from net.Addr, ticket Ticket) []byte
	// Resolve returns where a peer listens now. It must not block.
	Resolve func(peer string) (addr string, ok bool)
	// OnFrame takes a Raft frame and owns it. It is called in order for each
	// lane. An error closes the connection: the peer broke the protocol.
	OnFrame func(peer string, frame []byte) error
	// OnCall handles a call and owns req. It may block; ctx is cancelled at the caller's deadline
	// or when the connection closes.
	OnCall func(ctx context.Context, peer, method string, req []byte) ([]byte, error)
	// Unclustered reports whether a method may be called while the caller or callee belongs to no
	// cluster; nil means none. All other traffic is rejected in that state.
	Unclustered func(method string) bool
	// Heartbeat returns the payload of each heartbeat, at most HeartbeatBytesMax. It is called on
	// the link's turn and must not block.
	Heartbeat func() []byte
	// OnHeartbeat receives and owns the payload of a peer's heartbeat.
	OnHeartbeat func(peer string, payload []byte)
	// OnPeer is called on the link's turn when a peer becomes reachable or is lost. It must not
	// block. A peer is lost immediately when its connection is reset, and after SilenceMax without
	// a response.
	OnPeer func(peer string, up bool)

	Timing     Timing
	Limits     Limits
	Faults     *Faults // chaos seam; nil means none can be injected
	Registerer prometheus.Registerer
	Logger     zerolog.Logger

	dialForTesting  dialer
	spawnForTesting func(func())
}

// Timing holds the intervals and timeouts. Zero values mean the defaults.
type Timing struct {
	// Heartbeat is the time between two pings. Default 200 ms.
	Heartbeat time.Duration
	// SilenceMax is how long the urgent lane may go without an answer before
	// the peer counts as lost. Default 1.5 s.
	SilenceMax time.Duration
	// BulkSilenceMax is the same for the other lanes, measured from when the ping leaves the queue;
	// only that lane is redialed. Default 15 s.
	BulkSilenceMax time.Duration
	// Connect bounds dialing with all handshakes. Default 3 s.
	Connect time.Duration
	// Write is how long a write may make no progress. Default 10 s.
	Write time.Duration
	// RetryMin and RetryMax bound the pause after a failed dial. Defaults
	// 50 ms and 2 s.
	RetryMin, RetryMax time.Duration
	// RefusedMin and RefusedMax bound the backoff after the peer has rejected this node, which is
	// rarely temporary. Defaults 5 s and 1 min.
	RefusedMin, RefusedMax time.Duration
	// GoneAfter is how long a link is kept after Resolve stops returning an address for its peer.
	// Default 1 min.
	GoneAfter time.Duration
	// Call is the timeout of a call whose context has no deadline. Default 10 s.
	Call time.Duration
}

// Limits are in bytes, except for counts. Zero values mean the defaults.
type Limits struct {
	// Windows bound what is queued and unwritten for one peer, by lane. A
	// frame that is larger travels alone. Default 1, 16 and 4 MiB.
	Windows [raft.Lanes]int64
	// ReplyWindow bounds the answers queued for one connection. Default 4 MiB.
	ReplyWindow int64
	// UrgentBytesMax is the largest frame on the urgent lane, FrameBytesMax
	// that on the others. Larger ones are not sent, and close the connection
	// when received. Defaults 4 and 64 MiB.
	UrgentBytesMax, FrameBytesMax int64
	// ReceiveBytes bounds the frames of all peers that are being received and handled, excluding
	// the urgent lanes. Default twice FrameBytesMax.
	ReceiveBytes int64
	// Calls limits the concurrent calls per connection; further ones fail as unreachable. Default
	// 64.
	Calls int
	// Handshakes limits the connections that have not completed the handshake. Default 64.
	Handshakes int
}

// HeartbeatBytesMax is the largest payload of a heartbeat.
const HeartbeatBytesMax = 64 << 10

func or[T int | int64 | time.Duration](v *T, def T) {
	if *v == 0 {
		*v = def
	}
}

// EnsureDefaults replaces zero values by the defaults.
func (o *Options) EnsureDefaults() {
	t, l := &o.Timing, &o.Limits
	or(&t.Heartbeat, 200*time.Millisecond)
	or(&t.SilenceMax, 1500*time.Millisecond)
	or(&t.BulkSilenceMax, 15*time.Second)
	or(&t.Connect, 3*time.Second)
	or(&t.Write, 10*time.Second)
	or(&t.RetryMin, 50*time.Millisecond)
	or(&t.RetryMax, 2*time.Second)
	or(&t.RefusedMin, 5*time.Second)
	or(&t.RefusedMax, time.Minute)
	or(&t.GoneAfter, time.Minute)
	or(&t.Call, 10*time.Second)
	or(&l.Windows[raft.LaneUrgent], 1<<20)
	or(&l.Windows[raft.LaneLog], 16<<20)
	or(&l.Windows[raft.LaneSnapshot], 4<<20)
	or(&l.ReplyWindow, 4<<20)
	or(&l.UrgentBytesMax, 4<<20)
	or(&l.FrameBytesMax, 64<<20)
	or(&l.ReceiveBytes, 2*l.FrameBytesMax)
	or(&l.Calls, 64)
	or(&l.Handshakes, 64)
	if o.Unclustered == nil {
		o.Unclustered = func(string) bool { return false }
	}
	if o.Heartbeat == nil {
		o.Heartbeat = func() []byte { return nil }
	}
	if o.OnHeartbeat == nil {
		o.OnHeartbeat = func(string, []byte) {}
	}
	if o.OnPeer == nil {
		o.OnPeer = func(string, bool) {}
	}
	if o.OnFrame == nil {
		o.OnFrame = func(string, []byte) error { return errors.New("link: no frame handler is configured") }
	}
	if o.OnCall == nil {
		o.OnCall = func(context.Context, string, string, []byte) ([]byte, error) {
			return nil, errors.New("no call handler is configured")
		}
	}
	if o.Faults == nil {
		o.Faults = NewFaults(0)
	}
}

// Validate reports the first field that cannot work.
func (o *Options) Validate() error {
	t, l := &o.Timing, &o.Limits
	switch {
	case o.Self.Name == "" || len(o.Self.Name) > nameBytesMax:
		return fmt.Errorf("link: node name %q must be 1 to %d bytes long", o.Self.Name, nameBytesMax)
	case o.Self.ClusterID == nil:
		return errors.New("link: no cluster id function")
	case o.Listener == nil && o.dialForTesting == nil:
		return errors.New("link: no listener")
	case o.TLS != nil && o.TLS().RootCAs == nil:
		return errors.New("link: TLS without a pool of trusted certificates in RootCAs")
	case o.Resolve == nil:
		return errors.New("link: no resolver")
	case t.SilenceMax < 2*t.Heartbeat || t.BulkSilenceMax < 2*t.Heartbeat:
		return fmt.Errorf("link: silence limits %v and %v must be at least twice the heartbeat interval %v",
			t.SilenceMax, t.BulkSilenceMax, t.Heartbeat)
	case t.RetryMax < t.RetryMin || t.RefusedMax < t.RefusedMin:
		return errors.New("link: the maximum backoff is below the minimum")
	case l.FrameBytesMax > 1<<31-1 || l.UrgentBytesMax > l.FrameBytesMax || l.ReceiveBytes < l.FrameBytesMax:
		return fmt.Errorf("link: frame limits of %d and %d bytes are inconsistent with a receive limit of %d", l.UrgentBytesMax, l.FrameBytesMax, l.ReceiveBytes)
	}
	return nil
}

// frameMax returns the largest frame of a lane, kind byte included.
func (l *Limits) frameMax(lane raft.Lane) int64 {
	if lane == raft.LaneUrgent {
		return l.UrgentBytesMax
	}
	return l.FrameBytesMax
}
