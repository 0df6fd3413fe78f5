package conn

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// connEvents are what can meet a connection.
var connEvents = []string{"client goes on", "client stalls", "client sends nonsense", "client leaves", "node gives up on it", "node stops"}

// connStates says for each state of a connection and each event which requests are answered
// in the end, and if the connection is open then. Request 1 was answered before, 2 is what
// makes the state, and 3 comes with an event.
var connStates = map[string]map[string]string{
	"idle": { // all is answered
		"client goes on":        "3 open",
		"client stalls":         "open",
		"client sends nonsense": "ended",
		"client leaves":         "ended",
		"node gives up on it":   "ended",
		"node stops":            "ended",
	},
	"receiving": { // a request has come in part
		"client goes on":        "2 3 open",
		"client stalls":         "ended",
		"client sends nonsense": "2 ended",
		"client leaves":         "ended",
		"node gives up on it":   "ended",
		"node stops":            "ended",
	},
	"serving": { // the handler is at it, and nothing is read meanwhile
		"client goes on":        "2 3 open",
		"client stalls":         "2 open",
		"client sends nonsense": "2 ended",
		"client leaves":         "ended",
		"node gives up on it":   "2 ended",
		"node stops":            "2 ended",
	},
	"promised": { // the answer comes later, and more is read meanwhile
		"client goes on":        "2 3 open",
		"client stalls":         "2 open",
		"client sends nonsense": "2 ended",
		"client leaves":         "ended",
		"node gives up on it":   "2 ended",
		"node stops":            "2 ended",
	},
	"writing": { // the client does not read its answer
		"client goes on":        "2 3 open",
		"client stalls":         "2 open",
		"client sends nonsense": "2 ended",
		"client leaves":         "ended",
		"node gives up on it":   "ended",
		"node stops":            "ended",
	},
}

// longAnswer is longer than what sockets hold of what nobody reads.
const longAnswer = 16 << 20

// subject is a connection that an event meets.
type subject struct {
	nc      net.Conn
	s       *Server
	conn    *Conn
	reached chan *Conn    // told when the handler has request 2
	release chan struct{} // closed when request 2 may be answered
	// silent tells that the client sends no more. A socket that is closed with unread bytes is
	// reset, and what it has yet to send of a long answer is thrown away.
	silent bool
}

// Serve implements Handler.
func (x *subject) Serve(r *Request) error {
	answer := response(r)
	switch string(r.Body) {
	case "serving": // as a fetch that waits for data
		x.reached <- r.Conn
		select {
		case <-x.release:
		case <-r.Conn.Context().Done():
		}
	case "promised": // as a produce request that is being replicated
		x.reached <- r.Conn
		go func() {
			<-x.release
			r.Respond(answer)
		}()
		return nil
	case "writing":
		binary.BigEndian.PutUint32(answer, 4+longAnswer)
		r.RespondBuffers([][]byte{answer, make([]byte, longAnswer)}, func() {})
		x.reached <- r.Conn
		return nil
	case "first":
		x.reached <- r.Conn
	}
	r.Respond(answer)
	return nil
}

func (x *subject) reach(t *testing.T, state string) {
	x.send(frame(1, "first"))
	x.conn = <-x.reached
	require.EqualValues(t, 1, readResponse(t, x.nc))
	switch state {
	case "idle":
	case "receiving":
		request := frame(2, "a body")
		x.send(request[:len(request)-3])
	default:
		x.send(frame(2, state))
		<-x.reached
	}
}

// send sends bytes, which the node may not want any more.
func (x *subject) send(b []byte) {
	if !x.silent {
		_, _ = x.nc.Write(b)
	}
}

func (x *subject) meet(state, event string) {
	switch event {
	case "client goes on":
		if state == "receiving" {
			x.send([]byte("ody"))
		}
		x.send(frame(3, ""))
	case "client stalls":
		if state == "receiving" {
			<-x.conn.Context().Done()
		}
		time.Sleep(20 * time.Millisecond) // much more than there is for the rest of a request in this column
	case "client sends nonsense":
		if state == "receiving" {
			x.send([]byte("ody"))
		}
		x.send([]byte{0xff, 0xff, 0xff, 0xff})
		x.silent = true
	case "client leaves":
		x.nc.Close()
	case "node gives up on it":
		x.conn.Fail(errors.New("enough"))
	case "node stops":
		x.s.Stop()
	}
}

// outcome asks once more and returns what is answered.
func (x *subject) outcome(t *testing.T) string {
	const last = 9
	var got []string
	x.send(frame(last, ""))
	for {
		var b [8]byte
		_, err := io.ReadFull(x.nc, b[:])
		if err == nil {
			_, err = io.CopyN(io.Discard, x.nc, int64(binary.BigEndian.Uint32(b[:]))-4)
		}
		var timeout net.Error
		require.False(t, errors.As(err, &timeout) && timeout.Timeout(), "neither an answer nor an end")
		if err != nil {
			return strings.Join(append(got, "ended"), " ")
		}
		id := int(binary.BigEndian.Uint32(b[4:]))
		if id == last {
			return strings.Join(append(got, "open"), " ")
		}
		got = append(got, strconv.Itoa(id))
	}
}

// Goal: whatever meets a connection in whatever state, its client gets answers in order or an
// end, and all that it took is given back. Method: every cell of the table.
func TestStatesOfConnections(t *testing.T) {
	for state, cells := range connStates {
		require.Len(t, cells, len(connEvents), state)
		for _, event := range connEvents {
			t.Run(state+"/"+event, func(t *testing.T) {
				opts := Options{PieceTimeout: patience, LastWriteTimeout: patience}
				if event == "client stalls" {
					opts.PieceTimeout = time.Millisecond
				}
				if state == "writing" {
					opts.LastWriteTimeout = time.Millisecond // too short for what is still to be read
				}
				ln, err := net.Listen("tcp", "127.0.0.1:0")
				require.NoError(t, err)
				x := &subject{reached: make(chan *Conn, 1), release: make(chan struct{})}
				budget := NewBudget(1<<30, 100) // which the long answer does not fill
				x.s = NewServer(opts, ln, x, budget, NewMetrics(prometheus.NewRegistry()))
				served := make(chan error, 1)
				go func() { served <- x.s.Serve() }()
				x.nc = dial(t, ln.Addr().String())
				require.NoError(t, x.nc.(*net.TCPConn).SetReadBuffer(64<<10))
				x.reach(t, state)
				x.meet(state, event)
				close(x.release)
				require.Equal(t, cells[event], x.outcome(t))
				x.nc.Close()
				x.s.Stop()
				require.NoError(t, <-served)
				require.NoError(t, x.s.Wait(t.Context()))
				require.Zero(t, budget.InUse(), "what is left taken")
			})
		}
	}
}
