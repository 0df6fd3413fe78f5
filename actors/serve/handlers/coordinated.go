package handlers

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
)

// Requests that wait for an actor are answered in time even if it hangs. Those that wait on
// their connection's goroutine have a context for that, the others a conn.Holder.

const (
	// produceGrace is how much longer than its client's timeout a produce request may take:
	// a commit queue that gets on knows better what became of it, and looks four times a second.
	produceGrace = 500 * time.Millisecond
	// syncLimit is how long members may wait for the assignment that one of them makes.
	syncLimit = time.Minute
)

// coordinated is a request that a coordinator on this node answers.
type coordinated struct {
	h    *Handler
	req  kmsg.Request
	rest restricted
}

// byCoordinator starts the timeout of a request and returns the coordinator's reply function.
func (h *Handler) byCoordinator(r *conn.Request, req kmsg.Request, rest restricted) func(kmsg.Response) {
	limit := requestTimeout // the coordinator itself gives up before
	switch q := req.(type) {
	case *kmsg.JoinGroupRequest:
		limit += time.Duration(max(q.SessionTimeoutMillis, q.RebalanceTimeoutMillis, 0)) * time.Millisecond
	case *kmsg.SyncGroupRequest:
		limit = syncLimit
	}
	r.AnswerWithin(limit, &coordinated{h, req, rest})
	return func(resp kmsg.Response) { h.answerCoordinated(r, rest, resp) }
}

// answerCoordinated sends a response to an authorized request, with its denied items. resp is
// nil for a request type that the coordinator does not know: the connection is then closed,
// because an empty response would report success.
func (h *Handler) answerCoordinated(r *conn.Request, rest restricted, resp kmsg.Response) {
	if resp == nil {
		r.Abort(&conn.ProtocolError{Err: fmt.Errorf("no coordinator serves %v", r.Header.Key)})
		return
	}
	if rest.complete != nil {
		rest.complete(resp)
	}
	anyErrorCode(resp, h.countCode)
	h.respond(r, resp)
}

// Hold implements conn.Holder.
func (c *coordinated) Hold() bool { return true }

// Late implements conn.Holder. As in Kafka, the error makes the client find the coordinator again.
func (c *coordinated) Late(r *conn.Request) {
	code := kerr.CoordinatorNotAvailable.Code
	resp := groupfsm.ErrorResponse(c.req, code)
	if resp == nil {
		resp = txnfsm.ErrorResponse(c.req, code)
	}
	c.h.answerCoordinated(r, c.rest, resp)
}

// restricted is the outcome of authorizing a request to a coordinator.
type restricted struct {
	// undeclared is set for a request type that has no declared permission.
	undeclared bool
	// answer is the whole response if nothing is left for the coordinator.
	answer kmsg.Response
	// complete adds the denied items to a response and removes what the client may not see; nil
	// if there is nothing to do. It may run concurrently for the response and for a timeout.
	complete func(kmsg.Response)
}

// addTo returns the denied items as the whole response, or the function that adds them to the
// coordinator's.
func addTo[T kmsg.Response](refused T, whole bool, add func(T)) restricted {
	if whole {
		return restricted{answer: refused}
	}
	return restricted{complete: func(resp kmsg.Response) { add(resp.(T)) }}
}

// countCode notes the error of an answer that a coordinator made.
func (h *Handler) countCode(code int16) bool {
	if code != 0 {
		h.count(kerr.TypedErrorForCode(code))
	}
	return false
}
