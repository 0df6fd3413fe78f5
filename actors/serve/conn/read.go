package conn

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"chronik/actors/runtime"
	"chronik/protocol"
)

const (
	// beginBytes is how much of a long request must arrive before it claims memory.
	beginBytes = 4 << 10
	// pieceBytes is how much of a frame [Options.PieceTimeout] is for.
	pieceBytes = 1 << 20
	// A client has stalled if it sends less than progressBytes of a long request in one interval. The
	// interval grows from stallFirst to stallLast, so that many stalled clients cost little.
	progressBytes         = 4 << 10
	stallFirst, stallLast = 100 * time.Millisecond, 400 * time.Millisecond
)

// errStalled means that a client stalled in the middle of a request while others wait for its
// memory.
var errStalled = errors.New("the client stalled in the middle of a request while other requests waited for memory")

// readRequest reads one request and hands it to the handler.
func (c *Conn) readRequest() error {
	if err := c.pause(); err != nil {
		return err
	}
	size, err := c.readSize()
	if err != nil {
		return cmp.Or(c.failing, err)
	}
	if c.muted {
		if err := c.awaitUnmute(); err != nil {
			return err
		}
	}
	r := c.outbox.get()
	if r == nil || c.failed.Load() != nil {
		return net.ErrClosed
	}
	if err := c.readFrame(r, size); err != nil {
		return err
	}
	served := false
	defer func() {
		if !served {
			r.abandon() // a panic is unwinding to readLoop
		}
	}()
	if err = c.awaitResponseMemory(r); err == nil {
		err = c.srv.handler.Serve(r)
	}
	served = true
	if err != nil {
		r.RespondNothing()
		return err
	}
	return c.refused
}

// awaitResponseMemory waits until there is memory for the response. Requests with records skip the wait,
// because their responses are small.
func (c *Conn) awaitResponseMemory(r *Request) error {
	if weigh := c.srv.opts.Weigh; weigh != nil {
		if _, records := weigh(r.Header.Key, 0); records {
			return nil
		}
	}
	for unread := &c.srv.budget.unread; ; {
		// A client that timed out has closed the connection, unnoticed while its request waited.
		// Such requests would delay others, and the client may have continued on another
		// connection: a late offset commit would rewind its group.
		if c.waited && hungUp(c.socket) {
			return errGone
		}
		if c.waited = unread.full(); !c.waited {
			return nil
		}
		if err := unread.await(c.ctx); err != nil {
			return err
		}
	}
}

func (c *Conn) readSize() (int64, error) {
	if _, err := io.ReadFull(c.br, c.prefix[:]); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, fmt.Errorf("connection closed in the middle of a frame's size: %w", err)
		}
		return 0, err
	}
	size := int64(int32(binary.BigEndian.Uint32(c.prefix[:])))
	if least, most := c.frameBounds(); size < least || size > most {
		if c.sealed == nil && beginsTLS(c.prefix) {
			return 0, &ProtocolError{errors.New("the client uses TLS, but the listener is plaintext; check the client's security.protocol")}
		}
		return 0, &ProtocolError{fmt.Errorf("request size %d is outside the allowed range of %d to %d bytes",
			size, least, min(most, c.srv.opts.FrameBytesMax))}
	}
	return size, nil
}

// readFrame reads a request, with a claim for its memory, and queues it. If it fails,
// nothing stays claimed.
func (c *Conn) readFrame(r *Request, size int64) (err error) {
	r.Conn = c
	r.done, r.silent, r.answer, r.release, r.Seconds, r.onTimeout = false, false, 0, nil, nil, nil
	r.outcome.Store(unsettled)
	r.limit.Store(0)
	r.Cut = size > c.srv.opts.FrameBytesMax
	receive := c.receive
	if r.Cut {
		receive = c.receiveCut
	}
	if c.tokenBytes > 0 && c.unauthenticated() {
		r.Cut, receive = size > max(c.tokenBytes, shortBytes), c.receive
		if r.Cut {
			receive = c.receiveBeginning
		}
	}
	if err := receive(r, int(size)); err != nil {
		return fmt.Errorf("read frame of %d bytes: %w", size, err)
	}
	r.began = time.Now()
	c.srv.metrics.bytesIn.Add(float64(size) + 4)
	if err := c.injectFaults(); err != nil {
		c.discard(r)
		return err
	}
	if err := c.parse(r); err != nil {
		c.discard(r)
		return &ProtocolError{fmt.Errorf("request header: %w", err)}
	}
	added := c.outbox.add(r)
	c.reading.Store(0)
	if !added {
		c.releaseFrame(r)
		return net.ErrClosed
	}
	return nil
}

// receive reads a frame without holding memory that a stalled client does not fill. A short frame
// waits in the read buffer. A long one claims its full size, so that two cannot deadlock, and
// releases the claim if the client stalls.
func (c *Conn) receive(r *Request, size int) error {
	if size <= shortBytes {
		if err := c.await(size); err != nil {
			return err
		}
		want := claim{c.srv.budget.short, int64(size)}
		if c.short.Load()+want.bytes > shortBytes {
			want = c.want(size) // the connection has used up its share of the short pool
		}
		if err := c.claim(r, want); err != nil {
			return err
		}
		r.frame = c.srv.frames.Get(size)
		_, err := io.ReadFull(c.br, r.frame.Bytes())
		return err
	}
	if err := c.await(beginBytes); err != nil {
		return err
	}
	want := c.want(size)
	var part []byte // what arrived before the client stalled
	for {
		if err := c.claim(r, want); err != nil {
			c.dropPart(part)
			return err
		}
		r.frame = c.srv.frames.Get(size)
		frame := r.frame.Bytes()
		have := copy(frame, part)
		c.dropPart(part)
		c.reading.Store(want.bytes)
		n, err := c.fill(frame[have:], want.from)
		if err == nil {
			return nil
		}
		have += n
		if err == errStalled && c.srv.budget.parts.TryAcquire(int64(have)) { //nolint:errorlint // fill returns it as it is
			part, err = bytes.Clone(frame[:have]), nil
		}
		c.discard(r)
		if err != nil {
			return err
		}
		c.reading.Store(int64(have))
		if err := c.await(min(size-have, shortBytes)); err != nil {
			c.dropPart(part)
			return err
		}
	}
}

