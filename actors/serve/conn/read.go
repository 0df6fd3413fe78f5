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
	// beginBytes is how much of a long request must be there before it claims memory.
	beginBytes = 4 << 10
	// pieceBytes is how much of a frame [Options.PieceTimeout] is for.
	pieceBytes = 1 << 20
	// A client that sends less than goesOnBytes of a long request in a while has stopped.
	// The while grows from the first to the last of these, so that many of them cost little.
	goesOnBytes           = 4 << 10
	stopsFirst, stopsLast = 100 * time.Millisecond, 400 * time.Millisecond
)

// errStopped tells that a client has stopped in the middle of a request while others wait
// for the memory that it takes.
var errStopped = errors.New("the client stopped in the middle of a request while others waited for memory")

// readRequest reads one request and hands it to the handler.
func (c *Conn) readRequest() error {
	if err := c.pause(); err != nil {
		return err
	}
	size, err := c.readSize()
	if err != nil {
		return cmp.Or(c.failing, err)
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
			r.abandon() // a panic is on its way to readLoop
		}
	}()
	if err = c.awaitRoom(r); err == nil {
		err = c.srv.handler.Serve(r)
	}
	served = true
	if err != nil {
		r.RespondNothing()
		return err
	}
	return c.refused
}

// awaitRoom waits until there is memory for the answer. What brings records has a short one.
func (c *Conn) awaitRoom(r *Request) error {
	if weigh := c.srv.opts.Weigh; weigh != nil {
		if _, records := weigh(r.Header.Key, 0); records {
			return nil
		}
	}
	for unread := &c.srv.budget.unread; ; {
		// A client that gives up closes its side behind its request, which nobody has seen as long
		// as that waited. Many of them would keep others waiting, and the client may have gone on
		// over another connection: a late commit would set its group back.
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
			return 0, fmt.Errorf("connection ended inside a frame's length: %w", err)
		}
		return 0, err
	}
	size := int64(int32(binary.BigEndian.Uint32(c.prefix[:])))
	if least, most := c.frameBounds(); size < least || size > most {
		if c.sealed == nil && beginsTLS(c.prefix) {
			return 0, &ProtocolError{errors.New("the client encrypts, and the listener does not")}
		}
		return 0, &ProtocolError{fmt.Errorf("frame of %d bytes, allowed are %d to %d",
			size, least, min(most, c.srv.opts.FrameBytesMax))}
	}
	return size, nil
}

// readFrame reads a request, with a claim for its memory, and queues it. If it fails,
// nothing stays claimed.
func (c *Conn) readFrame(r *Request, size int64) (err error) {
	r.Conn = c
	r.done, r.silent, r.answer, r.release, r.Seconds, r.holder = false, false, 0, nil, nil, nil
	r.outcome.Store(unsettled)
	r.limit.Store(0)
	r.Cut = size > c.srv.opts.FrameBytesMax
	receive := c.receive
	if r.Cut {
		receive = c.receiveCut
	}
	if c.tokenBytes > 0 && c.shut() {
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
	if err := c.disturb(); err != nil {
		c.giveUp(r)
		return err
	}
	if err := c.parse(r); err != nil {
		c.giveUp(r)
		return &ProtocolError{fmt.Errorf("request header: %w", err)}
	}
	added := c.outbox.add(r)
	c.reading.Store(0)
	if !added {
		c.giveBack(r)
		return net.ErrClosed
	}
	return nil
}

// receive reads a frame. While it arrives it takes no memory from others that it does not
// fill: a short one waits in the read buffer. A long one claims memory for all of it, so that
// no two can wait for each other, and gives it up if it does not go on.
func (c *Conn) receive(r *Request, size int) error {
	if size <= shortBytes {
		if err := c.await(size); err != nil {
			return err
		}
		want := claim{c.srv.budget.short, int64(size)}
		if c.short.Load()+want.bytes > shortBytes {
			want = c.want(size) // much of this connection is under way already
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
	var part []byte // what came before the client stopped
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
		if err == errStopped && c.srv.budget.parts.TryAcquire(int64(have)) { //nolint:errorlint // fill returns it as it is
			part, err = bytes.Clone(frame[:have]), nil
		}
		c.giveUp(r)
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

// receiveCut reads a frame that is too long for the node, and keeps what it needs to say so.
func (c *Conn) receiveCut(r *Request, size int) error {
	frame, err := protocol.CutRequest(bufio.NewReader(io.LimitReader(patient{c}, int64(size))), shortBytes)
	if err != nil {
		return &ProtocolError{fmt.Errorf("allowed are %d bytes: %w", c.srv.opts.FrameBytesMax, err)}
	}
	if err := c.claim(r, claim{c.srv.budget.others, int64(len(frame))}); err != nil {
		return err
	}
	r.frame = c.srv.frames.Get(len(frame))
	copy(r.frame.Bytes(), frame)
	return c.expectBy(time.Time{})
}

// patient reads from a connection whose client sends something in time.
type patient struct{ c *Conn }

// Read implements io.Reader.
func (p patient) Read(b []byte) (int, error) {
	if err := p.c.expectBy(time.Now().Add(p.c.srv.opts.PieceTimeout)); err != nil {
		return 0, err
	}
	return p.c.br.Read(b)
}

// giveUp ends a request that is not queued.
func (c *Conn) giveUp(r *Request) {
	c.reading.Store(0)
	c.giveBack(r)
}

func (c *Conn) dropPart(part []byte) {
	if len(part) > 0 {
		c.reading.Store(0)
		c.srv.budget.parts.Release(int64(len(part)))
	}
}

// want returns what a request has to claim that is not short, by its first bytes, which are
// in the read buffer.
func (c *Conn) want(size int) claim {
	b := c.srv.budget
	if c.tokenBytes > 0 && c.shut() {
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

// await returns when n bytes are in the read buffer, which has room for them.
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

// fill reads the rest of a frame in pieces, each of which must be there in time. It gives
// up with errStopped if the client stops while others wait for credits, and may be called
// again for what is missing.
func (c *Conn) fill(frame []byte, credits *runtime.Credits) (n int, err error) {
	if len(frame) <= c.br.Buffered() {
		return io.ReadFull(c.br, frame)
	}
	for n < len(frame) {
		piece := frame[n:min(len(frame), n+pieceBytes)]
		now := time.Now()
		last := now.Add(c.srv.opts.PieceTimeout)
		for wait := stopsFirst; len(piece) > 0; wait = min(2*wait, stopsLast) {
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
			if some < goesOnBytes && credits.Waiting() {
				return n, errStopped
			}
			now = time.Now()
		}
	}
	return n, c.expectBy(time.Time{})
}

// expectBy sets the reader's deadline, zero for none. Fail sets one as well, after it has
// ended the context: whoever comes second sees what the other did.
func (c *Conn) expectBy(deadline time.Time) error {
	if err := c.nc.SetReadDeadline(deadline); err != nil {
		return err
	}
	return c.ctx.Err()
}

// Pause keeps the connection from being read for a while, once the request that is being
// handled is answered. Only the reader goroutine may call it.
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
