package conn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// tardy answers late requests itself, unless it is busy with them.
type tardy struct {
	busy bool
	late chan int // the length of the other request's body
}

func (t *tardy) Hold() bool { return !t.busy }

func (t *tardy) RespondTimeout(instead *Request) {
	t.late <- len(instead.Body)
	instead.Respond(response(instead))
}

// Goal: who waits too long for the answer to a request is given another one, in its order, and
// what the request has claimed comes back when its holder is through. Method: three requests, of
// which the second has no limit and the holder of the third is about to answer.
func TestLateRequestsAreAnswered(t *testing.T) {
	t.Parallel()
	requests, holder := make(chan *Request, 3), &tardy{late: make(chan int, 1)}
	addr, budget := serve(t, Options{}, func(r *Request) error {
		switch r.Header.CorrelationID {
		case 1:
			r.RespondWithin(time.Millisecond, holder)
		case 3:
			r.RespondWithin(time.Millisecond, &tardy{busy: true})
		}
		requests <- r
		return nil
	})
	nc := dial(t, addr)
	for i := range int32(3) {
		_, err := nc.Write(frame(i+1, "body"))
		require.NoError(t, err)
	}
	first, second, third := <-requests, <-requests, <-requests
	require.Zero(t, <-holder.late)
	require.Equal(t, int32(1), readResponse(t, nc))
	second.Respond(response(second))
	require.Equal(t, int32(2), readResponse(t, nc))
	third.Respond(response(third))
	require.Equal(t, int32(3), readResponse(t, nc))
	require.Eventually(t, func() bool { return budget.InUse() == int64(len(first.frame.Bytes())) }, patience, time.Millisecond, "what the late one has")
	first.Respond(response(first))
	require.Zero(t, budget.InUse())
	require.Panics(t, func() { first.RespondNothing() }, "answered twice")
}
