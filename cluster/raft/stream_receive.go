package raft

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"
)

// incomingKey names a stream that is being received.
type incomingKey struct {
	peer   string
	stream uint64
}

// incoming is a snapshot that is being received. Its own goroutine passes the chunks to Dragonboat,
// which writes and syncs files.
type incoming struct {
	key     incomingKey
	head    *chunk // the first one, without its data
	started time.Time
	bytes   atomic.Int64
	total   atomic.Int64
	chunks  chan *chunk
	gone    chan struct{} // closed when it ends before its last chunk
	done    chan struct{} // closed when the goroutine has ended
	next    uint64        // next expected chunk; guarded by streams.mu
	ended   bool          // gone is closed; guarded by streams.mu
}

// receiveChunk handles a chunk frame from a peer. An error is a protocol violation.
func (h *Host) receiveChunk(peer string, body []byte) error {
	c, err := decodeChunk(body)
	if err != nil {
		return fmt.Errorf("from %s: %w", peer, err)
	}
	key := incomingKey{peer, c.stream}
	if c.abandon() {
		h.streams.drop(key)
		return nil
	}
	s := h.shard(c.shard)
	if s == nil || s.replicaID != c.to || s.damaged.Load() {
		h.streams.refuse(key)
		return nil // the replica is not available on this node
	}
	if !s.from(c.from, peer) {
		return fmt.Errorf("from %s: %w: replica %d of shard %d is on node %s", peer, ErrViolation, c.from, c.shard, s.home(c.from))
	}
	if !c.first() {
		h.streams.add(key, c)
		return nil
	}
	if err := s.checkMembers(c); err != nil {
		return fmt.Errorf("from %s: %w", peer, err)
	}
	if reason := h.unfit(s, c); reason != "" {
		h.opts.Logger.Warn().Str("peer", peer).Uint64("shard", c.shard).Str("reason", reason).Msg("snapshot rejected")
		h.streams.refuse(key)
		return nil
	}
	h.streams.accept(h, key, c)
	return nil
}

// unfit returns why a snapshot must be rejected now, or "".
func (h *Host) unfit(s *shard, c *chunk) string {
	if leader, _ := s.view(); leader.LeaderID != 0 && leader.LeaderID != c.from {
		return "the sender is no longer the leader" // Raft would take the sender for the leader
	}
	if h.opts.DiskFull() {
		return "the disk is full or nearly full"
	}
	return ""
}

// checkMembers rejects a membership that would make Dragonboat panic.
func (s *shard) checkMembers(c *chunk) error {
	if _, non := c.members.NonVotings[c.to]; non && !s.nonVoting {
		return fmt.Errorf("%w: snapshot lists voter %d of shard %d as non-voting", ErrViolation, c.to, c.shard)
	}
	for _, list := range [...]map[uint64]string{c.members.Addresses, c.members.NonVotings} {
		for id, node := range list {
			if id != s.replicaID && !s.from(id, node) {
				return fmt.Errorf("%w: snapshot places replica %d of shard %d on node %s, not %s",
					ErrViolation, id, c.shard, node, s.home(id))
			}
		}
	}
	return nil
}

// accept starts receiving a stream and ends any other stream for the same shard.
func (s *streams) accept(h *Host, key incomingKey, c *chunk) {
	head := *c
	head.data = nil
	in := &incoming{
		key: key, head: &head, started: time.Now(), next: 1,
		chunks: make(chan *chunk, 2*snapshotWindow), gone: make(chan struct{}), done: make(chan struct{}),
	}
	in.chunks <- c
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.in) >= maxIncoming {
		go s.refuse(key)
		return
	}
	var before []*incoming
	for k, other := range s.in {
		if k == key {
			return // duplicate frame
		}
		if other.head.shard == c.shard {
			other.end()
			before = append(before, other)
		}
	}
	s.in[key] = in
	s.wg.Add(1)
	go s.receive(h, in, before)
}

// add passes a chunk to its stream. The sender must respect order and window; a gap ends the
// stream.
func (s *streams) add(key incomingKey, c *chunk) {
	s.mu.Lock()
	in := s.in[key]
	switch {
	case in == nil || in.ended:
		s.mu.Unlock()
		s.refuse(key)
		return
	case c.id < in.next: // duplicate
	case c.id > in.next, c.index != in.head.index, c.term != in.head.term, c.from != in.head.from,
		c.to != in.head.to, c.shard != in.head.shard, len(in.chunks) == cap(in.chunks):
		in.end()
	default:
		in.next++
		in.chunks <- c
	}
	s.mu.Unlock()
}

// drop ends a stream that its sender has abandoned.
func (s *streams) drop(key incomingKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if in := s.in[key]; in != nil {
		in.end()
	}
}

// end makes the receiving goroutine abort. The caller holds streams.mu.
func (in *incoming) end() {
	if !in.ended {
		in.ended = true
		close(in.gone)
	}
}

