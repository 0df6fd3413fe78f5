package bench

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/batch"
)

// node is a broker with one topic.
type node struct {
	addr  string
	topic [16]byte
}

const topicName = "bench"

func startNode(tb testing.TB, partitions int32) *node {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), tier.Timeout)
	defer cancel()
	b := brokertest.Start(tb, brokertest.Quiet)
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs().Kafka))
	require.NoError(tb, err)
	defer c.Close()
	created, err := kadm.NewClient(c).CreateTopic(ctx, partitions, 1, nil, topicName)
	require.NoError(tb, err)
	require.NoError(tb, created.Err)
	return &node{addr: b.Addrs().Kafka, topic: created.ID}
}

// rawConn sends prepared frames and reads answers into one buffer.
type rawConn struct {
	nc  net.Conn
	br  *bufio.Reader
	buf []byte
}

func (n *node) dial(tb testing.TB) *rawConn {
	tb.Helper()
	nc, err := net.Dial("tcp", n.addr)
	require.NoError(tb, err)
	tb.Cleanup(func() { nc.Close() })
	return &rawConn{nc: nc, br: bufio.NewReaderSize(nc, 64<<10), buf: make([]byte, 32<<20)}
}

func (c *rawConn) send(frame []byte) error {
	_, err := c.nc.Write(frame)
	return err
}

// receive returns the next response after its correlation id and the header's
// tags. It is valid until the next call.
func (c *rawConn) receive() ([]byte, error) {
	if _, err := io.ReadFull(c.br, c.buf[:4]); err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(c.buf))
	if size < 5 || size > len(c.buf) {
		return nil, fmt.Errorf("response of %d bytes", size)
	}
	_, err := io.ReadFull(c.br, c.buf[:size])
	return c.buf[5:size], err
}

func (c *rawConn) roundTrip(frame []byte) ([]byte, error) {
	if err := c.send(frame); err != nil {
		return nil, err
	}
	return c.receive()
}

func frameOf(req kmsg.Request, version int16) []byte {
	req.SetVersion(version)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, req, 7)
}

// recordBatch is a batch of records of 1 KiB in all, or of size bytes.
func recordBatch(tb testing.TB, records, size int) []byte {
	tb.Helper()
	b := batch.NewBuilder(batch.Options{})
	value := make([]byte, size)
	for i := range records {
		binary.BigEndian.PutUint32(value, uint32(i))
		require.NoError(tb, b.Append(time.Now().UnixMilli(), nil, value))
	}
	out, err := b.Build()
	require.NoError(tb, err)
	return out
}

// produceFrame sends the batch to the first partitions.
func (n *node) produceFrame(partitions int, records []byte) []byte {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 30_000
	t := kmsg.NewProduceRequestTopic()
	t.TopicID = n.topic
	for i := range partitions {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = int32(i), records
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return frameOf(req, 13)
}

// fetchFrame reads partition 0 from an offset without a session.
func (n *node) fetchFrame(offset int64, maxBytes int32) []byte {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 0, 1, maxBytes
	req.SessionEpoch = -1
	t := kmsg.NewFetchRequestTopic()
	t.TopicID = n.topic
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, maxBytes
	p.CurrentLeaderEpoch, p.LastFetchedEpoch = -1, -1
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return frameOf(req, 13)
}

// checkProduced decodes an answer: each partition without an error.
func checkProduced(tb testing.TB, body []byte, partitions int) {
	tb.Helper()
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = 13
	require.NoError(tb, resp.ReadFrom(body))
	require.Len(tb, resp.Topics, 1)
	require.Len(tb, resp.Topics[0].Partitions, partitions)
	for _, p := range resp.Topics[0].Partitions {
		require.Zero(tb, p.ErrorCode, p.ErrorMessage)
	}
}

// fetched decodes an answer and returns its record bytes.
func fetched(tb testing.TB, body []byte) []byte {
	tb.Helper()
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = 13
	require.NoError(tb, resp.ReadFrom(body))
	require.Zero(tb, resp.ErrorCode)
	require.Len(tb, resp.Topics, 1)
	require.Zero(tb, resp.Topics[0].Partitions[0].ErrorCode)
	return resp.Topics[0].Partitions[0].RecordBatches
}
