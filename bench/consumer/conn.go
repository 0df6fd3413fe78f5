package consumer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/batch"
)

const (
	// fetchVersion is the version of all requests. Every broker since Kafka 2.3 has
	// it.
	fetchVersion = 11
	dialTimeout  = 10 * time.Second
	// patience is how much longer than MaxWait the broker may be silent.
	patience = 20 * time.Second
	// overheadMax is how far a response may exceed MaxBytes.
	overheadMax = 64 << 20
)

// conn reads the partitions that one broker leads. One goroutine uses it.
type conn struct {
	cfg   *Config
	addr  string
	nc    net.Conn
	parts []position // ascending

	// The fetch session (KIP-227), in which requests carry only changes.
	session, epoch int32
	answer         []byte
}

// position is how far a partition was read.
type position struct {
	partition int32
	offset    int64
	changed   bool // since the last request
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addr)
}

// run fetches until ctx is done or an error occurs. The error is errMoved if leadership may have
// changed.
func (c *conn) run(ctx context.Context) error {
	nc, err := c.cfg.Dial(ctx, c.addr)
	if err != nil {
		return fmt.Errorf("%w: %w", errMoved, err)
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	c.nc = nc
	br := bufio.NewReaderSize(nc, 64<<10)
	var got Answer
	for correlation := int32(1); ; correlation++ {
		sent := time.Now()
		lost := c.request(correlation)
		// The broker prepares the next response while this one is processed.
		if err := c.hand(got); err != nil {
			return err
		}
		if lost == nil {
			lost = c.receive(br)
		}
		if lost != nil {
			return fmt.Errorf("%w: %w", errMoved, lost)
		}
		got.Sent, got.Arrived = sent, time.Now()
		if got.Batches, err = c.decode(correlation, got.Batches[:0]); err != nil {
			return errors.Join(c.hand(got), err)
		}
	}
}

func (c *conn) hand(a Answer) error {
	if len(a.Batches) == 0 {
		return nil
	}
	return c.cfg.Fetched(a)
}

// request sends the next fetch.
func (c *conn) request(correlation int32) error {
	req := kmsg.NewFetchRequest()
	req.Version, req.SessionID, req.SessionEpoch = fetchVersion, c.session, c.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(c.cfg.MaxWait.Milliseconds()), 1, c.cfg.MaxBytes
	t := kmsg.NewFetchRequestTopic()
	t.Topic = c.cfg.Topic
	for i := range c.parts {
		if p := &c.parts[i]; p.changed || c.session == 0 {
			rp := kmsg.NewFetchRequestTopicPartition()
			rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes = p.partition, p.offset, c.cfg.MaxBytes
			t.Partitions = append(t.Partitions, rp)
			p.changed = false
		}
	}
	if len(t.Partitions) > 0 {
		req.Topics = append(req.Topics, t)
	}
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.cfg.ClientID)).AppendRequest(nil, &req, correlation)
	c.nc.SetDeadline(time.Now().Add(c.cfg.MaxWait + patience)) //nolint:errcheck // reading and writing fail then, too
	_, err := c.nc.Write(frame)
	return err
}

// receive reads a response, which invalidates the batches of the previous one.
func (c *conn) receive(br *bufio.Reader) error {
	var size [4]byte
	if _, err := io.ReadFull(br, size[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n < 4 || int64(n) > int64(c.cfg.MaxBytes)+overheadMax {
		return fmt.Errorf("invalid response size: %d bytes", n)
	}
	c.answer = slices.Grow(c.answer[:0], int(n))[:n]
	_, err := io.ReadFull(br, c.answer)
	return err
}

// decode appends the response's batches and advances the fetch offsets.
func (c *conn) decode(correlation int32, batches []Batch) ([]Batch, error) {
	if got := int32(binary.BigEndian.Uint32(c.answer)); got != correlation {
		return batches, fmt.Errorf("response has correlation ID %d instead of %d", got, correlation)
	}
	resp := kmsg.FetchResponse{Version: fetchVersion}
	if err := resp.ReadFrom(c.answer[4:]); err != nil {
		return batches, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return batches, because(err)
	}
	c.follow(resp.SessionID)
	for i := range resp.Topics {
		for k := range resp.Topics[i].Partitions {
			var err error
			if batches, err = c.take(&resp.Topics[i].Partitions[k], batches); err != nil {
				return batches, err
			}
		}
	}
	return batches, nil
}

// follow continues the fetch session, or fetches without one if the broker created none.
func (c *conn) follow(session int32) {
	if c.session = session; session == 0 {
		c.epoch = 0
		return
	}
	c.epoch++
}

func (c *conn) take(p *kmsg.FetchResponseTopicPartition, batches []Batch) ([]Batch, error) {
	at, known := slices.BinarySearchFunc(c.parts, p.Partition, func(a position, b int32) int { return int(a.partition) - int(b) })
	if !known {
		return batches, fmt.Errorf("response includes partition %d, which was not requested", p.Partition)
	}
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return batches, fmt.Errorf("partition %d: %w", p.Partition, because(err))
	}
	part := &c.parts[at]
	for rest := p.RecordBatches; len(rest) > 0; {
		b, more, err := batch.Next(rest)
		if errors.Is(err, batch.ErrShort) {
			break // brokers may cut the last batch
		}
		if err != nil {
			return batches, fmt.Errorf("partition %d, offset %d: %w", p.Partition, part.offset, err)
		}
		rest = more
		if b.NextOffset() <= part.offset {
			continue
		}
		batches = append(batches, Batch{Partition: p.Partition, From: part.offset, Batch: b})
		part.offset, part.changed = b.NextOffset(), true
	}
	return batches, nil
}

// because marks the errors that refreshing the leaders may resolve.
func because(err error) error {
	if code := (*kerr.Error)(nil); errors.As(err, &code) && code.Retriable {
		return fmt.Errorf("%w: %w", errMoved, err)
	}
	return err
}
