package raft

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Snapshots on their way.
//
// A replica that lacks entries which the leader's log no longer has gets the
// leader's state as one stream, without what it says to have. Dragonboat cuts it into blocks, its
// chunks; they travel as frames on LaneSnapshot and are answered on
// LaneUrgent, so that at most snapshotWindow of them are under way. The
// receiver writes them to a file and acknowledges the snapshot's index when
// all of it is durable, before it is installed; with what the receiver has on
// its disk the stream is complete, so that this promise is kept whatever
// happens to the sender.
//
// For Dragonboat no stream ever fails. It takes a stream that fails for a
// broken connection, and closes a circuit breaker behind which the votes and
// heartbeats for that node wait too, for as long as their own connections
// last. So a stream that has come to nothing is drained on the sender's side
// and never completed on the receiver's, which keeps what it had. Raft finds
// out with the next message and begins again. The end of a drained stream is
// held back for a moment that grows from failure to failure.
const (
	// snapshotWindow is how many chunks may be unanswered.
	snapshotWindow = 4
	// snapshotStallTimeout is how long a stream waits for its other end to move.
	snapshotStallTimeout = 30 * time.Second
	// heldTimeout is how long a receiver may take to say what it has.
	heldTimeout = 10 * time.Second
	// maxOutgoing bounds the streams that are sent at the same time. One after
	// the other they end earlier, so that less is appended meanwhile that the
	// receiver needs from the log. They also occupy the workers that take the
	// snapshots which let the log go.
	maxOutgoing = 1
	// maxIncoming bounds the streams that are received at the same time.
	maxIncoming = 32
	// drainPauseMin and drainPauseMax bound the pause behind a failed stream.
	drainPauseMin = 500 * time.Millisecond
	drainPauseMax = 30 * time.Second
	// postPauseMin and postPauseMax bound the pause before a frame that found
	// the lane's window full is posted again.
	postPauseMin = time.Millisecond
	postPauseMax = 100 * time.Millisecond
)

// streams are the snapshots that a host sends and receives.
type streams struct {
	wire       Wire
	deployment uint64
	pace       pacer
	metrics    *metrics
	ctx        context.Context //nolint:containedctx // ends the host's own goroutines
	wg         sync.WaitGroup  // of the receiving goroutines

	mu       sync.Mutex // guards the rest; held for a few assignments
	closed   bool
	next     uint64
	out      map[uint64]*outgoing // by stream
	in       map[incomingKey]*incoming
	failures map[target]int // streams that failed since the last good one
}

// target is a replica that is to be filled.
type target struct{ shardID, replicaID uint64 }

func newStreams(ctx context.Context, opts *Options, m *metrics) *streams {
	return &streams{
		wire: opts.Wire, deployment: opts.DeploymentID, ctx: ctx, metrics: m,
		pace: pacer{bytesPerSecond: opts.SnapshotBytesPerSecond},
		next: uint64(time.Now().UnixNano()), // never one of an earlier process's
		out:  make(map[uint64]*outgoing), in: make(map[incomingKey]*incoming), failures: make(map[target]int),
	}
}

// close ends the receiving goroutines. The host's context has ended.
func (s *streams) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.wg.Wait()
}

// SnapshotProgress is a snapshot on its way.
type SnapshotProgress struct {
	ShardID   uint64
	ReplicaID uint64 // the replica that is filled
	Peer      string // the node at the other end; empty if not known yet
	Outgoing  bool
	Index     uint64 // of the state; 0 if not known yet
	Bytes     int64  // that the receiver has taken
	Total     int64  // about how many it will be; 0 if unknown
	Started   time.Time
}

// Snapshots returns the snapshots that are being sent and received, by shard
// and replica.
func (h *Host) Snapshots() []SnapshotProgress {
	s := h.streams
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]SnapshotProgress, 0, len(s.out)+len(s.in))
	for _, o := range s.out {
		list = append(list, o.progress())
	}
	for _, in := range s.in {
		list = append(list, SnapshotProgress{
			ShardID: in.head.shard, ReplicaID: in.head.to, Peer: in.key.peer, Index: in.head.index,
			Bytes: in.bytes.Load(), Total: in.total.Load(), Started: in.started,
		})
	}
	slices.SortFunc(list, func(a, b SnapshotProgress) int {
		return cmp.Or(cmp.Compare(a.ShardID, b.ShardID), cmp.Compare(a.ReplicaID, b.ReplicaID), a.Started.Compare(b.Started))
	})
	return list
}

// sending returns the stream that a shard sends, nil if none.
func (s *streams) sending(shardID uint64) *outgoing {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.out {
		if o.shardID == shardID {
			return o
		}
	}
	return nil
}

// pacer spreads bytes over time. A burst of one chunk passes at once.
type pacer struct {
	bytesPerSecond int64
	mu             sync.Mutex // guards free
	free           time.Time  // when what was let through has been paid for
}

// wait returns when n more bytes may go.
func (p *pacer) wait(ctx context.Context, n int) error {
	p.mu.Lock()
	now := time.Now()
	if p.free.Before(now) {
		p.free = now
	}
	pause := p.free.Sub(now)
	p.free = p.free.Add(time.Duration(float64(n) / float64(p.bytesPerSecond) * float64(time.Second)))
	p.mu.Unlock()
	return sleep(ctx, pause)
}

