package conn

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/protocol"
)

// echo answers at once.
func echo(r *Request) error {
	r.Respond(response(r))
	return nil
}

func send(t *testing.T, nc net.Conn, bytes []byte) {
	t.Helper()
	_, err := nc.Write(bytes)
	require.NoError(t, err)
}

// Goal: clients that stop in the middle of a request keep nobody waiting, and can go on.
// Method: as many as take all memory, each with a part of a long request; then others with
// short and long ones, and at last the rest of the first ones.
func TestWhoStopsKeepsNobodyWaiting(t *testing.T) {
	t.Parallel()
	addr, budget := serve(t, Options{FrameBytesMax: 1 << 20}, echo)
	whole := frame(1, string(make([]byte, 600<<10)))
	stopped := []net.Conn{dial(t, addr), dial(t, addr), dial(t, addr)}
	for _, nc := range stopped {
		send(t, nc, whole[:50<<10])
	}
	require.Eventually(t, budget.huge.Waiting, patience, time.Millisecond)
	good := dial(t, addr)
	send(t, good, frame(2, "short"))
	require.EqualValues(t, 2, readResponse(t, good))
	send(t, good, frame(3, string(make([]byte, 900<<10))))
	require.EqualValues(t, 3, readResponse(t, good))
	for _, nc := range stopped {
		send(t, nc, whole[50<<10:])
	}
	for _, nc := range stopped {
		require.EqualValues(t, 1, readResponse(t, nc))
	}
}

// Goal: what has come of requests that do not go on is bounded as well. Method: more of it
// than there is room for, while somebody waits.
func TestTooMuchOfStoppedRequestsIsGivenUp(t *testing.T) {
	t.Parallel()
	addr, budget := serve(t, Options{FrameBytesMax: 1 << 20}, echo)
	stuck := dial(t, addr)
	send(t, stuck, frame(1, string(make([]byte, 1<<20-10)))[:900<<10])
	require.Eventually(t, func() bool { return budget.huge.InUse() > 0 }, patience, time.Millisecond)
	good := dial(t, addr)
	send(t, good, frame(2, string(make([]byte, 900<<10))))
	require.EqualValues(t, 2, readResponse(t, good))
	ended(t, stuck)
}

// Goal: no more requests of a client are read while it does not read its answers, and it is
// let go if it never does. Method: requests with long answers.
func TestUnreadAnswers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const answer = 64 << 20 // more than sockets take
	served := make(chan struct{}, 10)
	// There is memory for all answers: on a busy machine a client that reads may pause, too.
	addr, budget := serveWith(t, 4*answer, Options{UnreadTimeout: 10 * time.Second}, func(r *Request) error {
		served <- struct{}{}
		b := binary.BigEndian.AppendUint32(nil, answer-4)
		r.RespondBuffers([][]byte{b, make([]byte, answer-4)}, nil)
		return nil
	})
	reads, deaf := dial(t, addr), dial(t, addr)
	send(t, reads, append(frame(1, ""), frame(2, "")...))
	send(t, deaf, append(frame(1, ""), frame(2, "")...))
	n, err := io.CopyN(io.Discard, reads, 2*answer)
	require.NoError(t, err)
	require.EqualValues(t, 2*answer, n)
	require.Eventually(t, func() bool { return budget.InUse() == 0 }, patience, time.Millisecond, "the deaf one is let go")
	require.Len(t, served, 3, "its second request was not read")
}

// Goal: a connection ends with its client, also while a request waits, and without requests
// after a time. Method: the connections that the server counts.
func TestConnectionsEndWithTheirClients(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	waiting := make(chan *Request, 2)
	addr, budget := serve(t, Options{ConnsMax: 1, IdleTimeout: time.Second}, func(r *Request) error {
		if string(r.Body) == "later" {
			waiting <- r
			return nil
		}
		waiting <- r
		<-r.Conn.Context().Done()
		r.Respond(response(r))
		return nil
	})
	gone := dial(t, addr)
	send(t, gone, frame(1, "wait on the connection's goroutine"))
	<-waiting
	gone.Close()
	next := func() (nc net.Conn, r *Request) {
		require.Eventually(t, func() bool {
			nc = dial(t, addr)
			if _, err := nc.Write(frame(1, "later")); err != nil {
				return false
			}
			select {
			case r = <-waiting:
				return true
			case <-time.After(100 * time.Millisecond):
				return false
			}
		}, patience, time.Millisecond, "the only connection is free again")
		return nc, r
	}
	gone, promised := next()
	gone.Close()
	idle, r := next()
	require.Positive(t, budget.InUse(), "the promised answer is awaited")
	promised.Respond(response(promised))
	r.Respond(response(r))
	readResponse(t, idle)
	ended(t, idle)
}

