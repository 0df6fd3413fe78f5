package link

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cluster/raft"
)

func TestCallsEndOnce(t *testing.T) {
	w := newTown()
	a := w.node(t, "n1", func(o *Options) { o.Limits.UrgentBytesMax = 1 << 20 })
	var begun atomic.Int32
	block := make(chan struct{})
	b := w.node(t, "n2", func(o *Options) {
		o.Limits.Calls = 2
		o.Limits.UrgentBytesMax = 1 << 20
		o.OnCall = func(ctx context.Context, _, method string, req []byte) ([]byte, error) {
			switch method {
			case "fail":
				return nil, errors.New("no such thing")
			case "panic":
				panic("boom")
			case "huge":
				return make([]byte, 2<<20), nil
			case "block":
				begun.Add(1)
				select {
				case <-block:
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			case "forever":
				begun.Add(1)
				<-ctx.Done()
			}
			return req, nil
		}
	})
	call := func(ctx context.Context, method string, size int) error {
		_, err := a.net.Call(ctx, "n2", method, make([]byte, size))
		return err
	}
	var remote *RemoteError
	require.ErrorAs(t, call(t.Context(), "fail", 1), &remote)
	require.Equal(t, RemoteError{Peer: "n2", Method: "fail", Text: "no such thing"}, *remote)
	require.ErrorAs(t, call(t.Context(), "panic", 1), &remote)
	require.Equal(t, 1, b.logs.count("bug: a call panicked"))
	require.ErrorAs(t, call(t.Context(), "huge", 1), &remote)
	require.ErrorIs(t, call(t.Context(), "", 1), ErrUnreachable)
	require.ErrorIs(t, call(t.Context(), "big", 2<<20), ErrUnreachable)
	require.NoError(t, call(t.Context(), "fine", 900<<10))
	idle := func() { // a call counts until a moment after its answer
		require.Eventually(t, func() bool { return working(b) == 0 }, patience, time.Millisecond)
	}
	idle()

	ctx, cancel := context.WithCancel(t.Context())
	results := make(chan error, 3)
	for range 2 {
		go func() { results <- call(ctx, "block", 1) }()
	}
	require.Eventually(t, func() bool { return begun.Load() == 2 }, patience, time.Millisecond)
	require.ErrorIs(t, call(t.Context(), "block", 1), ErrUnreachable, "too many")
	cancel()
	for range 2 {
		err := <-results
		require.ErrorIs(t, err, ErrUnknownOutcome)
		require.ErrorIs(t, err, context.Canceled)
	}
	close(block)
	require.Eventually(t, func() bool { return call(t.Context(), "block", 1) == nil }, patience, time.Millisecond)

	// A connection that breaks ends the calls on it.
	idle()
	begun.Store(0)
	go func() { results <- call(t.Context(), "forever", 1) }()
	require.Eventually(t, func() bool { return begun.Load() == 1 }, patience, time.Millisecond)
	b.close()
	require.ErrorIs(t, <-results, ErrUnknownOutcome)
	require.ErrorIs(t, call(t.Context(), "block", 1), ErrUnreachable, "nobody listens")
	w.move("n2", "127.0.0.1:1")
	require.ErrorIs(t, call(t.Context(), "block", 1), ErrUnreachable)
	a.close()
	err := call(t.Context(), "block", 1)
	require.ErrorIs(t, err, ErrUnreachable)
	require.ErrorIs(t, err, ErrClosed)
}

// working returns how many calls of others a node works on.
func working(n *testNode) (calls int32) {
	n.net.state.mu.Lock()
	defer n.net.state.mu.Unlock()
	for b := range n.net.state.inbound {
		calls += b.working.Load()
	}
	return calls
}

// TestUnclusteredNodes may only make the calls of the allow-list until both
// have the same cluster.
func TestUnclusteredNodes(t *testing.T) {
	w := newTown()
	allow := func(method string) bool { return method == "join" }
	a := w.node(t, "n1", func(o *Options) { o.Unclustered = allow })
	b := w.node(t, "n2", func(o *Options) { o.Unclustered = allow })
	none, one := "", "c1"
	b.cluster.Store(&none)
	for _, pair := range [][2]*testNode{{a, b}, {b, a}} {
		res, err := pair[0].net.Call(t.Context(), pair[1].name, "join", nil)
		require.NoError(t, err)
		require.Equal(t, pair[0].name+"/join/", string(res))
		_, err = pair[0].net.Call(t.Context(), pair[1].name, "other", nil)
		require.ErrorIs(t, err, ErrUnreachable)
		require.ErrorContains(t, err, "members of the same cluster")
		require.False(t, pair[0].net.Post(pair[1].name, raft.Frame{Lane: raft.LaneUrgent}))
	}
	require.Empty(t, b.beats)
	b.cluster.Store(&one)
	a.post("n2", raft.LaneLog, "now")
	await(t, b.frames, "n1:now")
	b.post("n1", raft.LaneLog, "now")
	await(t, a.frames, "n2:now")
	_, err := a.net.Call(t.Context(), "n2", "other", nil)
	require.NoError(t, err)
}

func TestWrongPeersAreRefused(t *testing.T) {
	w := newTown()
	a := w.node(t, "n1", nil)
	b := w.node(t, "n2", nil)
	other := "c2"
	b.cluster.Store(&other)
	_, err := a.net.Call(t.Context(), "n2", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
	require.ErrorContains(t, err, "n2 belongs to cluster c2, n1 to c1")
	require.Eventually(t, func() bool { return inbounds(b) == 0 && b.logs.count("handshake failed") > 1 }, patience, time.Millisecond)
	require.Equal(t, 1, b.logs.count("peer connection rejected"), "said once")

	w.move("n3", a.addr) // the node itself under another name
	_, err = a.net.Call(t.Context(), "n3", "x", nil)
	require.ErrorContains(t, err, "n1 has dialed itself")

	c := w.node(t, "n4", nil)
	w.move("n5", c.addr)
	_, err = a.net.Call(t.Context(), "n5", "x", nil)
	require.ErrorContains(t, err, "this is n4, not n5")
	require.Equal(t, 1, c.logs.count("peer connection rejected"))
}

// TestRubbishClosesTheConnection speaks raw to a node.
func TestRubbishClosesTheConnection(t *testing.T) {
	w := newTown()
	b := w.node(t, "n2", func(o *Options) {
		o.OnFrame = func(string, []byte) error { panic("boom") }
	})
	dial := func(h *hello) net.Conn {
		nc, err := net.Dial("tcp", b.addr)
		require.NoError(t, err)
		if h != nil {
			_, err = nc.Write(h.encode())
			require.NoError(t, err)
			body, err := readHandshake(nc)
			require.NoError(t, err)
			a, err := decodeAnswer(body)
			require.NoError(t, err)
			require.True(t, a.accepted, a.sentence)
		}
		return nc
	}
	ends := func(nc net.Conn, sent []byte) {
		_, err := nc.Write(sent)
		require.NoError(t, err)
		require.NoError(t, nc.SetReadDeadline(time.Now().Add(patience)))
		_, err = io.Copy(io.Discard, nc)
		require.NotErrorIs(t, err, context.DeadlineExceeded)
		var timeout net.Error
		require.False(t, errors.As(err, &timeout) && timeout.Timeout(), "%v", err)
		nc.Close()
	}
	ends(dial(nil), []byte("GET / HTTP/1.1\r\n\r\n"))
	ends(dial(nil), append([]byte(helloMagic), 9, 0, 0))
	ends(dial(nil), append([]byte(helloMagic), helloVersion, 0xff, 0xff))
	ends(dial(nil), append([]byte(helloMagic), helloVersion, 0, 1, 0))
	gen := uint64(0)
	greet := func(lane raft.Lane) net.Conn {
		gen++
		return dial(&hello{lane: lane, epoch: 1, generation: gen, name: "n1", target: "n2", cluster: "c1"})
	}
	ends(greet(0), []byte{0, 0, 0, 0, 1})
	ends(greet(0), []byte{0xff, 0xff, 0xff, 0xff, 1})
	ends(greet(1), []byte{0x7f, 0xff, 0xff, 0xff, 1})
	ends(greet(1), []byte{0, 0, 0, 2, byte(kindPong), 0})
	ends(greet(1), []byte{0, 0, 0, 2, byte(kindCall), 0})
	ends(greet(1), []byte{0, 0, 0, 2, byte(kindPing), 0})
	ends(greet(1), []byte{0, 0, 0, 2, 77, 0})
	ends(greet(1), []byte{0, 0, 0, 2, byte(kindData), 0}) // OnFrame panics
	require.Equal(t, 1, b.logs.count("bug: handling a frame panicked"))
	require.Eventually(t, func() bool { return inbounds(b) == 0 }, patience, time.Millisecond)
	require.Zero(t, b.net.credits.InUse())
}

// nowhere is a connection that leads nowhere.
type nowhere struct{ closed bool }

func (c *nowhere) start(end) {}
func (c *nowhere) notify()   {}
func (c *nowhere) close()    { c.closed = true }

// TestNewestConnectionStays takes in connections in any order: their
// handshakes run side by side.
func TestNewestConnectionStays(t *testing.T) {
	w := newTown()
	b := w.node(t, "n2", nil)
	arrive := func(lane raft.Lane, epoch, gen uint64) (*inbound, *nowhere) {
		c := &nowhere{}
		h := hello{lane: lane, epoch: epoch, generation: gen, name: "n1", target: "n2", cluster: "c1"}
		return b.net.arrived(h, answer{accepted: true, cluster: "c1"}, c), c
	}
	first, c1 := arrive(raft.LaneLog, 1, 5)
	require.NotNil(t, first)
	late, _ := arrive(raft.LaneLog, 1, 4)
	require.Nil(t, late)
	require.False(t, c1.closed)
	other, c2 := arrive(raft.LaneUrgent, 1, 3)
	require.NotNil(t, other)
	young, c3 := arrive(raft.LaneLog, 1, 6)
	require.NotNil(t, young)
	require.True(t, c1.closed)
	require.Equal(t, 2, inbounds(b))
	reborn, _ := arrive(raft.LaneSnapshot, 2, 1)
	require.NotNil(t, reborn)
	require.True(t, c2.closed)
	require.True(t, c3.closed)
	stale, _ := arrive(raft.LaneUrgent, 1, 9)
	require.Nil(t, stale)
	require.Equal(t, 1, inbounds(b))
}

func TestBadOptions(t *testing.T) {
	good := func() Options {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { ln.Close() })
		return Options{
			Self:     Identity{Name: "n1", ClusterID: func() string { return "" }},
			Listener: ln, Resolve: newTown().resolve,
		}
	}
	for what, harm := range map[string]func(*Options){
		"name":     func(o *Options) { o.Self.Name = "" },
		"cluster":  func(o *Options) { o.Self.ClusterID = nil },
		"listener": func(o *Options) { o.Listener = nil },
		"resolver": func(o *Options) { o.Resolve = nil },
		"silence":  func(o *Options) { o.Timing.SilenceMax = o.Timing.Heartbeat + 1 },
		"pause":    func(o *Options) { o.Timing.RetryMax = 1 },
		"frames":   func(o *Options) { o.Limits.ReceiveBytes = 5 },
	} {
		o := good()
		harm(&o)
		_, err := Start(nil, o)
		require.Error(t, err, what)
	}
	o := good()
	o.EnsureDefaults()
	require.NoError(t, o.Validate())
	require.Empty(t, o.Heartbeat())
	_, err := o.OnCall(t.Context(), "", "", nil)
	require.Error(t, err)
	require.Error(t, o.OnFrame("", nil))
}

// TestCallsWaitForRoom sends requests larger than the lane's window at once.
func TestCallsWaitForRoom(t *testing.T) {
	w := newTown()
	a := w.node(t, "n1", func(o *Options) { o.Limits.Windows[raft.LaneSnapshot] = 10_000 })
	w.node(t, "n2", nil)
	req := make([]byte, 50_000)
	results := make(chan error, 20)
	for range cap(results) {
		go func() {
			_, err := a.net.CallBulk(t.Context(), "n2", "x", req)
			results <- err
		}()
	}
	for range cap(results) {
		require.NoError(t, <-results)
	}
}