// sleep waits for d or until ctx ends.
func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// post posts a frame, as soon as the lane's window has room for it.
func (s *streams) post(ctx context.Context, peer string, f Frame) error {
	pause := postPauseMin
	for deadline := time.Now().Add(snapshotStallTimeout); !s.wire.Post(peer, f); {
		if time.Now().After(deadline) {
			return errUnreachable
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
		pause = min(2*pause, postPauseMax)
	}
	return nil
}

// answered takes an answer from a peer. One for a stream that has ended, or
// that goes elsewhere, says nothing.
func (s *streams) answered(peer string, a answer) {
	s.mu.Lock()
	o := s.out[a.stream]
	s.mu.Unlock()
	if o != nil {
		o.answered(peer, a)
	}
}

// outgoing is a snapshot that is being sent. Two goroutines work on it: the
// one that writes the state, and behind Dragonboat's queue the one that sends.
type outgoing struct {
	id, shardID uint64
	started     time.Time
	total       atomic.Int64
	bytes       atomic.Int64 // that the receiver has taken
	// whole is set when all of the state was written: only then may the last
	// chunk go.
	whole atomic.Bool
	lost  chan struct{} // closed when the stream has come to nothing
	moved chan struct{} // one token: an answer has come
	begun chan struct{} // closed with the first answer

	mu      sync.Mutex // guards the rest
	err     error      // why it has come to nothing
	written bool       // the writing goroutine is done with it
	claimed bool       // the sending goroutine has it
	peer    string
	to      target
	from    uint64
	index   uint64
	taken   uint64
	refused bool
	there   []byte // see held
}

// begin makes a stream for a shard. It is never nil; beyond the number of
// streams that may be sent it has come to nothing already.
func (s *streams) begin(shardID uint64) *outgoing {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next++
	o := &outgoing{id: s.next, shardID: shardID, started: time.Now()}
	o.lost, o.moved, o.begun = make(chan struct{}), make(chan struct{}, 1), make(chan struct{})
	busy := 0
	for id, other := range s.out {
		switch unclaimed, done := other.state(); {
		case unclaimed && done && other.shardID == shardID:
			delete(s.out, id) // Dragonboat has given it up before anything was sent
		case !done:
			busy++
		}
	}
	s.out[o.id] = o
	if busy >= maxOutgoing {
		o.fail(errTooMany)
	}
	return o
}

// claim finds the stream that a first chunk belongs to.
func (s *streams) claim(id uint64, peer string, to target, from, index uint64) *outgoing {
	s.mu.Lock()
	o := s.out[id]
	s.mu.Unlock()
	if o == nil || o.shardID != to.shardID {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.claimed, o.peer, o.to, o.from, o.index = true, peer, to, from, index
	return o
}

// end forgets a stream and returns the pause before Raft may hear of its end.
func (s *streams) end(o *outgoing) time.Duration {
	err := o.failure()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.out, o.id)
	switch {
	case err == nil:
		delete(s.failures, o.to)
		return 0
	case errors.Is(err, errTooMany):
		return drainPauseMin
	}
	if len(s.failures) > maxMembers {
		clear(s.failures)
	}
	n := s.failures[o.to]
	s.failures[o.to] = n + 1
	return min(drainPauseMin<<min(n, 10), drainPauseMax)
}

func (o *outgoing) progress() SnapshotProgress {
	o.mu.Lock()
	defer o.mu.Unlock()
	return SnapshotProgress{
		ShardID: o.shardID, ReplicaID: o.to.replicaID, Peer: o.peer, Outgoing: true, Index: o.index,
		Bytes: o.bytes.Load(), Total: o.total.Load(), Started: o.started,
	}
}

func (o *outgoing) state() (unclaimed, written bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.claimed, o.written
}

// fail ends the stream; the first reason counts.
func (o *outgoing) fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = err
		close(o.lost)
	}
}

// wrote notes that the writing goroutine is done.
func (o *outgoing) wrote() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.written = true
}

func (o *outgoing) failure() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}

func (o *outgoing) answered(peer string, a answer) {
	o.mu.Lock()
	if peer == o.peer && (a.taken > 0 || a.refused) {
		if o.taken == 0 && !o.refused {
			o.there = a.held
			close(o.begun)
		}
		o.taken = max(o.taken, a.taken)
		o.refused = o.refused || a.refused
	}
	o.mu.Unlock()
	select {
	case o.moved <- struct{}{}:
	default:
	}
}

// held waits for the first answer and returns what the receiver says to have:
// nothing if the answer is late or lost.
func (o *outgoing) held(stop <-chan struct{}) []byte {
	t := time.NewTimer(heldTimeout)
	defer t.Stop()
	select {
	case <-o.begun:
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.there
	case <-o.lost:
	case <-stop:
	case <-t.C:
	}
	return nil
}

// awaitWindow waits until fewer than window of the first n chunks are unanswered.
func (o *outgoing) awaitWindow(ctx context.Context, n, window uint64) error {
	t := time.NewTimer(snapshotStallTimeout)
	defer t.Stop()
	for before := uint64(0); ; {
		o.mu.Lock()
		taken, refused, err := o.taken, o.refused, o.err
		o.mu.Unlock()
		switch {
		case err != nil:
			return err
		case refused:
			return errRefusedThere
		case taken > n:
			return errUnreachable // nonsense
		case n-taken < window:
			return nil
		case taken != before:
			before = taken
			t.Reset(snapshotStallTimeout)
		}
		select {
		case <-o.moved:
		case <-o.lost:
		case <-t.C:
			return errUnreachable
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
