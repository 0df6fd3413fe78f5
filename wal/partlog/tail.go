package partlog

import (
	"container/list"
	"sync/atomic"
	"unsafe"

	"chronik/protocol/batch"
)

// chunkBytes is the size of a chunk of tail memory. Batches above a quarter of
// it get a chunk of their own size, so that they waste nothing.
const chunkBytes = 1 << 20

// chunk is a piece of tail memory: either a buffer that all partitions of a store fill in append
// order, or a lent log entry with batches for many of them. Its bytes hold no pointers and are
// written once, before a view that refers to them is published. The store forgets a chunk when no
// partition needs it; readers that still hold it keep it alive.
type chunk struct {
	id  uint64
	buf []byte
	// live counts the bytes that views still refer to, plus one while the chunk is being filled or
	// lent. The store forgets the chunk at 0.
	live atomic.Int64
	// index is the Raft index of the lent entry, or 0 for the store's own memory.
	index  uint64
	listed *list.Element // in Store.chunks, whose lock guards it; nil once forgotten

	// Used by the apply goroutine only.
	used int
	logs []*Log // partitions with batches in this chunk, each once
}

// tailEntry is one batch in memory. Its end offset is the base offset of the
// next entry, or the end of the view.
type tailEntry struct {
	c     *chunk
	base  int64
	maxTs int64
	off   uint32
	len   uint32
}

func (e *tailEntry) bytes() []byte { return e.c.buf[e.off : e.off+e.len : e.off+e.len] }

// lendShare sets the minimum size of a lent entry to 1/lendShare of a chunk. Smaller entries are
// copied, because each chunk has an overhead.
const lendShare = 64

// Lend declares that the batches of the following appends are inside cmd, a log entry's command
// that is immutable and may be retained. Pass nil to end that. Batches that already have their base
// offset and leader epoch are then not copied. index is the entry's index in Options.Log, or 0 if
// it is not there. Apply goroutine only.
func (s *Store) Lend(index uint64, cmd []byte) {
	if s.lent != nil {
		s.lose(s.lent, 1) // the reference held while it was lent
	}
	s.lent, s.offer = nil, nil
	if len(cmd) >= s.opts.ChunkBytes/lendShare {
		s.offer, s.offerIndex = cmd, index
	}
}

// borrow returns the lent chunk that contains b and b's position in it, and counts b as live. It
// returns nil if b must be copied. Apply goroutine only.
func (s *Store) borrow(b batch.Batch, base int64, epoch int32) (*chunk, uint32) {
	if s.offer == nil || b.BaseOffset() != base || b.LeaderEpoch() != epoch {
		return nil, 0
	}
	off := uintptr(unsafe.Pointer(&b[0])) - uintptr(unsafe.Pointer(&s.offer[0]))
	if off >= uintptr(len(s.offer)) {
		return nil, 0 // a transaction marker built by the state machine
	}
	if s.lent == nil {
		s.lent = s.newChunk(s.offer, 1)
		s.lent.index = s.offerIndex
	}
	s.lent.live.Add(int64(len(b)))
	return s.lent, uint32(off)
}

// alloc returns n bytes of chunk memory, counted as live. Apply goroutine only.
func (s *Store) alloc(n int) (*chunk, uint32) {
	size := s.opts.ChunkBytes
	if n > size/4 {
		c := s.newChunk(make([]byte, n), n)
		c.used = n
		return c, 0
	}
	if s.cur == nil || len(s.cur.buf)-s.cur.used < n {
		s.stopFilling()
		s.cur = s.newChunk(make([]byte, size), 1)
	}
	c, off := s.cur, s.cur.used
	c.live.Add(int64(n))
	c.used += n
	return c, uint32(off)
}

// newChunk charges a chunk to the budget and lists it, with the given live count.
func (s *Store) newChunk(buf []byte, live int) *chunk {
	s.chunkID++
	c := &chunk{id: s.chunkID, buf: buf}
	c.live.Store(int64(live))
	s.opts.Budget.charge(int64(len(buf)))
	s.mu.Lock()
	c.listed = s.chunks.PushBack(c)
	s.mu.Unlock()
	return c
}

// stopFilling stops using the current chunk, so that it is forgotten as soon as its last batch is
// in a file. Apply goroutine only.
func (s *Store) stopFilling() {
	if c := s.cur; c != nil {
		s.cur = nil
		s.lose(c, 1)
	}
}

// lose subtracts n from a chunk's live bytes and forgets the chunk at 0.
func (s *Store) lose(c *chunk, n int64) {
	if c.live.Add(-n) == 0 {
		s.forgetChunk(c)
	}
}

func (s *Store) forgetChunk(c *chunk) {
	s.mu.Lock()
	listed := c.listed
	if listed != nil {
		s.chunks.Remove(listed)
		c.listed = nil
	}
	s.mu.Unlock()
	if listed != nil { // unless Close has already forgotten it
		s.opts.Budget.release(int64(len(c.buf)))
	}
}

// searchTail returns the index of the entry that holds offset, which must not
// be below the first one.
func searchTail(tail []tailEntry, offset int64) int {
	low, high := 0, len(tail)
	for low < high {
		mid := int(uint(low+high) >> 1)
		if tail[mid].base <= offset {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low - 1
}

// entryEnd returns the offset after the last record of tail entry i.
func (v *View) entryEnd(i int) int64 {
	if i+1 < len(v.tail) {
		return v.tail[i+1].base
	}
	return v.end
}

// releasable returns how many tail entries of v end at or below to and are in
// files.
func (v *View) releasable(to int64) int {
	to = min(to, v.fileEnd)
	if len(v.tail) == 0 || v.entryEnd(0) > to {
		return 0
	}
	if to >= v.end {
		return len(v.tail)
	}
	return searchTail(v.tail, to)
}

// keepTail returns a copy of the tail without its first k entries. It is a
// copy because the old array would keep the chunks of those entries alive.
func keepTail(tail []tailEntry, k int) []tailEntry {
	if k == len(tail) {
		return nil
	}
	kept := make([]tailEntry, len(tail)-k, len(tail)-k+8)
	copy(kept, tail[k:])
	return kept
}

// forget releases the chunk memory of entries that were dropped from the view.
func (s *Store) forget(entries []tailEntry) {
	for i := range entries {
		s.lose(entries[i].c, int64(entries[i].len))
	}
}

// tailBytes returns the bytes of the batches of entries.
func tailBytes(tail []tailEntry) (n int64) {
	for i := range tail {
		n += int64(tail[i].len)
	}
	return n
}
