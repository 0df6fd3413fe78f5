package batch

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

// scratch is a pooled buffer for decompressed records.
type scratch struct {
	buf   []byte
	large bool // it came from unpack, which has locked large.turn
}

// maxPooledScratch keeps one huge batch from pinning its buffer in the pool.
const maxPooledScratch = 4 << 20

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

func getScratch() *scratch { return scratchPool.Get().(*scratch) }

func putScratch(s *scratch) {
	switch {
	case s.large:
		if large.waiting.Load() > 0 {
			large.buf = s.buf
		}
		large.turn.Unlock()
	case cap(s.buf) <= maxPooledScratch:
		scratchPool.Put(s)
	}
}

// large is the one buffer that large batches share, one at a time. A batch of a few kilobytes may
// decompress to a hundred megabytes, and every client can send one concurrently.
var large struct {
	turn    sync.Mutex
	waiting atomic.Int32
	buf     []byte // kept from the previous user if another was waiting
}

// largeScratchBytes is what a large batch gets at first.
const largeScratchBytes = 4 * maxPooledScratch

// unpack returns at most maxBytes of b's decompressed records. The caller must return the buffer,
// even after an error, and must not unpack another batch until then.
func unpack(b Batch, maxBytes int) (*scratch, error) {
	s, long, err := unpackShort(b, maxBytes)
	if !long {
		return s, err
	}
	putScratch(s)
	return unpackLong(b, maxBytes)
}

// unpackShort is unpack with a pooled buffer. long reports that the records do not fit it, but may
// fit maxBytes.
func unpackShort(b Batch, maxBytes int) (s *scratch, long bool, err error) {
	s = getScratch()
	s.buf, err = decompress(s.buf[:0], b.RecordBytes(), b.Codec(), min(maxBytes, maxPooledScratch))
	return s, maxBytes > maxPooledScratch && errors.Is(err, kerr.MessageTooLarge), err
}

// unpackLong is unpack with the shared buffer.
func unpackLong(b Batch, maxBytes int) (s *scratch, err error) {
	large.waiting.Add(1)
	large.turn.Lock()
	large.waiting.Add(-1)
	s = &scratch{buf: reserve(large.buf[:0], min(largeScratchBytes, maxBytes)), large: true}
	large.buf = nil
	returned := false
	defer func() {
		if !returned {
			putScratch(s) // a codec panicked; that must close only its client's connection
		}
	}()
	s.buf, err = decompress(s.buf, b.RecordBytes(), b.Codec(), maxBytes)
	returned = true
	return s, err
}
