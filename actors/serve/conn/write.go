package conn

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"chronik/protocol"
)

// writeLoop writes responses until the outbox is closed and drained. It continues to drain after a
// write error, because requests still hold memory.
func (c *Conn) writeLoop() {
	var (
		ready      []*Request
		bufs, turn net.Buffers
		broken     bool
	)
	for {
		var ok bool
		ready, ok = c.outbox.take(ready[:0])
		if !ok {
			return
		}
		bufs = bufs[:0]
		for _, r := range ready {
			if !r.silent {
				bufs = append(bufs, r.bufs...)
			}
		}
		if len(bufs) > 0 && !broken {
			if c.failed.Load() != nil {
				c.limitWrite()
			}
			n, err := writeSharing(c.out, bufs, &turn, &c.written)
			c.srv.metrics.bytesOut.Add(float64(n))
			if err != nil {
				broken = true
				c.lost(fmt.Errorf("write response: %w", err))
			}
		}
		clear(bufs)
		for _, r := range ready {
			c.finish(r)
		}
		c.outbox.recycle(ready)
	}
}

// finish releases all that a written request holds.
func (c *Conn) finish(r *Request) {
	if r.outcome.Load() == abandoned {
		c.release(&r.claim) // the handler may still read the frame
		return
	}
	if r.Seconds != nil {
		r.Seconds.Observe(time.Since(r.began).Seconds())
	}
	if r.release != nil {
		r.release()
		r.release = nil
	}
	clear(r.bufs)
	r.bufs = r.bufs[:0]
	if cap(r.encoded) > keptResponseBytes {
		r.encoded = nil
	}
	c.releaseFrame(r)
}

// releaseFrame releases a request's frame, which must be unused, and its claim.
func (c *Conn) releaseFrame(r *Request) {
	r.Header, r.Body = protocol.RequestHeader{}, nil
	if r.frame != nil {
		r.frame.Release()
		r.frame = nil
	}
	c.release(&r.claim)
}

func (c *Conn) release(held *claim) {
	if held.from == c.srv.budget.short {
		c.short.Add(-held.bytes)
	}
	held.release()
}

// turnBytes is how much is written between yields: about half a millisecond of CPU time.
const turnBytes = 512 << 10

// writeSharing writes bufs and yields the CPU between large chunks. On a busy machine, a thread
// that wakes up waits until the running one blocks or its time slice ends: up to 4 ms on Linux.
// Without the yields, a produced record would wait that long at each hop while a consumer reads in
// bulk. turn is reusable scratch memory, and turns counts the chunks written.
func writeSharing(w io.Writer, bufs net.Buffers, turn *net.Buffers, turns *atomic.Int64) (written int64, err error) {
	for {
		size, n := 0, 0
		for n < len(bufs) && size < turnBytes {
			size += len(bufs[n])
			n++
		}
		*turn = bufs[:n:n] // WriteTo consumes the slice it is given
		some, err := turn.WriteTo(w)
		if s, ok := w.(*sealed); ok {
			err = errors.Join(err, s.Flush())
		}
		written += some
		turns.Add(1)
		if bufs = bufs[n:]; err != nil || len(bufs) == 0 {
			return written, err
		}
		yieldProcessor()
	}
}