// refuse notifies a sender that its stream was rejected. If the notice is lost, the next chunk
// triggers another.
func (s *streams) refuse(key incomingKey) {
	s.wire.Post(key.peer, answer{stream: key.stream, refused: true}.frame(s.deployment))
}

// errGone ends a stream that was abandoned, superseded or is incomplete.
var errGone = errors.New("the sender aborted the snapshot, or a chunk was lost")

// receive waits for the superseded streams to end, then passes the stream's chunks to Dragonboat.
func (s *streams) receive(h *Host, in *incoming, before []*incoming) {
	defer s.wg.Done()
	defer close(in.done)
	for _, other := range before {
		<-other.done
	}
	log := h.opts.Logger.With().Uint64("shard", in.head.shard).Uint64("replica", in.head.to).
		Str("peer", in.key.peer).Uint64("index", in.head.index).Logger()
	log.Info().Uint64("total_bytes", in.head.total).Msg("receiving a snapshot")
	taken, err := s.takeAll(h, in)
	s.mu.Lock()
	delete(s.in, in.key)
	s.mu.Unlock()
	if err != nil {
		if taken > 0 {
			h.transport.forgetChunks(in.head, taken)
		}
		s.metrics.receiveFailed.Inc()
		log.Warn().Err(err).Int64("bytes", in.bytes.Load()).Msg("snapshot transfer incomplete; discarding the received data")
		s.refuse(in.key)
		return
	}
	s.metrics.received.Inc()
	log.Info().Int64("bytes", in.bytes.Load()).Dur("took", time.Since(in.started)).Msg("snapshot received; it is durable and will be installed")
}

// takeAll receives chunks up to the last one and returns how many Dragonboat accepted.
func (s *streams) takeAll(h *Host, in *incoming) (taken uint64, err error) {
	t := time.NewTimer(2 * snapshotStallTimeout)
	defer t.Stop()
	for {
		var c *chunk
		select {
		case c = <-in.chunks:
		case <-in.gone:
			return taken, errGone
		case <-t.C:
			return taken, errUnreachable
		case <-s.ctx.Done():
			return taken, s.ctx.Err()
		}
		if err := h.transport.takeChunk(c); err != nil {
			return taken, err
		}
		taken++
		in.bytes.Add(int64(len(c.data)))
		in.total.Store(int64(c.total))
		s.metrics.receivedBytes.Add(float64(len(c.data)))
		s.answer(h, in, c, taken)
		if c.last() {
			return taken, nil
		}
		t.Reset(2 * snapshotStallTimeout)
	}
}

// answer acknowledges the accepted chunks. The first acknowledgment also lists what the sender may
// omit.
func (s *streams) answer(h *Host, in *incoming, c *chunk, taken uint64) {
	a := answer{stream: in.key.stream, taken: taken}
	if c.first() {
		a.held = h.held(c.shard)
	}
	f := a.frame(s.deployment)
	if !c.first() && !c.last() {
		s.wire.Post(in.key.peer, f) // answers are cumulative
		return
	}
	// The sender waits for the first and last answer. If the last is lost, Raft informs it.
	ctx, cancel := context.WithTimeout(s.ctx, snapshotStallTimeout/6)
	defer cancel()
	_ = s.post(ctx, in.key.peer, f)
}

// held describes the data that the local replica of a shard already has.
func (h *Host) held(shardID uint64) []byte {
	if s := h.shard(shardID); s != nil {
		if machine := s.machine.Load(); machine != nil {
			return machine.inner.Held()
		}
	}
	return nil
}

// errNotTaken means that Dragonboat rejected a chunk; it logs the reason.
var errNotTaken = errors.New("raft: snapshot chunk was rejected")

// takeChunk passes a chunk to Dragonboat and recovers from its panic on a disk error. The partially
// written data is never used.
func (t *transport) takeChunk(c *chunk) (err error) {
	h := t.chunks.Load()
	if h == nil {
		return errNotTaken
	}
	defer func() {
		if p := recover(); p != nil {
			t.logger.Error().Interface("panic", p).Bytes("stack", debug.Stack()).Msg("Raft panicked on a snapshot chunk")
			err = errNotTaken
		}
	}()
	if !(*h)(c.dragonboat(t.deployment)) {
		return errNotTaken
	}
	return nil
}

// forgetChunks makes Dragonboat discard a partial stream by sending it an invalid last chunk. A
// rejected chunk may or may not have been counted, so both chunk IDs are tried.
func (t *transport) forgetChunks(head *chunk, taken uint64) {
	for id := taken; id <= taken+1; id++ {
		c := *head
		c.id, c.flags = id, chunkLast
		c.data = make([]byte, 16) // where the end of a file is marked
		_ = t.takeChunk(&c)       // meant to be rejected
	}
}
