package conn

import (
	"bytes"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/protocol"
)

// Request is one request of a connection, from its frame to its response. It belongs to the reader
// until the handler returns, and then to the code that will respond. Exactly one of Respond,
// RespondBuffers, RespondNothing and Abort must be called, once. The request must not be used
// afterwards.
type Request struct {
	Conn   *Conn
	Header protocol.RequestHeader
	Body   []byte // the request after its header; aliases the frame
	Cut    bool   // its records were dropped because it exceeds Options.FrameBytesMax; see also [Conn.ExpectToken]
	State  any    // the handler's reusable per-request state; survives recycling
	// Seconds, if the handler sets it, observes the time from the request's last byte to the
	// response's last byte.
	Seconds prometheus.Observer

	frame     *protocol.Frame // pooled memory behind Body and Header
	claim     claim           // of the node's budget; guarded by the outbox's lock while it is queued
	began     time.Time       // when its last byte arrived
	outcome   atomic.Int32
	limit     atomic.Int64 // the timeout in nanoseconds, 0 for none
	onTimeout TimeoutHandler

	// The response. Written before done is set under the outbox lock.
	done    bool
	silent  bool
	bufs    [][]byte
	answer  int64 // bytes
	release func()
	encoded []byte // reused memory for responses that fit one buffer
}

// Scratch returns an empty buffer for encoding the response: the request's
// own reusable memory. Pass the encoded frame to Respond.
func (r *Request) Scratch() []byte { return r.encoded[:0] }

// Respond sends one complete response frame, length prefix included. frame
// may be (grown from) Scratch.
func (r *Request) Respond(frame []byte) {
	r.encoded = frame
	r.bufs = append(r.bufs[:0], frame)
	r.settle(false, nil)
}

// RespondBuffers sends a response frame in several buffers without copying
// them. release is called once when they are no longer needed; it may be nil.
func (r *Request) RespondBuffers(bufs [][]byte, release func()) {
	r.bufs = append(r.bufs[:0], bufs...)
	r.settle(false, release)
}

// RespondNothing finishes a request that has no response: a Produce with acks=0.
func (r *Request) RespondNothing() {
	r.bufs = r.bufs[:0]
	r.settle(true, nil)
}

// Abort finishes the request by closing its connection. It is for failures that the protocol cannot
// express.
func (r *Request) Abort(reason error) {
	r.Conn.Fail(reason)
	r.RespondNothing()
}

// freeBytes is the most that a request may hold while parked without a claim on Budget.waiting.
const freeBytes = 2 * shortBytes

// Park moves the claim of a request that is about to wait to the pool of parked requests, so that
// it blocks no others. bytes is what it holds in addition to its frame. If Park returns false,
// there is no memory and the handler must respond immediately.
func (r *Request) Park(bytes int64) bool {
	b := r.Conn.srv.budget
	if bytes += int64(len(r.frame.Bytes())); bytes <= freeBytes && r.claim.from == b.short {
		return true
	}
	if r.claim.from == b.waiting {
		return true
	}
	if !b.waiting.TryAcquire(bytes) {
		return false
	}
	r.exchange(claim{b.waiting, bytes})
	return true
}

// DropFrame releases the request's memory before the response. Body, and anything that aliases it,
// must not be used afterwards.
func (r *Request) DropFrame() {
	frame := r.frame
	r.exchange(claim{})
	frame.Release()
}

// exchange replaces what the request has claimed.
func (r *Request) exchange(by claim) {
	o := r.Conn.outbox
	o.mu.Lock()
	old := r.claim
	r.claim = by
	if by.from == nil {
		r.Body, r.frame = nil, nil
		r.Header.ClientID = bytes.Clone(r.Header.ClientID)
	}
	o.mu.Unlock()
	r.Conn.release(&old)
}

// Values of Request.outcome.
const (
	unsettled int32 = iota
	settled
	// abandoned: the handler panicked. A later response is discarded.
	abandoned
	// replaced: the request timed out, and a substitute is answered instead.
	replaced
)

// abandon finishes an unanswered request whose handler panicked. It does not recycle memory that a
// later response may still write to.
func (r *Request) abandon() {
	if r.outcome.CompareAndSwap(unsettled, abandoned) {
		r.silent = true
		r.Conn.outbox.finish(r)
	}
}

func (r *Request) settle(silent bool, release func()) {
	if !r.outcome.CompareAndSwap(unsettled, settled) {
		if release != nil {
			release()
		}
		switch {
		case r.outcome.Load() == abandoned:
		case r.outcome.CompareAndSwap(replaced, settled):
			r.releaseTimedOut()
		default:
			panic("conn: a request was answered twice")
		}
		return
	}
	r.silent = silent
	r.release = release
	for _, b := range r.bufs {
		r.answer += int64(len(b))
	}
	r.Conn.outbox.finish(r)
}
