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

// incoming is a snapshot that is being received. A goroutine of its own hands
// its chunks to Dragonboat, which writes and syncs files.
type incoming struct {
	key     incomingKey
	head    *chunk // the first one, without its data
	started time.Time
	bytes   atomic.Int64
	total   atomic.Int64
	chunks  chan *chunk
	gone    chan struct{} // closed when it ends before its last chunk
	done    chan struct{} // closed when the goroutine has ended
	next    uint64        // chunk that is due; guarded by streams.mu
	ended   bool          // gone is closed; guarded by streams.mu
}

// receiveChunk takes a chunk frame from a peer. An error is a violation.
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
		return nil // not here, or not any more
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

// unfit tells why a snapshot is not taken now.
func (h *Host) unfit(s *shard, c *chunk) string {
	if leader, _ := s.view(); leader.LeaderID != 0 && leader.LeaderID != c.from {
		return "the sender is no longer the leader" // Raft would believe that it does
	}
	if h.opts.DiskFull() {
		return "the disk is full or nearly full"
	}
	return ""
}

// checkMembers refuses a membership over which Dragonboat would panic.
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

// accept begins to receive a stream. Another one for the same shard ends.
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
			return // the frame came twice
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

// add hands a chunk to its stream. The sender keeps order and window; a stream
// of which something is missing ends.
func (s *streams) add(key incomingKey, c *chunk) {
	s.mu.Lock()
	in := s.in[key]
	switch {
	case in == nil || in.ended:
		s.mu.Unlock()
		s.refuse(key)
		return
	case c.id < in.next: // came twice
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

// end has the goroutine give up. streams.mu is held.
func (in *incoming) end() {
	if !in.ended {
		in.ended = true
		close(in.gone)
	}
}

// refuse tells a sender that its stream is pointless. If that is lost, the
// next chunk asks again.
func (s *streams) refuse(key incomingKey) {
	s.wire.Post(key.peer, answer{stream: key.stream, refused: true}.frame(s.deployment))
}

// errGone ends a stream that was abandoned, overtaken, or is not whole.
var errGone = errors.New("the sender aborted the snapshot, or a chunk was lost")

// receive hands a stream's chunks to Dragonboat, after those before it have
// ended.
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

// takeAll takes chunks up to the last one and returns how many Dragonboat has.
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

// answer tells the sender how many chunks were taken, and after the first one
// what it may leave out.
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
	// The sender waits for these. If the last one is lost it learns it from Raft.
	ctx, cancel := context.WithTimeout(s.ctx, snapshotStallTimeout/6)
	defer cancel()
	_ = s.post(ctx, in.key.peer, f)
}

// held returns what the local replica of a shard need not be sent.
func (h *Host) held(shardID uint64) []byte {
	if s := h.shard(shardID); s != nil {
		if machine := s.machine.Load(); machine != nil {
			return machine.inner.Held()
		}
	}
	return nil
}

// errNotTaken tells that Dragonboat refused a chunk; its log says why.
var errNotTaken = errors.New("raft: snapshot chunk was rejected")

// takeChunk hands a chunk to Dragonboat. A disk that cannot take it makes
// Dragonboat panic; what was written then is never used.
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

// forgetChunks has Dragonboat remove what it has of a stream, by a last chunk
// that cannot be the end of one. The chunk that was refused may count or not.
func (t *transport) forgetChunks(head *chunk, taken uint64) {
	for id := taken; id <= taken+1; id++ {
		c := *head
		c.id, c.flags = id, chunkLast
		c.data = make([]byte, 16) // where the end of a file is marked
		_ = t.takeChunk(&c)       // refused: that is its purpose
	}
}
