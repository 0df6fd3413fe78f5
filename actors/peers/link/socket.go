package link

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"chronik/cluster/raft"
)

// socket is a TCP or TLS connection with a goroutine for each direction.
type socket struct {
	n     *Network
	nc    net.Conn
	br    *bufio.Reader
	lane  raft.Lane
	woken chan struct{}
	ctx   context.Context //nolint:containedctx // the connection's lifetime
	end   context.CancelFunc
	once  sync.Once
}

func newSocket(n *Network, nc net.Conn, lane raft.Lane) *socket {
	c := &socket{
		n: n, nc: nc, lane: lane, br: bufio.NewReaderSize(nc, readBufferBytes), woken: make(chan struct{}, 1),
	}
	c.ctx, c.end = context.WithCancel(n.ctx)
	return c
}

func (c *socket) notify() {
	select {
	case c.woken <- struct{}{}:
	default:
	}
}

func (c *socket) close() {
	c.once.Do(func() {
		c.end()
		c.nc.Close()
	})
}

func (c *socket) start(e end) {
	c.n.track(c)
	c.n.wg.Go(func() {
		defer c.n.untrack(c)
		err := c.read(e)
		e.closed(err)
		c.close()
	})
	c.n.wg.Go(func() {
		err := c.write(e.box())
		e.closed(err)
		c.close()
	})
}

// read hands frames to the end, one at a time.
func (c *socket) read(e end) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: handling a frame panicked: %v", errFrame, p)
			c.n.log.Error().Err(err).Bytes("stack", debug.Stack()).Msg("bug: handling a frame panicked")
		}
	}()
	for {
		if err := c.readFrame(e); err != nil {
			return err
		}
	}
}

// readFrame checks the length before it takes memory, and takes memory only
// within the node's credit. Small frames of the urgent lane need none, so that
// bulk never stops them. The peer pings all the time: silence means it is gone.
func (c *socket) readFrame(e end) error {
	var head [frameHeadBytes]byte
	if err := c.nc.SetReadDeadline(time.Now().Add(2 * c.n.opts.Timing.BulkSilenceMax)); err != nil {
		return err
	}
	if _, err := io.ReadFull(c.br, head[:]); err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(head[:4]))
	if limit := c.n.opts.Limits.frameMax(c.lane); size < 1 || size > limit {
		return fmt.Errorf("%w: frame of %d bytes, must be 1 to %d", errFrame, size, limit)
	}
	if c.lane != raft.LaneUrgent {
		if err := c.n.credits.Acquire(c.ctx, size); err != nil {
			return err
		}
		defer c.n.credits.Release(size)
	}
	body := make([]byte, size-1)
	for rest := body; len(rest) > 0; {
		piece := rest[:min(len(rest), writeBytes)]
		if err := c.nc.SetReadDeadline(time.Now().Add(2 * c.n.opts.Timing.BulkSilenceMax)); err != nil {
			return err
		}
		if _, err := io.ReadFull(c.br, piece); err != nil {
			return fmt.Errorf("read a frame of %d bytes: %w", size, err)
		}
		rest = rest[len(piece):]
	}
	return e.received(kind(head[4]), body)
}

// write sends what the outbox holds, as much as possible at a time.
func (c *socket) write(out *outbox) error {
	var items []item
	var bufs net.Buffers
	for {
		items = out.take(items[:0], writeBytes)
		if len(items) == 0 {
			select {
			case <-c.woken:
				continue
			case <-c.ctx.Done():
				return net.ErrClosed
			}
		}
		bufs = bufs[:0]
		sum := int64(0)
		for i := range items {
			bufs = append(bufs, items[i].bufs...)
			sum += items[i].weight()
		}
		clear(items)
		if err := c.send(bufs); err != nil {
			return fmt.Errorf("write: %w", err)
		}
		clear(bufs)
		out.release(sum)
	}
}

// send writes buffers. It gives up when nothing moves for Timing.Write, not
// when a slow peer takes long for much.
func (c *socket) send(bufs net.Buffers) error {
	if _, ok := c.nc.(*tls.Conn); ok {
		return c.sendPieces(bufs)
	}
	for len(bufs) > 0 {
		if err := c.nc.SetWriteDeadline(time.Now().Add(c.n.opts.Timing.Write)); err != nil {
			return err
		}
		n, err := bufs.WriteTo(c.nc) // takes off what is written
		if err != nil && (n == 0 || !errors.Is(err, os.ErrDeadlineExceeded)) {
			return err
		}
	}
	return nil
}

// sendPieces writes through TLS, where a record holds 16 KiB and gathering is
// of no use beyond that: small buffers are joined, large ones cut.
func (c *socket) sendPieces(bufs net.Buffers) error {
	joined := make([]byte, 0, tlsPieceBytes)
	flush := func() error {
		if len(joined) == 0 {
			return nil
		}
		if err := c.nc.SetWriteDeadline(time.Now().Add(c.n.opts.Timing.Write)); err != nil {
			return err
		}
		_, err := c.nc.Write(joined)
		joined = joined[:0]
		return err
	}
	for _, b := range bufs {
		for len(b) > 0 {
			k := min(len(b), tlsPieceBytes-len(joined))
			joined = append(joined, b[:k]...)
			b = b[k:]
			if len(joined) == tlsPieceBytes {
				if err := flush(); err != nil {
					return err
				}
			}
		}
	}
	return flush()
}
