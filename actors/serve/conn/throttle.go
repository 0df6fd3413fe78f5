package conn

import (
	"encoding/binary"
	"net"
	"time"

	"chronik/actors/runtime"
	"chronik/protocol"
)

// heldConnsMax bounds the connections that a server holds before it closes them for their rate.
const heldConnsMax = 256

// Mute stops serving the connection's further requests for d, except for [Options.Unmuted] ones. Of
// two mutes, the one that ends later counts. The time is fixed now, so a client that waits by itself
// is not delayed again. Only the reader goroutine may call it.
func (c *Conn) Mute(d time.Duration) {
	if d > 0 {
		c.muted = true
		c.mutedUntil.Store(max(c.mutedUntil.Load(), int64(time.Since(c.opened)+d)))
	}
}

// MutedMs returns the rest of the current mute, for throttle_time_ms. Any goroutine may call it.
func (c *Conn) MutedMs() int32 {
	if c.mutedUntil.Load() == 0 {
		return 0
	}
	return int32(max(time.Until(c.muteEnd())+time.Millisecond-1, 0) / time.Millisecond) //nolint:gosec // mutes last seconds
}

func (c *Conn) muteEnd() time.Time { return c.opened.Add(time.Duration(c.mutedUntil.Load())) }

// Linger sets whether a throttled connection is still read after its client has disconnected. A
// producer with acks=0 considers its requests sent once they are in the socket.
func (c *Conn) Linger(on bool) { c.lingers.Store(on) }

// abandoned reports whether the client has disconnected and its unread requests may be dropped.
func (c *Conn) abandoned() bool { return !c.lingers.Load() && hungUp(c.socket) }

// awaitUnmute waits for the end of the mute, once the next request has begun to arrive. It holds no
// memory.
func (c *Conn) awaitUnmute() error {
	left := time.Until(c.muteEnd())
	if left <= 0 || c.bare {
		c.muted = left > 0
		return nil
	}
	if err := c.await(2); err != nil {
		return err
	}
	key, _ := c.br.Peek(2) // they are buffered
	if unmuted := c.srv.opts.Unmuted; unmuted != nil && unmuted(protocol.APIKey(binary.BigEndian.Uint16(key))) {
		return nil
	}
	c.paused = max(time.Until(c.muteEnd()), 0)
	return c.pause()
}

// ParkThrottled is [Request.Park] for a request that is about to be held. Such requests may fill
// only half of the pool, so that the fetches of other clients can still wait.
func (r *Request) ParkThrottled() bool {
	b, bytes := r.Conn.srv.budget, int64(len(r.frame.Bytes()))
	return (r.claim.from == b.short || b.waiting.InUse()+bytes <= b.waiting.Capacity()/2) && r.Park(0)
}

// Hold waits for d on the reader goroutine, before the request is carried out. The time counts
// toward neither the request's timeout nor its latency. It fails if the connection closes.
func (r *Request) Hold(d time.Duration) error {
	c := r.Conn
	c.paused = d
	if err := c.pause(); err != nil {
		return err
	}
	if c.abandoned() {
		return errGone
	}
	c.outbox.mu.Lock()
	defer c.outbox.mu.Unlock()
	r.began = time.Now()
	if q := c.outbox.queue; len(q) > 0 && q[0] == r {
		c.outbox.since = r.began // the doctor would report a request without a response
	}
	return nil
}

// admit applies [Options.Connect] to a new connection. It returns how long to hold the connection
// before serving it, or false if it has taken over the connection to close it.
func (s *Server) admit(nc net.Conn) (time.Duration, bool) {
	if s.opts.Connect == nil {
		return 0, true
	}
	hold, ok := s.opts.Connect(nc.RemoteAddr())
	if ok {
		return hold, true
	}
	release := func() {
		nc.Close()
		s.held.Add(-1)
	}
	// Holding slows down a client that reconnects immediately.
	if s.held.Add(1) > int64(min(heldConnsMax, s.opts.ConnsMax/4)) || !s.run(func() {
		runtime.Sleep(s.ctx, hold) //nolint:errcheck // closed either way
		release()
	}) {
		release()
	}
	return 0, false
}
