package link

import "sync"

// outbox holds the frames queued for one connection.
//
//	Post, calls: push ──▶ [ queue | being written ] ──▶ writer: take, release
//	                      └──── bytes ≤ window ───┘
//
// The window counts what the kernel has not taken yet, so that a peer that
// does not read is seen here and nowhere else.
type outbox struct {
	window int64
	wake   func() // tells the writer that there is something to do

	mu     sync.Mutex // guards the rest
	queue  []item
	bytes  int64
	pings  int // in queue
	closed bool
	room   chan struct{} // closed when bytes fall or the outbox closes; nil without waiters
}

// pushed is the result of queueing a frame.
type pushed uint8

const (
	pushOK pushed = iota
	pushFull
	pushClosed
)

func newOutbox(window int64, wake func()) *outbox {
	return &outbox{window: window, wake: wake}
}

// push queues a frame unless the window is full. An empty window takes a frame
// of any size. Pings and pongs always fit and do not count: few are ever queued.
func (o *outbox) push(it item) pushed {
	o.mu.Lock()
	switch {
	case o.closed:
		o.mu.Unlock()
		return pushClosed
	case it.weight() > 0 && o.bytes > 0 && o.bytes+it.size > o.window:
		o.mu.Unlock()
		return pushFull
	}
	first := len(o.queue) == 0
	o.queue = append(o.queue, it)
	o.bytes += it.weight()
	if it.kind == kindPing {
		o.pings++
	}
	o.mu.Unlock()
	if first {
		o.wake()
	}
	return pushOK
}

// take moves frames to dst, up to about limit bytes. Calls that were given up
// meanwhile are left out; the others count as sent from here on.
func (o *outbox) take(dst []item, limit int64) []item {
	o.mu.Lock()
	defer o.mu.Unlock()
	n, sum := 0, int64(0)
	for n < len(o.queue) && (sum == 0 || sum+o.queue[n].size <= limit) {
		it := o.queue[n]
		n++
		if it.call != nil && !it.call.markSent() {
			o.freed(it.size)
			continue
		}
		if it.kind == kindPing {
			o.pings--
		}
		sum += it.size
		dst = append(dst, it)
	}
	rest := copy(o.queue, o.queue[n:])
	clear(o.queue[rest:])
	o.queue = o.queue[:rest]
	if rest == 0 && cap(o.queue) > 1024 {
		o.queue = nil
	}
	return dst
}

// release gives back the window of frames that were written.
func (o *outbox) release(bytes int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.closed {
		o.freed(bytes)
	}
}

func (o *outbox) freed(bytes int64) {
	o.bytes -= bytes
	if o.room != nil {
		close(o.room)
		o.room = nil
	}
}

// waitRoom returns a channel that is closed at the next release, or when the
// outbox is. Ask before push, so that no release is missed.
func (o *outbox) waitRoom() <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.room == nil {
		o.room = make(chan struct{})
	}
	c := o.room
	if o.closed {
		o.freed(0)
	}
	return c
}

// close drops what is queued and returns how many frames that were. It may be
// called again.
func (o *outbox) close() int {
	o.mu.Lock()
	n := len(o.queue)
	o.closed, o.queue, o.pings = true, nil, 0
	o.freed(o.bytes)
	o.mu.Unlock()
	o.wake()
	return n
}

// asking reports whether a ping waits behind other frames.
func (o *outbox) asking() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pings > 0
}

// used returns the bytes of the window in use.
func (o *outbox) used() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.bytes
}
