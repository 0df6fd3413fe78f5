package protocol

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

const (
	// minFrameShift and maxFrameShift bound the size classes, powers of two from
	// 512 B to 8 MiB. Larger frames are rare, allocated exactly and not kept.
	minFrameShift = 9
	maxFrameShift = 23
	frameClasses  = maxFrameShift - minFrameShift + 1
)

// BufferPool hands out reusable buffers by size class. The zero value is ready;
// all methods may be called from any goroutine. A buffer wastes less than half of
// its memory.
type BufferPool struct {
	classes [frameClasses]sync.Pool
}

// Frame is a buffer with one owner, which releases it once, from any goroutine.
type Frame struct {
	data     []byte
	pool     *sync.Pool // nil for frames beyond the largest class
	released atomic.Bool
}

// Get returns a frame of n bytes with undefined content.
func (p *BufferPool) Get(n int) *Frame {
	class := frameClass(n)
	if class < 0 {
		return &Frame{data: make([]byte, n)}
	}
	pool := &p.classes[class]
	f, ok := pool.Get().(*Frame)
	if !ok {
		f = &Frame{data: make([]byte, 1<<(class+minFrameShift)), pool: pool}
	}
	f.data = f.data[:n]
	f.released.Store(false)
	return f
}

// frameClass returns the index of the smallest class that holds n, or -1.
func frameClass(n int) int {
	if n <= 1<<minFrameShift {
		return 0
	}
	if n > 1<<maxFrameShift {
		return -1
	}
	return bits.Len(uint(n-1)) - minFrameShift
}

// Bytes returns the content. It must not be used after Release.
func (f *Frame) Bytes() []byte { return f.data }

// Cap returns the bytes of memory that the frame takes, for accounting.
func (f *Frame) Cap() int { return cap(f.data) }

// Release gives the buffer back. A second Release is a bug in the caller and panics.
func (f *Frame) Release() {
	if f.released.Swap(true) {
		panic("protocol: frame released twice")
	}
	if f.pool != nil {
		f.data = f.data[:cap(f.data)]
		poison(f.data)
		f.pool.Put(f)
	}
}