// Goal: answers that clients do not take have a limit for the whole node. Who holds most for
// the longest time gives way, also if its answers wait behind one that is not there yet, and
// others are served meanwhile. Method: clients that read nothing, more of them than there is
// room for, beside one that does.
func TestUnreadAnswersGiveWayToOthers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const answer = 12 << 20 // more than sockets take
	var awaited atomic.Pointer[Request]
	addr, budget := serve(t, Options{}, func(r *Request) error {
		switch string(r.Body) {
		case "long":
			b := binary.BigEndian.AppendUint32(nil, answer-4)
			r.RespondBuffers([][]byte{b, make([]byte, answer-4)}, nil)
		case "later":
			awaited.Store(r)
		default:
			r.Respond(response(r))
		}
		return nil
	})
	good, waits := dial(t, addr), dial(t, addr)
	send(t, waits, append(frame(1, "later"), frame(2, "long")...))
	require.Eventually(t, func() bool { return budget.Unread() >= answer }, patience, time.Millisecond)
	for i := range int32(5) {
		deaf := dial(t, addr)
		send(t, deaf, frame(1, "long"))
		send(t, good, frame(i, "short"))
		require.Equal(t, i, readResponse(t, good))
	}
	ended(t, waits)
	awaited.Load().Respond(response(awaited.Load()))
	require.Eventually(t, func() bool { return budget.Unread() == 0 }, patience, time.Millisecond)
	send(t, good, frame(9, "short"))
	require.EqualValues(t, 9, readResponse(t, good))
}

// Goal: clients that leave their connections open keep no others out. Method: as many idle
// connections as there may be, one of which is in use, and one more.
func TestIdleConnectionsGiveWay(t *testing.T) {
	t.Parallel()
	waits := make(chan struct{})
	addr, _ := serve(t, Options{ConnsMax: 2, SpareIdle: time.Nanosecond}, func(r *Request) error {
		if string(r.Body) == "wait" {
			close(waits)
			<-r.Conn.Context().Done()
		}
		r.Respond(response(r))
		return nil
	})
	idle, busy := dial(t, addr), dial(t, addr)
	for _, nc := range []net.Conn{idle, busy} {
		send(t, nc, frame(1, ""))
		require.EqualValues(t, 1, readResponse(t, nc))
	}
	send(t, busy, frame(2, "wait"))
	<-waits
	next := dial(t, addr)
	send(t, next, frame(3, ""))
	require.EqualValues(t, 3, readResponse(t, next))
	ended(t, idle)
}

// Goal: clients that go while they wait keep no others out, however many they are. Method: many
// in a row, where there may be two connections.
func TestGoneClientsMakeRoom(t *testing.T) {
	t.Parallel()
	waits := make(chan struct{}, 1)
	addr, _ := serve(t, Options{ConnsMax: 2}, func(r *Request) error {
		waits <- struct{}{}
		<-r.Conn.Context().Done()
		r.RespondNothing()
		return nil
	})
	for range 100 {
		require.Eventually(t, func() bool { // it may be refused for a moment
			nc := dial(t, addr)
			defer nc.Close()
			refused := make(chan struct{})
			go func() {
				defer close(refused)
				nc.Read(make([]byte, 1)) // it ends in any case
			}()
			if _, err := nc.Write(frame(1, "")); err != nil {
				return false
			}
			select {
			case <-waits:
				return true
			case <-refused:
				return false
			}
		}, patience, time.Millisecond, "there is no room")
	}
}

// Goal: one look finds several connections that may give way: with many of them it takes long, and
// all new clients wait meanwhile. Method: idle ones of different age, of which some are used again
// or end before they are needed.
func TestOneLookFindsSeveralSpares(t *testing.T) {
	t.Parallel()
	s := &Server{conns: make(map[*Conn]struct{}), opts: Options{SpareIdle: time.Minute}}
	now := time.Now()
	all := make([]*Conn, 2*sparesMax)
	for i := range all {
		all[i] = &Conn{srv: s, outbox: newOutbox(1, 1, new(unread))}
		all[i].outbox.since = now.Add(-time.Duration(i) * 10 * time.Second)
		s.conns[all[i]] = struct{}{}
	}
	s.findSpares(now)
	last := len(all) - 1
	require.Same(t, all[last], s.spares.take(s))
	all[last-1].outbox.since = now
	delete(s.conns, all[last-2])
	all[last-3].reading.Add(1)
	for i := range sparesMax - 4 {
		require.Same(t, all[last-4-i], s.spares.take(s))
	}
	require.Nil(t, s.spares.take(s))
	s.spares.next = now.Add(time.Hour)
	s.replaceIdle()
	require.Empty(t, s.spares.idle, "no look before its time")
}

