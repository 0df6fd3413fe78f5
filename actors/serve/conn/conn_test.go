package conn

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// patience is how long a test waits for what must come.
const patience = tier.Timeout

type handlerFunc func(r *Request) error

func (f handlerFunc) Serve(r *Request) error { return f(r) }

// serve starts a server on a free port and stops it at the end of the test,
// when all credits must be home.
func serve(t *testing.T, opts Options, h handlerFunc) (addr string, budget *Budget) {
	t.Helper()
	return serveWith(t, 1<<20, opts, h)
}

// serveWith is serve with a budget of so many bytes.
func serveWith(t *testing.T, bytes int64, opts Options, h handlerFunc) (addr string, budget *Budget) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	budget = NewBudget(bytes, 100)
	s := NewServer(opts, ln, h, budget, NewMetrics(prometheus.NewRegistry()))
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		s.Stop()
		require.NoError(t, <-served)
		s.wg.Wait()
		require.Zero(t, budget.InUse(), "credits come home")
	})
	return ln.Addr().String(), budget
}

func dial(t *testing.T, addr string) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { nc.Close() })
	require.NoError(t, nc.SetDeadline(time.Now().Add(patience)))
	return nc
}

// frame is an ApiVersions v0 request with a body.
func frame(correlation int32, body string) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(10+len(body)))
	b = binary.BigEndian.AppendUint16(b, 18)
	b = binary.BigEndian.AppendUint16(b, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(correlation))
	b = append(b, 0xff, 0xff) // no client id
	return append(b, body...)
}

func response(r *Request) []byte {
	b := binary.BigEndian.AppendUint32(r.Scratch(), 4)
	return binary.BigEndian.AppendUint32(b, uint32(r.Header.CorrelationID))
}

func readResponse(t *testing.T, nc net.Conn) int32 {
	t.Helper()
	var b [8]byte
	_, err := io.ReadFull(nc, b[:])
	require.NoError(t, err)
	return int32(binary.BigEndian.Uint32(b[4:]))
}

// ended fails unless the server closes the connection without a word.
func ended(t *testing.T, nc net.Conn) {
	t.Helper()
	n, err := nc.Read(make([]byte, 1))
	require.Zero(t, n)
	var timeout net.Error
	require.False(t, errors.As(err, &timeout) && timeout.Timeout(), "the connection stays open")
	require.Error(t, err)
}

func TestResponsesLeaveInOrder(t *testing.T) {
	const n = 32
	waiting := make(chan *Request, n)
	addr, _ := serve(t, Options{RequestsPerConn: n}, func(r *Request) error {
		waiting <- r
		return nil
	})
	nc := dial(t, addr)
	for i := range int32(n) {
		_, err := nc.Write(frame(i, "body"))
		require.NoError(t, err)
	}
	held := make([]*Request, 0, n)
	for range n {
		held = append(held, <-waiting)
	}
	for i := n - 1; i >= 0; i-- { // the last one first
		go func() { held[i].Respond(response(held[i])) }()
	}
	for i := range int32(n) {
		require.Equal(t, i, readResponse(t, nc))
	}
}

// Goal: a request's observer is told once how long it took, its wait included, and
// a recycled request has none. Method: every other request asks for it.
func TestDurationsAreObserved(t *testing.T) {
	const held = 20 * time.Millisecond
	told := make(chan float64, 2)
	addr, _ := serve(t, Options{}, func(r *Request) error {
		if string(r.Body) == "observe" {
			r.Seconds = prometheus.ObserverFunc(func(seconds float64) { told <- seconds })
			time.AfterFunc(held, func() { r.Respond(response(r)) })
			return nil
		}
		r.Respond(response(r))
		return nil
	})
	nc := dial(t, addr)
	for i, body := range []string{"observe", "", "observe", ""} {
		_, err := nc.Write(frame(int32(i), body))
		require.NoError(t, err)
		require.EqualValues(t, i, readResponse(t, nc))
		if body != "" {
			require.GreaterOrEqual(t, <-told, held.Seconds())
		}
	}
	require.Empty(t, told)
}

// Goal: who stops in the middle of a request keeps nobody waiting. Method: a frame that takes
// all credits and does not go on, and a request of another client.
func TestUnfinishedFrameGivesItsCreditsBack(t *testing.T) {
	addr, budget := serve(t, Options{FrameBytesMax: 1 << 20, PieceTimeout: time.Millisecond}, func(r *Request) error {
		r.Respond(response(r))
		return nil
	})
	stuck, good := dial(t, addr), dial(t, addr)
	_, err := stuck.Write(binary.BigEndian.AppendUint32(nil, uint32(budget.Capacity())))
	require.NoError(t, err)
	ended(t, stuck)
	_, err = good.Write(frame(1, ""))
	require.NoError(t, err)
	require.EqualValues(t, 1, readResponse(t, good))
}

