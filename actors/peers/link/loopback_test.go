package link

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/cluster/raft"
	"chronik/internal/tier"
)

// patience is how long a test waits for what must come.
const patience = tier.Timeout

// town resolves names for the nodes of a test.
type town struct {
	mu    sync.Mutex
	addrs map[string]string
}

func (w *town) resolve(name string) (string, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	a, ok := w.addrs[name]
	return a, ok
}

func (w *town) move(name, addr string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addrs[name] = addr
}

// testNode is a network with a record of what came in.
type testNode struct {
	t       *testing.T
	name    string
	net     *Network
	sys     *runtime.System
	addr    string
	logs    *syncLog
	frames  chan string
	beats   chan string
	states  chan string
	cluster atomic.Pointer[string]
	closed  bool
}

type syncLog struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *syncLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *syncLog) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), s)
}

func newTown() *town { return &town{addrs: map[string]string{}} }

// quick is a timing for tests. No test asserts on it. Nobody is taken for dead because the
// machine is busy: what is on its way would be lost.
func quick() Timing {
	return Timing{
		Heartbeat: 10 * time.Millisecond, SilenceMax: time.Minute, BulkSilenceMax: time.Minute,
		Connect: time.Minute, Write: time.Minute,
		RetryMin: 2 * time.Millisecond, RetryMax: 20 * time.Millisecond, RefusedMin: 50 * time.Millisecond,
		GoneAfter: 50 * time.Millisecond, Call: time.Minute,
	}
}

// node starts a node; change may alter its options.
func (w *town) node(t *testing.T, name string, change func(*Options)) *testNode {
	t.Helper()
	n := &testNode{
		t: t, name: name, logs: &syncLog{}, frames: make(chan string, 10_000), beats: make(chan string, 10_000),
		states: make(chan string, 1000),
	}
	cluster := "c1"
	n.cluster.Store(&cluster)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	n.addr = ln.Addr().String()
	logger := zerolog.New(n.logs)
	n.sys = runtime.NewSystem(runtime.Options{Name: name, Logger: logger})
	opts := Options{
		Self:     Identity{Name: name, ClusterID: func() string { return *n.cluster.Load() }, BootEpoch: 1},
		Listener: ln, Resolve: w.resolve, Timing: quick(), Logger: logger,
		OnFrame: func(peer string, frame []byte) error {
			n.frames <- peer + ":" + string(frame)
			return nil
		},
		OnCall: func(_ context.Context, peer, method string, req []byte) ([]byte, error) {
			return []byte(peer + "/" + method + "/" + string(req)), nil
		},
		Heartbeat:   func() []byte { return []byte("beat of " + name) },
		OnHeartbeat: func(peer string, payload []byte) { offer(n.beats, peer+":"+string(payload)) },
		OnPeer:      func(peer string, up bool) { offer(n.states, fmt.Sprintf("%s %v", peer, up)) },
	}
	if change != nil {
		change(&opts)
	}
	n.net, err = Start(n.sys, opts)
	require.NoError(t, err)
	w.move(name, n.addr)
	t.Cleanup(n.close)
	return n
}

// value reads a counter or gauge.
func value(t *testing.T, m prometheus.Metric) float64 {
	t.Helper()
	var out dto.Metric
	require.NoError(t, m.Write(&out))
	return out.GetCounter().GetValue() + out.GetGauge().GetValue()
}

func offer(c chan string, s string) {
	select {
	case c <- s:
	default:
	}
}

func (n *testNode) close() {
	if n.closed {
		return
	}
	n.closed = true
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	require.NoError(n.t, n.net.Close(ctx))
	require.ErrorIs(n.t, n.net.Close(ctx), ErrClosed)
	require.NoError(n.t, n.sys.Shutdown(ctx))
	require.Zero(n.t, n.net.credits.InUse())
}

// post repeats a frame until the link takes it.
func (n *testNode) post(peer string, lane raft.Lane, bufs ...string) {
	n.t.Helper()
	f := raft.Frame{Lane: lane}
	for _, b := range bufs {
		f.Bufs = append(f.Bufs, []byte(b))
	}
	require.Eventually(n.t, func() bool { return n.net.Post(peer, f) }, patience, time.Millisecond)
}

