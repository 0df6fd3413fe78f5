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
	// ErrUnreachable ends a call that was certainly not carried out: there is
	// no connection, no room, or the peer is too busy. Retry as you like.
	ErrUnreachable = errors.New("link: peer is unreachable")
	// ErrUnknownOutcome ends a call that was sent and not answered.
	ErrUnknownOutcome = errors.New("link: call was sent, its outcome is unknown")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("link: network is closed")
)

// RemoteError is what the peer's OnCall returned.
type RemoteError struct {
	Peer, Method, Text string
}

// Error names the peer and the method.
func (e *RemoteError) Error() string {
	return fmt.Sprintf("%s at %s: %s", e.Method, e.Peer, e.Text)
}

// Identity is who this node is.
type Identity struct {
	// Name is the stable logical name, as in raft.Options.NodeName.
	Name string
	// ClusterID returns the cluster's id, "" as long as the node has none. It
	// is asked often and must be quick; once given, an id does not change.
	ClusterID func() string
	// BootEpoch grows with each start of the node. A peer refuses an older
	// one than it has seen.
	BootEpoch uint64
}

// Options configure a [Network]. Callbacks may be called from any goroutine
// and several at once, except where said.
type Options struct {
	Self Identity
	// Listener accepts the peers' connections; the network closes it.
	Listener net.Listener
	// TLS, if set, returns what new connections are encrypted with, in both
	// directions. Peers need a certificate that is signed by a CA in RootCAs, is
	// valid for clients and servers, and passes [CheckName].
	TLS func() *tls.Config
	// PlainToo lets peers that do not encrypt take part, while the nodes of a
	// cluster get their certificates one after the other.
	PlainToo bool
	// OnGuest returns the answer for who shows a ticket in place of a certificate, see
	// [Visit]. nil: nobody may.
	OnGuest func(from net.Addr, ticket Ticket) []byte
	// Resolve returns where a peer listens now. It must not block.
	Resolve func(peer string) (addr string, ok bool)
	// OnFrame takes a Raft frame and owns it. It is called in order for each
	// lane. An error closes the connection: the peer broke the protocol.
	OnFrame func(peer string, frame []byte) error
	// OnCall answers a call. It may block; ctx ends with the caller's deadline
	// or connection. req belongs to it.
	OnCall func(ctx context.Context, peer, method string, req []byte) ([]byte, error)
	// Unclustered tells which methods may be called while caller or callee
	// belongs to no cluster. nil means none. Nothing else passes then.
	Unclustered func(method string) bool
	// Heartbeat returns what each heartbeat to a peer carries, at most
	// HeartbeatBytesMax. It is asked on the link's turn and must not block.
	Heartbeat func() []byte
	// OnHeartbeat takes what a peer's heartbeat carries and owns it.
	OnHeartbeat func(peer string, payload []byte)
	// OnPeer is told on the link's turn when a peer becomes reachable and when
	// it is lost; it must only hand the news over. A peer is lost at once when
	// its connection is reset, and after SilenceMax without an answer.
	OnPeer func(peer string, up bool)

	Timing     Timing
	Limits     Limits
	Faults     *Faults // chaos seam; nil means none can be injected
	Registerer prometheus.Registerer
	Logger     zerolog.Logger

	dialForTesting  dialer
	spawnForTesting func(func())
}

// Timing is how long things take. Zero values mean the defaults.
type Timing struct {
	// Heartbeat is the time between two pings. Default 200 ms.
	Heartbeat time.Duration
	// SilenceMax is how long the urgent lane may go without an answer before
	// the peer counts as lost. Default 1.5 s.
	SilenceMax time.Duration
	// BulkSilenceMax is the same for the other lanes, from when the question has
	// left the queue; only that lane is dialed again. Default 15 s.
	BulkSilenceMax time.Duration
	// Connect bounds dialing with all handshakes. Default 3 s.
	Connect time.Duration
	// Write is how long a write may go without taking any byte. Default 10 s.
	Write time.Duration
	// RetryMin and RetryMax bound the pause after a failed dial. Defaults
	// 50 ms and 2 s.
	RetryMin, RetryMax time.Duration
	// RefusedMin and RefusedMax bound the pause after the peer has refused
	// this node, which time alone rarely cures. Defaults 5 s and 1 min.
	RefusedMin, RefusedMax time.Duration
	// GoneAfter is how long a link lives on after Resolve has forgotten its
	// peer. Default 1 min.
	GoneAfter time.Duration
	// Call is the time a call gets whose context has no deadline. Default 10 s.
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
	// ReceiveBytes bounds the frames of all peers that are being received and
	// handled, the urgent lanes left out. Default twice FrameBytesMax.
	ReceiveBytes int64
	// Calls is how many calls of one connection are worked on at a time;
	// more are answered as unreachable. Default 64.
	Calls int
	// Handshakes bounds the connections that have not said who they are.
	// Default 64.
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
