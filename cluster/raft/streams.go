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

// Snapshot streams.
//
// A replica that needs compacted entries receives the leader's state as one stream, minus the data
// that it already holds. Dragonboat splits the stream into chunks. They are sent on LaneSnapshot
// and acknowledged on LaneUrgent, with at most snapshotWindow in flight. The receiver writes them
// to a file and acknowledges the snapshot's index once the file is durable, before installing it.
// The file and the receiver's own data are then a complete state, so the acknowledgement holds even
// if the sender fails.
//
// Dragonboat never sees a stream fail. It would treat that as a broken connection and trip a
// circuit breaker that also blocks votes and heartbeats to that node for as long as their
// connections last. Instead, the sender drains a failed stream and the receiver never completes it
// and keeps its state. Raft notices with the next message and starts again. The end of a drained
// stream is delayed by a backoff that grows with each failure.
const (
	// snapshotWindow is the maximum number of unacknowledged chunks.
	snapshotWindow = 4
	// snapshotStallTimeout is how long a stream waits for the other side to make progress.
	snapshotStallTimeout = 30 * time.Second
	// heldTimeout is how long the sender waits for the receiver to report what it holds.
	heldTimeout = 10 * time.Second
	// maxOutgoing limits concurrent outgoing streams. Sequential streams each finish sooner, so the
	// receiver needs fewer log entries afterwards. Streams also occupy the workers that take the
	// snapshots for log compaction.
	maxOutgoing = 1
	// maxIncoming bounds the streams that are received at the same time.
	maxIncoming = 32
	// drainPauseMin and drainPauseMax bound the backoff after a failed stream.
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
	ctx        context.Context //nolint:containedctx // cancels the host's goroutines
	wg         sync.WaitGroup  // of the receiving goroutines

	mu       sync.Mutex // guards the rest; held for a few assignments
	closed   bool
	next     uint64
	out      map[uint64]*outgoing // by stream
	in       map[incomingKey]*incoming
	failures map[target]int // consecutive failed streams
}

// target is the replica that receives a snapshot.
type target struct{ shardID, replicaID uint64 }

func newStreams(ctx context.Context, opts *Options, m *metrics) *streams {
	return &streams{
		wire: opts.Wire, deployment: opts.DeploymentID, ctx: ctx, metrics: m,
		pace: pacer{bytesPerSecond: opts.SnapshotBytesPerSecond},
		next: uint64(time.Now().UnixNano()), // distinct from the IDs of earlier processes
		out:  make(map[uint64]*outgoing), in: make(map[incomingKey]*incoming), failures: make(map[target]int),
	}
}

// close waits for the receiving goroutines. The host's context must be cancelled first.
func (s *streams) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.wg.Wait()
}

// SnapshotProgress describes a snapshot transfer in progress.
type SnapshotProgress struct {
	ShardID   uint64
	ReplicaID uint64 // the receiving replica
	Peer      string // the node at the other end; empty if not known yet
	Outgoing  bool
	Index     uint64 // of the state; 0 if not known yet
	Bytes     int64  // accepted by the receiver so far
	Total     int64  // estimated size; 0 if unknown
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

// pacer limits a byte rate. It allows a burst of one chunk.
type pacer struct {
	bytesPerSecond int64
	mu             sync.Mutex // guards free
	free           time.Time  // when the next bytes may be sent
}

// wait blocks until n more bytes may be sent.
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

// post sends a frame as soon as it fits in the lane's window.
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

// answered processes a response from a peer. It ignores responses for streams that have finished or
// that go to another peer.
func (s *streams) answered(peer string, a answer) {
	s.mu.Lock()
	o := s.out[a.stream]
	s.mu.Unlock()
	if o != nil {
		o.answered(peer, a)
	}
}

// outgoing is a snapshot that is being sent. Two goroutines use it: one writes the state into
// Dragonboat's queue, the other sends from that queue.
type outgoing struct {
	id, shardID uint64
	started     time.Time
	total       atomic.Int64
	bytes       atomic.Int64 // accepted by the receiver so far
	// whole is set once the entire state was written. Only then may the last chunk be sent.
	whole atomic.Bool
	lost  chan struct{} // closed when the stream fails
	moved chan struct{} // signals a response; capacity 1
	begun chan struct{} // closed with the first answer

	mu      sync.Mutex // guards the rest
	err     error      // why the stream failed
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

// begin creates a stream for a shard. It never returns nil; beyond maxOutgoing the stream has
// already failed.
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
			delete(s.out, id) // Dragonboat abandoned it before sending anything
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

// end removes a stream and returns how long to wait before reporting its end to Raft.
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

// fail marks the stream as failed. The first error is kept.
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

// held waits for the first response and returns the receiver's description of the data that it
// holds, or nil if the response is late or lost.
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

// awaitWindow waits until fewer than window of the first n chunks are unacknowledged.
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
			return errUnreachable // more chunks acknowledged than sent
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
