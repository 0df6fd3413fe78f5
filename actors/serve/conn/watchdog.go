package conn

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// watchInterval is how often a server checks its connections.
const watchInterval = time.Second

// Reasons for which a server closes a connection.
var (
	errGone     = errors.New("the client disconnected")
	errIdle     = errors.New("idle timeout")
	errReplaced = errors.New("evicted: the connection is idle, and the connection limit is reached")
	errUnread   = errors.New("the client is not reading its responses")
)

// progress is a connection's state at the watchdog's previous check.
type progress struct {
	holding bool      // there are unread responses
	writing bool      // the writer is blocked on them
	written int64     // of Conn.written
	since   time.Time // when the client last read, or any of the above changed
	busy    time.Time // when a request was last in flight
}

// watch is the watchdog: it closes disconnected, idle and stuck connections. A connection notices a
// disconnect itself only while it reads or writes, not while a request waits.
func (s *Server) watch() {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	var all []*Conn
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.crowded:
			tick.Reset(crowdedInterval)
		case now := <-tick.C:
			s.mu.Lock()
			for c := range s.conns {
				all = append(all, c)
			}
			s.mu.Unlock()
			for _, c := range all {
				if reason := c.closeReason(now); reason != nil {
					c.lost(reason)
				}
			}
			if s.budget.unread.excess() > 0 {
				s.evictStuck(all, now)
			} else {
				tick.Reset(watchInterval)
			}
			clear(all)
			all = all[:0]
		}
	}
}

// closeReason returns the reason to close a connection, or nil.
func (c *Conn) closeReason(now time.Time) error {
	at, opts := c.outbox.snapshot(), &c.srv.opts
	if was, written := &c.seen, c.written.Load(); at.unread == 0 || !was.holding || at.writing != was.writing || written != was.written {
		was.holding, was.writing, was.written, was.since = at.unread > 0, at.writing, written, now
	}
	if at.waits {
		c.respondToTimeouts(now)
	}
	if at.writing || at.waits || c.reading.Load() > 0 {
		c.seen.busy = now
	}
	if err := c.checkAuthentication(now); err != nil {
		return err
	}
	switch {
	case c.away.Load():
		if c.abandoned() {
			return errGone
		}
	case at.writing:
		if now.Sub(c.seen.since) > opts.UnreadTimeout {
			return errUnread
		}
	case at.waits:
		if now.Sub(at.since) > watchInterval/2 && c.abandoned() {
			return errGone
		}
	case now.Sub(at.since) > opts.IdleTimeout && now.Sub(c.seen.busy) > opts.IdleTimeout:
		return errIdle
	}
	return nil
}

// idle reports whether a connection has nothing in flight, and approximately since when.
func (c *Conn) idle() (bool, time.Time) {
	at := c.outbox.snapshot()
	return !at.writing && !at.waits && at.unread == 0 && c.reading.Load() == 0 && c.MutedMs() == 0, at.since
}

// disconnected reports whether the client has disconnected while the reader is not reading.
func (c *Conn) disconnected() bool {
	return (c.away.Load() || c.outbox.snapshot().waits) && hungUp(c.socket)
}

// hungUp reports whether the peer has closed the connection, even if unread bytes remain.
func hungUp(nc net.Conn) (gone bool) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true // closed here
	}
	raw.Control(func(fd uintptr) { gone = pollHangUp(fd) }) //nolint:errcheck // of a closed one nothing is known
	return gone
}
