// Package notes remembers what consumers did on this node, for "chronik why": how far each connection
// has read, and which requests ACLs denied. All notes are bounded in number and age.
package notes

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/health/why"
)

const (
	// keptFor is how long a note is reported.
	keptFor = 15 * time.Minute
	// notesMax bounds the fetch notes of a node, which take about 100 bytes each.
	notesMax = 1 << 16
	// closedMax bounds the closed connections whose notes are kept.
	closedMax = 1024
	// reportedMax bounds the fetch notes in one report.
	reportedMax = 20_000
)

// Fetches holds the notes of all connections. The zero value is ready, and all methods are
// goroutine-safe.
type Fetches struct {
	count atomic.Int64
	swept atomic.Int64 // Unix time of the last sweep

	mu     sync.Mutex // guards open and closed; taken before a Reader's
	open   map[*Reader]struct{}
	closed []*Reader // oldest first
}

// Reader holds the notes of one connection. Only one goroutine may add notes.
type Reader struct {
	all    *Fetches
	client why.Client
	user   string

	mu    sync.Mutex // contended only by a report
	notes map[uint64]*note
}

type note struct {
	from, next int64
	at         time.Time
	reads      int32
	committed  bool
	overtaken  *overtaken
}

type overtaken struct {
	offset, start int64
	at            time.Time
}

// Open returns the reader for a connection that is closed when ctx is done.
func (f *Fetches) Open(ctx context.Context, client why.Client, user string) *Reader {
	r := &Reader{all: f, client: client, user: user, notes: make(map[uint64]*note)}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open == nil {
		f.open = make(map[*Reader]struct{})
	}
	f.open[r] = struct{}{}
	context.AfterFunc(ctx, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.open, r)
		f.closed = append(f.closed, r)
		f.evict()
	})
	return r
}

// evict drops the oldest closed connections while there are too many, or half of the notes are used.
func (f *Fetches) evict() {
	for len(f.closed) > closedMax || len(f.closed) > 0 && f.count.Load() > notesMax/2 {
		r := f.closed[0]
		f.closed[0], f.closed = nil, f.closed[1:]
		r.mu.Lock()
		f.count.Add(-int64(len(r.notes)))
		r.notes = nil
		r.mu.Unlock()
	}
}

// Read notes that a fetch at offset from received the records before next, or none because of an
// open transaction. It allocates only for the connection's first note of a partition.
func (r *Reader) Read(partition uint64, from, next int64, committed bool, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.notes[partition]
	if n == nil {
		if n = r.add(partition, now); n == nil {
			return
		}
	}
	switch {
	case n.reads > 0 && from == n.next:
	case n.reads > 0 && from == n.from:
		n.reads++
	case n.from < from && from < n.next:
		n.from, n.reads = from, 2
	default:
		n.from, n.reads = from, 1
	}
	n.next, n.committed, n.at = next, committed, now
}

// Overtaken notes a fetch below the log start. Clients then reset their offset, so that no other
// trace remains.
func (r *Reader) Overtaken(partition uint64, offset, start int64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.notes[partition]
	if n == nil {
		if n = r.add(partition, now); n == nil {
			return
		}
	}
	n.at, n.overtaken = now, &overtaken{offset, start, now}
}

// add returns a new note, or nil if the node has too many. At most once a minute, it then makes room
// for later ones. It is called with r.mu held.
func (r *Reader) add(partition uint64, now time.Time) *note {
	f := r.all
	if r.notes != nil && f.count.Load() < notesMax {
		f.count.Add(1)
		r.notes[partition] = new(note)
		return r.notes[partition]
	}
	if last := f.swept.Load(); now.Unix()-last > 60 && f.swept.CompareAndSwap(last, now.Unix()) {
		r.mu.Unlock()
		f.sweep(now)
		r.mu.Lock()
	}
	return nil
}

// sweep frees the notes of closed connections, and the expired notes of idle ones.
func (f *Fetches) sweep(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.evict()
	for r := range f.open {
		r.mu.Lock()
		r.expire(now)
		r.mu.Unlock()
	}
}

func (r *Reader) expire(now time.Time) {
	before := len(r.notes)
	maps.DeleteFunc(r.notes, func(_ uint64, n *note) bool { return now.Sub(n.at) > keptFor })
	if len(r.notes) < before {
		r.all.count.Add(int64(len(r.notes) - before))
		r.notes = maps.Collect(maps.All(r.notes)) // a map never shrinks
	}
}

// Report adds the fetches that a query selects.
func (f *Fetches) Report(q *why.Query, now time.Time, out *why.Activity) {
	clients, partitions := setOf(q.Clients), setOf(q.Partitions)
	f.mu.Lock()
	readers := slices.Clone(f.closed)
	closed := len(readers)
	for r := range f.open {
		readers = append(readers, r)
	}
	f.mu.Unlock()
	for i, r := range slices.Backward(readers) {
		if len(out.Fetches) < reportedMax && (len(clients) == 0 || clients[r.client]) {
			out.Fetches = r.report(out.Fetches, partitions, i >= closed, now)
		}
	}
	out.Incomplete = f.count.Load() >= notesMax || len(out.Fetches) >= reportedMax
}

func (r *Reader) report(out []why.Fetch, partitions map[uint64]bool, open bool, now time.Time) []why.Fetch {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(now)
	for partition, n := range r.notes {
		if !partitions[partition] {
			continue
		}
		fetch := why.Fetch{
			Client: r.client, User: r.user, Partition: partition, From: n.from, Next: n.next, Reads: int(n.reads),
			AgeMs: now.Sub(n.at).Milliseconds(), Open: open, Committed: n.committed,
		}
		if o := n.overtaken; o != nil && now.Sub(o.at) <= keptFor {
			fetch.Overtaken = &why.Overtaken{Offset: o.offset, Start: o.start, AgeMs: now.Sub(o.at).Milliseconds()}
		}
		out = append(out, fetch)
	}
	return out
}

func setOf[T comparable](all []T) map[T]bool {
	set := make(map[T]bool, len(all))
	for _, v := range all {
		set[v] = true
	}
	return set
}
