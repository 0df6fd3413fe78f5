package notes

import (
	"sync"
	"time"

	"chronik/actors/health/why"
)

const (
	// accessesMax bounds the distinct accesses in a ring.
	accessesMax = 1024
	// nameBytesMax bounds a name in a ring. Accesses with longer names are not noted.
	nameBytesMax = 512
)

// Accesses is a ring of recent accesses. A repeated access takes one entry, so that a client that
// retries displaces no others. The zero value is ready, and all methods are goroutine-safe.
type Accesses struct {
	mu    sync.Mutex
	ring  []*access
	next  int // the oldest entry of a full ring
	index map[why.Access]*access
}

type access struct {
	why.Access
	api         string
	count       int
	first, last time.Time
}

// Add notes an access by a request of an API.
func (r *Accesses) Add(a why.Access, api string, now time.Time) {
	if len(a.Name) > nameBytesMax || len(a.User) > nameBytesMax {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.index[a]
	if e == nil {
		if r.index == nil {
			r.index = make(map[why.Access]*access)
		}
		if e = (&access{Access: a}); len(r.ring) < accessesMax {
			r.ring = append(r.ring, e)
		} else {
			delete(r.index, r.ring[r.next].Access)
			r.ring[r.next], r.next = e, (r.next+1)%accessesMax
		}
		r.index[a] = e
	}
	if now.Sub(e.last) > keptFor {
		e.count, e.first = 0, now
	}
	e.api, e.count, e.last = api, e.count+1, now
}

// Recent returns the accesses that have not expired.
func (r *Accesses) Recent(now time.Time) (out []why.Denial) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.ring {
		if age := now.Sub(e.last); age <= keptFor {
			out = append(out, why.Denial{Access: e.Access, API: e.api, Count: e.count, FirstAgeMs: now.Sub(e.first).Milliseconds(), AgeMs: age.Milliseconds()})
		}
	}
	return out
}
