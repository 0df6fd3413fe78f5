package conn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// unreadShare sizes the memory for unread responses as a multiple of the budget.
	unreadShare = 2
	// stuckAfter is how long a client must have read nothing before its connection may be evicted.
	stuckAfter = time.Second
	// crowdedInterval replaces watchInterval while unread responses take too much memory.
	crowdedInterval = 100 * time.Millisecond
)

var errCrowded = errors.New("evicted: the client is not reading its responses, and memory is short")

// unread counts the bytes of all responses that a node's clients have not read. Above three
// quarters of the limit, connections whose clients read nothing are evicted; Kafka's consumers stop
// reading while they process records, and reconnect. At the limit, requests that may have large
// responses wait.
type unread struct {
	bytes atomic.Int64
	limit int64

	mu      sync.Mutex
	servers []*Server
	room    chan struct{} // closed when bytes falls below the limit; nil without waiters
}

func (u *unread) crowdedFrom() int64 { return u.limit / 4 * 3 }

// excess returns the bytes above the eviction threshold, which may be negative.
func (u *unread) excess() int64 { return u.bytes.Load() - u.crowdedFrom() }

func (u *unread) add(bytes int64) {
	now, from := u.bytes.Add(bytes), u.crowdedFrom()
	if now <= from || now-bytes > from {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range u.servers {
		select {
		case s.crowded <- struct{}{}:
		default:
		}
	}
}

func (u *unread) taken(bytes int64) {
	if now := u.bytes.Add(-bytes); now > u.limit || now+bytes <= u.limit {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.room != nil {
		close(u.room)
		u.room = nil
	}
}

// full reports whether the limit is exceeded.
func (u *unread) full() bool { return u.bytes.Load() > u.limit }

// await returns once memory was available. Other requests may have taken it again.
func (u *unread) await(ctx context.Context) error {
	u.mu.Lock()
	if u.room == nil {
		u.room = make(chan struct{})
	}
	room := u.room
	u.mu.Unlock()
	if !u.full() {
		return nil // memory may have been freed before the channel existed
	}
	select {
	case <-room:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// join registers a server to be signalled when it must evict connections.
func (u *unread) join(s *Server) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.servers = append(u.servers, s)
}

// evictStuck closes connections whose clients read nothing, until the excess is gone. It starts with
// the largest product of bytes and time held.
func (s *Server) evictStuck(all []*Conn, now time.Time) {
	type holder struct {
		c      *Conn
		bytes  int64
		weight float64
	}
	excess := s.budget.unread.excess()
	if excess <= 0 {
		return
	}
	var stuck []holder
	for _, c := range all {
		if since := now.Sub(c.seen.since); since >= stuckAfter {
			bytes := c.outbox.snapshot().unread
			stuck = append(stuck, holder{c, bytes, float64(bytes) * since.Seconds()})
		}
	}
	slices.SortFunc(stuck, func(a, b holder) int { return cmp.Compare(b.weight, a.weight) })
	for _, h := range stuck {
		if excess <= 0 || h.bytes == 0 {
			return
		}
		excess -= h.bytes
		s.metrics.crowdedOut.Inc()
		h.c.lost(errCrowded)
	}
}
