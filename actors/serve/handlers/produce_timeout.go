package handlers

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/serve/conn"
	"chronik/protocol"
)

// produceGrace is added to the client's timeout. A working commit queue knows the real outcome and
// checks its deadlines four times a second, so it should respond first.
const produceGrace = 500 * time.Millisecond

// Hold implements conn.TimeoutHandler. It keeps the call from completing until RespondTimeout returns.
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

// RespondTimeout implements conn.TimeoutHandler. Partitions without a result get REQUEST_TIMED_OUT.
func (c *produceCall) RespondTimeout(r *conn.Request) {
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