// Goal: a client that does not read its answer, as Kafka's consumer while records are
// processed, does not keep the server from stopping. Method: an answer that no socket has
// room for, and one that comes after the stop to a client that reads.
func TestStopDoesNotWaitForWhoDoesNotRead(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	requests := make(chan *Request, 1)
	s := NewServer(Options{LastWriteTimeout: 50 * time.Millisecond}, ln, handlerFunc(func(r *Request) error {
		requests <- r
		return nil
	}), NewBudget(1<<20, 100), NewMetrics(prometheus.NewRegistry()))
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	ask := func() (net.Conn, *Request) {
		nc := dial(t, ln.Addr().String())
		_, err := nc.Write(frame(1, ""))
		require.NoError(t, err)
		return nc, <-requests
	}
	_, deaf := ask()
	released := make(chan struct{})
	deaf.RespondBuffers([][]byte{make([]byte, 64<<20)}, func() { close(released) })
	reads, late := ask()
	s.Stop()
	require.NoError(t, <-served)
	<-released
	late.Respond(response(late))
	require.EqualValues(t, 1, readResponse(t, reads))
	require.NoError(t, s.Wait(t.Context()))
}

// Goal: a server can be stopped at any moment, also before it serves. The race detector finds
// what begins beside Wait.
func TestStopWhileItBegins(t *testing.T) {
	for range 200 {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		s := NewServer(Options{}, ln, handlerFunc(func(*Request) error { return nil }), NewBudget(1<<20, 100), NewMetrics(prometheus.NewRegistry()))
		served := make(chan error, 1)
		go func() { served <- s.Serve() }()
		s.Stop()
		require.NoError(t, s.Wait(t.Context()))
		require.NoError(t, <-served)
	}
}

// TestOneBadConnection shows that what a client does wrong ends its own
// connection only, and that nothing stays taken.
func TestOneBadConnection(t *testing.T) {
	released, late := make(chan struct{}, 1), make(chan *Request, 1)
	addr, budget := serve(t, Options{FrameBytesMax: 1000}, func(r *Request) error {
		switch string(r.Body) {
		case "error":
			return errors.New("not served")
		case "panic":
			panic("on purpose")
		case "panic after a promise":
			late <- r
			panic("on purpose")
		case "panic late":
			r.Respond(response(r))
			panic("on purpose")
		case "abort":
			r.Abort(errors.New("cannot be answered"))
		case "buffers":
			r.RespondBuffers([][]byte{response(r)}, func() { released <- struct{}{} })
		case "silent":
			r.RespondNothing()
		default:
			r.Respond(response(r))
		}
		return nil
	})
	good := dial(t, addr)
	bad := map[string][]byte{
		"oversized":    binary.BigEndian.AppendUint32(nil, 1001),
		"negative":     {0xff, 0xff, 0xff, 0xff},
		"too short":    {0, 0, 0, 2, 1, 2},
		"bad header":   {0, 0, 0, 8, 0x7f, 0xff, 0, 0, 0, 0, 0, 1},
		"not served":   frame(1, "error"),
		"panic":        frame(1, "panic"),
		"abort":        frame(1, "abort"),
		"silent first": append(frame(1, "silent"), frame(1, "error")...),
	}
	for name, bytes := range bad {
		t.Run(name, func(t *testing.T) {
			nc := dial(t, addr)
			_, err := nc.Write(bytes)
			require.NoError(t, err)
			ended(t, nc)
			_, err = good.Write(frame(7, ""))
			require.NoError(t, err)
			require.EqualValues(t, 7, readResponse(t, good))
		})
	}
	t.Run("answered before the panic", func(t *testing.T) {
		nc := dial(t, addr)
		_, err := nc.Write(frame(3, "panic late"))
		require.NoError(t, err)
		require.EqualValues(t, 3, readResponse(t, nc))
		ended(t, nc)
	})
	t.Run("answered after the panic", func(t *testing.T) {
		nc := dial(t, addr)
		_, err := nc.Write(frame(3, "panic after a promise"))
		require.NoError(t, err)
		r := <-late
		ended(t, nc)
		r.RespondBuffers([][]byte{response(r)}, func() { released <- struct{}{} })
		<-released
	})
	t.Run("cut off", func(t *testing.T) {
		nc := dial(t, addr)
		_, err := nc.Write(frame(1, "body")[:12])
		require.NoError(t, err)
		nc.Close()
	})
	_, err := good.Write(frame(8, "buffers"))
	require.NoError(t, err)
	require.EqualValues(t, 8, readResponse(t, good))
	<-released
	require.LessOrEqual(t, budget.InUse(), int64(1<<20))
}

// TestAnswersAfterTheClientIsGone shows that a request whose client is gone
// still gives back what it holds when it is answered.
func TestAnswersAfterTheClientIsGone(t *testing.T) {
	waiting := make(chan *Request, 1)
	addr, budget := serve(t, Options{}, func(r *Request) error {
		waiting <- r
		return nil
	})
	nc := dial(t, addr)
	_, err := nc.Write(frame(1, "body"))
	require.NoError(t, err)
	r := <-waiting
	nc.Close()
	<-r.Conn.Context().Done()
	require.Positive(t, budget.InUse())
	r.Respond(response(r))
}

// Too many clients cost the one that comes last its connection, and only until another
// one goes.
func TestTooManyConnections(t *testing.T) {
	addr, _ := serve(t, Options{ConnsMax: 1}, func(r *Request) error {
		r.Respond(response(r))
		return nil
	})
	first := dial(t, addr)
	_, err := first.Write(frame(1, ""))
	require.NoError(t, err)
	require.Equal(t, int32(1), readResponse(t, first))
	ended(t, dial(t, addr))
	first.Close()
	require.Eventually(t, func() bool {
		nc := dial(t, addr)
		_, err := nc.Write(frame(2, ""))
		var b [8]byte
		if err == nil {
			_, err = io.ReadFull(nc, b[:])
		}
		return err == nil
	}, patience, time.Millisecond)
}
