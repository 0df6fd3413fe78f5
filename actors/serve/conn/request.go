package conn

import (
	"bytes"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/protocol"
)

// Request is one request of a connection, from its frame to its response. It
// belongs to the reader until the handler returns, and to whoever promised
// the response after that. Exactly one of Respond, RespondBuffers,
// RespondNothing and Abort must be called, once; nothing of the request may
// be used afterwards.
type Request struct {
	Conn   *Conn
	Header protocol.RequestHeader
	Body   []byte // the request after its header; aliases the frame
	Cut    bool   // its records were left out, because it is longer than Options.FrameBytesMax; see also [Conn.ExpectToken]
	State  any    // the handler's reusable per-request state; survives recycling
	// Seconds, if the handler sets it, is told how long the request took: from
	// its last byte here to the last byte of its response.
	Seconds prometheus.Observer

	frame   *protocol.Frame // pooled memory behind Body and Header
	claim   claim           // of the node's budget; guarded by the outbox's lock while it is queued
	began   time.Time       // when all of it was there
	outcome atomic.Int32
	limit   atomic.Int64 // nanoseconds that holder has for the answer, 0 for no limit
	holder  Holder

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

// RespondNothing ends a request that has no response: a produce with acks=0.
func (r *Request) RespondNothing() {
	r.bufs = r.bufs[:0]
	r.settle(true, nil)
}

// Abort ends the request by closing its connection: for requests that cannot
// be answered in the protocol.
func (r *Request) Abort(reason error) {
	r.Conn.Fail(reason)
	r.RespondNothing()
}

// freeBytes is the most that a request may take while it waits without a claim on what
// there is for those that do.
const freeBytes = 2 * shortBytes

// Park tells that the request waits until something happens, and takes so many bytes beside
// its frame meanwhile. It does not count any more among those that others wait for. Without
// room for it the answer is false: the request has to be answered at once.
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

// DropFrame gives the request's memory back before it is answered. Body must not be used
// any more, nor what aliases it.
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

// What has become of a request.
const (
	unsettled int32 = iota
	settled
	// abandoned: its handler panicked. An answer that somebody had been
	// promised comes too late and is thrown away.
	abandoned
	// replaced: somebody was late with the answer, and another request is answered.
	replaced
)

// abandon ends a request whose handler panicked, if it is not answered. Memory
// that a late answer may still write to is left alone.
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
			r.giveBackLate()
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