// Goal: who is gone does not wait for memory any more, and nothing is done for it. Method: a
// long request that takes all there is, and others whose clients go: of one the end is seen
// at once, of the other one only behind what nobody has read yet.
func TestGoneClientsDoNotQueue(t *testing.T) {
	t.Parallel()
	held := make(chan *Request, 2)
	addr, budget := serve(t, Options{Weigh: func(protocol.APIKey, int64) (int64, bool) { return 1 << 20, false }}, func(r *Request) error {
		held <- r
		return nil
	})
	first, gone := dial(t, addr), dial(t, addr)
	send(t, first, frame(1, string(make([]byte, 20<<10))))
	r := <-held
	send(t, gone, frame(2, string(make([]byte, 20<<10))))
	require.Eventually(t, budget.huge.Waiting, patience, time.Millisecond)
	gone.Close()
	require.Eventually(t, func() bool { return !budget.huge.Waiting() }, patience, time.Millisecond)
	gone = dial(t, addr)
	require.NoError(t, gone.(*net.TCPConn).SetWriteBuffer(4<<20))
	send(t, gone, frame(3, string(make([]byte, 900<<10))))
	require.Eventually(t, budget.huge.Waiting, patience, time.Millisecond)
	gone.Close()
	r.Respond(response(r))
	require.EqualValues(t, 1, readResponse(t, first))
	require.Eventually(t, func() bool { return budget.InUse() == 0 }, patience, time.Millisecond)
	require.Empty(t, held)
}

// Goal: a connection ends with its client while it rests. Method: one that rests for ever.
func TestGoneClientsDoNotRest(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	addr, _ := serve(t, Options{}, func(r *Request) error {
		r.Conn.Pause(time.Hour)
		context.AfterFunc(r.Conn.Context(), func() { close(ended) })
		r.Respond(response(r))
		return nil
	})
	gone := dial(t, addr)
	send(t, gone, frame(1, ""))
	require.EqualValues(t, 1, readResponse(t, gone))
	gone.Close()
	select {
	case <-ended:
	case <-time.After(patience):
		require.Fail(t, "the connection rests on")
	}
}

// Goal: nothing is done for a client that gave up while its request was held up, whatever held it:
// it has gone on over another connection, and its old commit would undo the newer ones.
func TestRequestsThatWereGivenUpAreNotHandled(t *testing.T) {
	t.Parallel()
	for name, hold := range map[string]func(*Faults, *unread) (held func() bool, letGo func()){
		"a stalled connection": func(f *Faults, _ *unread) (func() bool, func()) {
			stall := f.Inject(Fault{Match: func(string) bool { return true }, Delay: time.Hour, Probability: 1})
			return func() bool { return stall.Struck() > 0 }, stall.Remove
		},
		"answers that others do not read": func(_ *Faults, u *unread) (func() bool, func()) {
			u.add(u.limit + 1)
			return func() bool {
				u.mu.Lock()
				defer u.mu.Unlock()
				return u.room != nil
			}, func() { u.taken(u.limit + 1) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faults, handled := new(Faults), make(chan *Conn, 2)
			addr, budget := serve(t, Options{Faults: faults}, func(r *Request) error {
				handled <- r.Conn
				r.Respond(response(r))
				return nil
			})
			client := dial(t, addr)
			send(t, client, frame(1, ""))
			require.EqualValues(t, 1, readResponse(t, client))
			c := <-handled
			held, letGo := hold(faults, &budget.unread)
			send(t, client, frame(2, ""))
			require.Eventually(t, held, patience, time.Millisecond)
			client.Close()
			require.Eventually(t, func() bool { return hungUp(c.socket) }, patience, time.Millisecond)
			letGo()
			require.Eventually(t, func() bool { return c.Context().Err() != nil && budget.InUse() == 0 }, patience, time.Millisecond)
			require.Empty(t, handled)
		})
	}
}
