package handlers

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol"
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

// Hold implements conn.Holder. Nothing of the call moves until Late lets go of it.
func (c *produceCall) Hold() bool {
	for {
		n := c.left.Load()
		if n == 0 {
			return false
		}
		if c.left.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Late implements conn.Holder: partitions without an outcome have timed out.
func (c *produceCall) Late(r *conn.Request) {
	defer c.partDone()
	resp, at := protocol.ProduceResponse{}, 0
	for _, t := range c.resp.Topics {
		parts := make([]protocol.ProducePartitionResponse, len(t.Partitions))
		for i := range parts {
			p := &c.parts[at]
			at++
			if p.handle == nil || p.known.Load() {
				parts[i] = *p.resp
				continue
			}
			parts[i] = protocol.ProducePartitionResponse{
				Index: p.resp.Index, BaseOffset: -1, LogAppendTimeMs: -1, LogStartOffset: -1, ErrorCode: c.h.count(kerr.RequestTimedOut),
			}
		}
		t.Partitions = parts
		resp.Topics = append(resp.Topics, t)
	}
	c.h.answered(r, true)
	if c.req.Acks == 0 {
		r.Abort(fmt.Errorf("produce with acks=0: %w", kerr.RequestTimedOut))
		return
	}
	dst, start := protocol.BeginFrame(r.Scratch())
	dst = protocol.AppendResponseHeader(dst, protocol.Produce, r.Header.Version, r.Header.CorrelationID)
	dst = protocol.AppendProduceResponse(dst, r.Header.Version, &resp)
	protocol.EndFrame(dst, start)
	r.Respond(dst)
}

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
