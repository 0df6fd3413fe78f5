package conn

import (
	"bytes"
	"time"
)

// TimeoutHandler responds to a request that timed out, for example because an actor hangs.
type TimeoutHandler interface {
	// Hold is called before RespondTimeout and reports whether the holder can respond now. If the real
	// response is in progress, it must return false or keep the state that RespondTimeout needs. It must not
	// block.
	Hold() bool
	// RespondTimeout responds to a substitute request, which has no body. The original request's eventual
	// response is discarded, and only then is its memory released.
	RespondTimeout(instead *Request)
}

// RespondWithin makes by respond once limit has passed since the request arrived, plus up to
// [watchInterval]. Call it at most once, before any other goroutine can respond.
func (r *Request) RespondWithin(limit time.Duration, by TimeoutHandler) {
	r.onTimeout = by
	r.limit.Store(int64(limit))
}

// late reports whether the request has timed out.
func (r *Request) late(now time.Time) bool {
	limit := time.Duration(r.limit.Load())
	return limit > 0 && !r.done && now.Sub(r.began) > limit
}

// respondToTimeouts responds to the requests that have timed out. Timeouts are rare, so all connections of
// a server share one timer.
func (c *Conn) respondToTimeouts(now time.Time) {
	for {
		late, instead := c.outbox.replaceTimedOut(now)
		if late == nil {
			return
		}
		late.onTimeout.RespondTimeout(instead)
	}
}

// replaceTimedOut substitutes a new request for the first one that has timed out, if any.
func (o *outbox) replaceTimedOut(now time.Time) (late, instead *Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, r := range o.queue {
		if !r.late(now) || !r.onTimeout.Hold() || !r.outcome.CompareAndSwap(unsettled, replaced) {
			continue
		}
		r.Conn.srv.lent.Add(r.claim.bytes)
		instead = &Request{Conn: r.Conn, Header: r.Header, Seconds: r.Seconds, began: r.began}
		instead.Header.ClientID = bytes.Clone(r.Header.ClientID)
		o.queue[i] = instead
		return r, instead
	}
	return nil, nil
}

// releaseTimedOut releases a request that was substituted.
func (r *Request) releaseTimedOut() {
	r.Conn.srv.lent.Add(-r.claim.bytes)
	r.Conn.releaseFrame(r)
}
