package conn

import (
	"bufio"
	"io"
	"time"
)

const (
	// tokensBytes is the budget for long frames of unauthenticated clients. It is separate, so that
	// they cannot delay the requests of authenticated ones.
	tokensBytes = 8 << 20
	// tokenDiscardMax is the longest frame that an unauthenticated client gets a response to, as
	// Kafka's sasl.server.max.receive.size.
	tokenDiscardMax = 512 << 10
)

// ExpectToken allows an unauthenticated client frames of up to size bytes, until it is called
// with 0. Of a longer frame, up to 512 KiB, only the beginning is kept and [Request.Cut] is set,
// so that the handler can respond with an error. Only the reader goroutine may call it.
func (c *Conn) ExpectToken(size int64) { c.tokenBytes = size }

// receiveBeginning reads a frame of more than shortBytes and keeps that many.
func (c *Conn) receiveBeginning(r *Request, size int) error {
	if err := c.receive(r, shortBytes); err != nil {
		return err
	}
	rest := int64(size - shortBytes)
	_, err := bufio.NewReader(io.LimitReader(deadlineReader{c}, rest)).Discard(int(rest))
	if err == nil {
		err = c.expectBy(time.Time{})
	}
	if err != nil {
		c.discard(r)
	}
	return err
}

// Failing records why an authentication that has one more round will fail. If the client
// disconnects instead of completing it, the connection ends as after [Conn.Refuse]. Only the
// reader goroutine may call it.
func (c *Conn) Failing(reason error) { c.failing = &RefusalError{reason} }