func await(t *testing.T, c chan string, want string) {
	t.Helper()
	timeout := time.After(patience)
	for {
		select {
		case got := <-c:
			if got == want {
				return
			}
		case <-timeout:
			require.FailNow(t, "never came", want)
		}
	}
}

func TestFramesCallsHeartbeats(t *testing.T) {
	w := newTown()
	reg := prometheus.NewRegistry()
	a := w.node(t, "n1", func(o *Options) { o.Registerer = reg })
	b := w.node(t, "n2", nil)
	for lane := range raft.Lane(raft.Lanes) {
		a.post("n2", lane, "he", "", "llo ", lane.String())
		await(t, b.frames, "n1:hello "+lane.String())
		b.post("n1", lane, "back")
		await(t, a.frames, "n2:back")
	}
	await(t, a.states, "n2 true")
	await(t, b.beats, "n1:beat of n1")
	await(t, a.beats, "n2:beat of n2")
	res, err := a.net.Call(t.Context(), "n2", "greet", []byte("x"))
	require.NoError(t, err)
	require.Equal(t, "n1/greet/x", string(res))
	big := strings.Repeat("y", 10<<20)
	res, err = b.net.CallBulk(t.Context(), "n1", "fetch", []byte(big))
	require.NoError(t, err)
	require.Equal(t, "n2/fetch/"+big, string(res))
	require.False(t, a.net.Post("n1", raft.Frame{}), "itself")
	require.False(t, a.net.Post("n9", raft.Frame{}), "nobody")
	require.False(t, a.net.Post("n2", raft.Frame{Lane: 9}), "no lane")

	require.Positive(t, value(t, a.net.metrics.sentFrames.WithLabelValues("n2", "log")))
	require.EqualValues(t, 1, value(t, a.net.metrics.connects.WithLabelValues("n2", "log")))
	require.EqualValues(t, 1, value(t, a.net.metrics.up.WithLabelValues("n2")))
	require.Eventually(t, func() bool {
		s := a.net.Status()
		return len(s) == 1 && s[0].Up && s[0].Lanes[0].Queued == 0 && s[0].Lanes[1].Queued == 0 && s[0].Lanes[2].Queued == 0
	}, patience, time.Millisecond)
	require.Equal(t, 3, inbounds(b))
	families, err := reg.Gather()
	require.NoError(t, err)
	require.NotEmpty(t, families)
}

func inbounds(n *testNode) int {
	n.net.state.mu.Lock()
	defer n.net.state.mu.Unlock()
	return len(n.net.state.inbound)
}

// TestThroughput sends many frames of both kinds and sizes, in order.
func TestThroughput(t *testing.T) {
	w := newTown()
	a := w.node(t, "n1", nil)
	var mu sync.Mutex
	var next, bytes uint64
	var failure error
	w.node(t, "n2", func(o *Options) {
		o.OnFrame = func(_ string, frame []byte) error {
			mu.Lock()
			defer mu.Unlock()
			if got := binary.BigEndian.Uint64(frame); got != next && failure == nil {
				failure = fmt.Errorf("frame %d instead of %d", got, next)
			}
			next++
			bytes += uint64(len(frame))
			return nil
		}
	})
	const frames = 3000
	var want uint64
	body := make([]byte, 64<<10)
	for i := range uint64(frames) {
		size := 100
		if i%10 == 0 {
			size = len(body)
		}
		head := binary.BigEndian.AppendUint64(nil, i)
		f := raft.Frame{Lane: raft.LaneLog, Bufs: [][]byte{head, body[:size]}}
		want += uint64(8 + size)
		require.Eventually(t, func() bool { return a.net.Post("n2", f) }, patience, time.Millisecond)
	}
	require.Eventually(t, func() bool {
		mu.Lock()
		defer mu.Unlock()
		return next == frames || failure != nil
	}, patience, time.Millisecond)
	require.NoError(t, failure)
	require.Equal(t, want, bytes)
}

