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
	// unreadShare is how many times the bytes for long requests of a kind there are for
	// answers that clients have not taken.
	unreadShare = 2
	// stuckAfter is how long a client has to take nothing before its connection gives way
	// to others.
	stuckAfter = time.Second
	// crowdedInterval is how often a server looks after its connections while unread
	// answers take too much.
	crowdedInterval = 100 * time.Millisecond
)

var errCrowded = errors.New("the client does not read its answers, and others need the memory")

// unread counts the bytes of all answers that the clients of a node have not taken. From
// three quarters of the limit on, connections give way whose clients take nothing: Kafka's
// consumers do so while they process records, and come back. At the limit, requests wait
// that may bring long answers.
type unread struct {
	bytes atomic.Int64
	limit int64

	mu      sync.Mutex
	servers []*Server
	room    chan struct{} // closed when bytes are below the limit again; nil if nobody waits
}

func (u *unread) crowdedFrom() int64 { return u.limit / 4 * 3 }

// excess returns how many bytes are too many; it is not positive if all is well.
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

// full tells if there is no room for a further answer.
func (u *unread) full() bool { return u.bytes.Load() > u.limit }

// await returns when there was room, which others may have taken again.
func (u *unread) await(ctx context.Context) error {
	u.mu.Lock()
	if u.room == nil {
		u.room = make(chan struct{})
	}
	room := u.room
	u.mu.Unlock()
	if !u.full() {
		return nil // whoever made the room may have come before the channel
	}
	select {
	case <-room:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// join has a server told when its connections have to give way.
func (u *unread) join(s *Server) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.servers = append(u.servers, s)
}

// makeRoom ends connections whose clients take nothing, until the rest has enough: those
// first that have held most bytes for the longest time.
func (s *Server) makeRoom(all []*Conn, now time.Time) {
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
			bytes := c.outbox.look().unread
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
