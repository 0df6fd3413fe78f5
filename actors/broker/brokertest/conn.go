package brokertest

import (
	"encoding/binary"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/internal/tier"
)

// Conn is a Kafka connection without retries, routing or version negotiation. It can send what a
// client library would not.
type Conn struct {
	TCP           *net.TCPConn
	CorrelationID int32 // of the last request

	t testing.TB
}

// Dial connects to a node's first Kafka listener. The connection has a deadline of tier.Timeout and
// is closed when the test ends.
func Dial(t testing.TB, b *broker.Broker) *Conn {
	t.Helper()
	nc, err := net.Dial("tcp", b.Addrs().Kafka)
	require.NoError(t, err)
	t.Cleanup(func() { nc.Close() })
	require.NoError(t, nc.SetDeadline(time.Now().Add(tier.Timeout)))
	return &Conn{t: t, TCP: nc.(*net.TCPConn)}
}

// StartAndDial starts a node and connects to it. When the test ends, the node must [Stop] cleanly
// with the connection still open.
func StartAndDial(t testing.TB, opts ...Option) (*broker.Broker, *Conn) {
	t.Helper()
	b := Start(t, opts...)
	c := Dial(t, b)
	t.Cleanup(func() { Stop(t, b) })
	return b, c
}

// Write sends bytes. It ignores errors, because the node may close the connection at any point.
func (c *Conn) Write(b []byte) { _, _ = c.TCP.Write(b) }

// Send sends a request and does not wait for the response.
func (c *Conn) Send(req kmsg.Request) {
	c.t.Helper()
	c.CorrelationID++
	_, err := c.TCP.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("raw")).AppendRequest(nil, req, c.CorrelationID))
	require.NoError(c.t, err)
}

// ReadFrame reads the response to the last request and returns what follows the correlation id.
func (c *Conn) ReadFrame() []byte {
	c.t.Helper()
	body, err := c.TryReadFrame()
	require.NoError(c.t, err)
	return body
}

// TryReadFrame is like [Conn.ReadFrame], but returns an error if the node closes the connection
// instead of responding.
func (c *Conn) TryReadFrame() ([]byte, error) {
	c.t.Helper()
	var size [4]byte
	if _, err := io.ReadFull(c.TCP, size[:]); err != nil {
		return nil, err
	}
	buf := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(c.TCP, buf)
	require.NoError(c.t, err)
	require.Equal(c.t, c.CorrelationID, int32(binary.BigEndian.Uint32(buf)))
	return buf[4:], nil
}

// Request sends a request and returns its response.
func Request[R kmsg.Response](c *Conn, req kmsg.Request) R {
	c.t.Helper()
	c.Send(req)
	body := c.ReadFrame()
	resp := req.ResponseKind()
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		require.Zero(c.t, body[0], "header tags")
		body = body[1:]
	}
	require.NoError(c.t, resp.ReadFrom(body))
	return resp.(R)
}

// RequireClosed requires that the node closes the connection without sending anything.
func (c *Conn) RequireClosed() {
	c.t.Helper()
	n, err := c.TCP.Read(make([]byte, 1))
	require.Zero(c.t, n, "the node responded")
	require.Error(c.t, err)
	require.NotErrorIs(c.t, err, os.ErrDeadlineExceeded, "the connection is still open")
}

// Drain closes the sending side and reads until the node closes the connection.
func (c *Conn) Drain() {
	c.t.Helper()
	_ = c.TCP.CloseWrite() // the node may have closed the connection already
	_, err := io.Copy(io.Discard, c.TCP)
	require.NotErrorIs(c.t, err, os.ErrDeadlineExceeded, "the connection is still open")
}

// Canary is a well-behaved client that shows that a node still serves while a test disturbs it.
type Canary struct {
	Acked int64 // number of acknowledged records

	t    testing.TB
	conn *Conn
}

// CanaryTopic is the topic that a [Canary] writes.
const CanaryTopic = "witness"

// NewCanary connects to a node and creates [CanaryTopic].
func NewCanary(t testing.TB, b *broker.Broker) *Canary {
	t.Helper()
	c := &Canary{t: t, conn: Dial(t, b)}
	c.conn.CreateTopic(CanaryTopic, nil)
	return c
}

// Check requires that the canary's connection still works: a record is written at the next offset
// and read back.
func (c *Canary) Check() {
	c.t.Helper()
	require.NoError(c.t, c.conn.TCP.SetDeadline(time.Now().Add(tier.Timeout)))
	p := c.conn.Produce(CanaryTopic, 0, Batch("x"))
	require.Zero(c.t, p.ErrorCode, p.ErrorMessage)
	require.Equal(c.t, c.Acked, p.BaseOffset)
	got := c.conn.Fetch(CanaryTopic, 0, c.Acked, 0)
	require.Zero(c.t, got.ErrorCode)
	require.NotEmpty(c.t, got.RecordBatches)
	c.Acked++
}