// receiveCut reads an oversized frame and keeps only what the error response needs.
func (c *Conn) receiveCut(r *Request, size int) error {
	frame, err := protocol.CutRequest(bufio.NewReader(io.LimitReader(deadlineReader{c}, int64(size))), shortBytes)
	if err != nil {
		return &ProtocolError{fmt.Errorf("request exceeds the limit of %d bytes: %w", c.srv.opts.FrameBytesMax, err)}
	}
	if err := c.claim(r, claim{c.srv.budget.others, int64(len(frame))}); err != nil {
		return err
	}
	r.frame = c.srv.frames.Get(len(frame))
	copy(r.frame.Bytes(), frame)
	return c.expectBy(time.Time{})
}

// deadlineReader is a reader that applies Options.PieceTimeout to each read.
type deadlineReader struct{ c *Conn }

// Read implements io.Reader.
func (p deadlineReader) Read(b []byte) (int, error) {
	if err := p.c.expectBy(time.Now().Add(p.c.srv.opts.PieceTimeout)); err != nil {
		return 0, err
	}
	return p.c.br.Read(b)
}

// discard releases a request that is not queued.
func (c *Conn) discard(r *Request) {
	c.reading.Store(0)
	c.releaseFrame(r)
}

func (c *Conn) dropPart(part []byte) {
	if len(part) > 0 {
		c.reading.Store(0)
		c.srv.budget.parts.Release(int64(len(part)))
	}
}

// want returns the claim for a long request, based on its first bytes in the read buffer.
func (c *Conn) want(size int) claim {
	b := c.srv.budget
	if c.tokenBytes > 0 && c.unauthenticated() {
		return claim{b.tokens, int64(size)}
	}
	want := claim{b.others, int64(size)}
	if weigh := c.srv.opts.Weigh; weigh != nil {
		if key, err := c.br.Peek(2); err == nil {
			var records bool
			if want.bytes, records = weigh(protocol.APIKey(binary.BigEndian.Uint16(key)), want.bytes); records {
				want.from = b.records
			}
		}
	}
	if want.bytes > b.huge.Capacity()/hugeShare {
		want = claim{b.huge, min(want.bytes, b.huge.Capacity())}
	}
	return want
}

// claim takes memory for a request from the budget.
func (c *Conn) claim(r *Request, want claim) error {
	if !want.from.TryAcquire(want.bytes) {
		c.waited = true
		c.away.Store(true)
		err := want.from.Acquire(c.ctx, want.bytes)
		c.away.Store(false)
		if err != nil {
			return err
		}
	}
	if want.from == c.srv.budget.short {
		c.short.Add(want.bytes)
	}
	r.claim = want
	c.reading.Store(want.bytes)
	return nil
}

// await returns when n bytes are in the read buffer. n must fit the buffer.
func (c *Conn) await(n int) error {
	if c.br.Buffered() >= n {
		return nil
	}
	if err := c.expectBy(time.Now().Add(c.srv.opts.PieceTimeout)); err != nil {
		return err
	}
	if _, err := c.br.Peek(n); err != nil {
		return err
	}
	return c.expectBy(time.Time{})
}

// fill reads the rest of a frame in pieces, each with a deadline. It returns errStalled if the
// client stalls while others wait for credits, and may then be called again for the remainder.
func (c *Conn) fill(frame []byte, credits *runtime.Credits) (n int, err error) {
	if len(frame) <= c.br.Buffered() {
		return io.ReadFull(c.br, frame)
	}
	for n < len(frame) {
		piece := frame[n:min(len(frame), n+pieceBytes)]
		now := time.Now()
		last := now.Add(c.srv.opts.PieceTimeout)
		for wait := stallFirst; len(piece) > 0; wait = min(2*wait, stallLast) {
			by := now.Add(wait)
			tooLate := !by.Before(last)
			if tooLate {
				by = last
			}
			if err := c.expectBy(by); err != nil {
				return n, err
			}
			some, err := io.ReadFull(c.br, piece)
			n, piece = n+some, piece[some:]
			if err == nil {
				break
			}
			if !errors.Is(err, os.ErrDeadlineExceeded) || tooLate || c.ctx.Err() != nil {
				return n, err
			}
			if some < progressBytes && credits.Waiting() {
				return n, errStalled
			}
			now = time.Now()
		}
	}
	return n, c.expectBy(time.Time{})
}

// expectBy sets the read deadline; zero means none. Fail cancels the context before it sets its own
// deadline, so checking the context afterwards cannot miss a Fail.
func (c *Conn) expectBy(deadline time.Time) error {
	if err := c.nc.SetReadDeadline(deadline); err != nil {
		return err
	}
	return c.ctx.Err()
}

// Pause stops reading the connection for d after the current request. Only the reader goroutine may
// call it.
func (c *Conn) Pause(d time.Duration) { c.paused = d }

func (c *Conn) pause() error {
	if c.paused == 0 {
		return nil
	}
	pause := c.paused
	c.paused, c.waited = 0, true
	c.away.Store(true)
	defer c.away.Store(false)
	return runtime.Sleep(c.ctx, pause)
}