// TestSlowPeerFillsOnlyItsOwnWindow blocks one lane of one peer: that lane
// says no, the peer's urgent lane and the other peer go on.
func TestSlowPeerFillsOnlyItsOwnWindow(t *testing.T) {
	w := newTown()
	release := make(chan struct{})
	a := w.node(t, "n1", func(o *Options) {
		o.Limits.Windows[raft.LaneLog] = 1 << 20
		o.Timing.BulkSilenceMax = time.Hour
	})
	b := w.node(t, "n2", nil)
	slow := w.node(t, "n3", func(o *Options) {
		o.OnFrame = func(peer string, frame []byte) error {
			if len(frame) > 1000 {
				<-release
			}
			return nil
		}
	})
	defer close(release)
	big := raft.Frame{Lane: raft.LaneLog, Bufs: [][]byte{make([]byte, 256<<10)}}
	a.post("n3", raft.LaneLog, "first")
	// The kernel's buffers take some, then the window fills.
	require.Eventually(t, func() bool {
		for a.net.Post("n3", big) {
		}
		p := a.net.peer("n3")
		s := p.lanes[raft.LaneLog].Load()
		return s != nil && s.out.used() > 512<<10 && !a.net.Post("n3", big)
	}, patience, time.Millisecond)
	require.Positive(t, value(t, a.net.metrics.drops.WithLabelValues("n3", "log", "window_full")))
	for range 50 {
		res, err := a.net.Call(t.Context(), "n3", "ping", nil)
		require.NoError(t, err)
		require.Equal(t, "n1/ping/", string(res))
		a.post("n2", raft.LaneLog, "fast")
		await(t, b.frames, "n1:fast")
	}
	require.True(t, a.net.peer("n3").up.Load())
	_ = slow
}

// TestRestartAtAnotherPort ends a node and starts it elsewhere.
func TestRestartAtAnotherPort(t *testing.T) {
	w := newTown()
	a := w.node(t, "n1", nil)
	b := w.node(t, "n2", nil)
	a.post("n2", raft.LaneLog, "one")
	await(t, b.frames, "n1:one")
	b.close()
	await(t, a.states, "n2 false")
	require.False(t, a.net.Post("n2", raft.Frame{Lane: raft.LaneLog}))
	again := w.node(t, "n2", func(o *Options) { o.Self.BootEpoch = 2 })
	require.NotEqual(t, b.addr, again.addr)
	await(t, a.states, "n2 true")
	a.post("n2", raft.LaneLog, "two")
	await(t, again.frames, "n1:two")
	require.GreaterOrEqual(t, value(t, a.net.metrics.connects.WithLabelValues("n2", "log")), 2.0)

	// The old process comes back: nobody listens to it.
	c := w.node(t, "n2", nil)
	c.net.SetPeers([]string{"n1"})
	require.Eventually(t, func() bool { return c.logs.count("an older process of n2") > 0 }, patience, time.Millisecond)
	require.Eventually(t, func() bool { return a.logs.count("an older process of n2") > 0 }, patience, time.Millisecond)
}

// TestLinkEndsWhenItsPeerIsGone closes links that lead nowhere.
func TestLinkEndsWhenItsPeerIsGone(t *testing.T) {
	w := newTown()
	a := w.node(t, "n1", nil)
	b := w.node(t, "n2", nil)
	a.net.SetPeers([]string{"n2", "n1", "n7"})
	await(t, a.states, "n2 true")
	ref := a.net.peer("n2").ref
	w.mu.Lock()
	delete(w.addrs, "n2")
	w.mu.Unlock()
	<-ref.Done()
	await(t, a.states, "n2 false")
	require.Empty(t, a.net.Status())
	require.False(t, a.net.Post("n2", raft.Frame{}))
	_, err := a.net.Call(t.Context(), "n2", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
	w.move("n2", b.addr)
	a.post("n2", raft.LaneLog, "again")
	await(t, b.frames, "n1:again")
}
