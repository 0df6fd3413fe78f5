package neighbours

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/batch"
)

// good is the topic of the well-behaved clients.
const good = "good"

// pace is the pause between two requests of a client that behaves.
const pace = 50 * time.Millisecond

// client is a well-behaved client: it sends small requests and waits for each response.
type client struct {
	name string
	// fresh has it open a connection for each request.
	fresh bool
	ask   func(p *peer) error
}

func clients() ([]client, error) {
	small, err := batchOf([]byte("a record"), batch.None)
	if err != nil {
		return nil, err
	}
	large, err := batchOf(make([]byte, 500_000), batch.None)
	if err != nil {
		return nil, err
	}
	return []client{
		{"a new client", true, func(p *peer) error {
			resp, err := ask[*kmsg.ApiVersionsResponse](p, kmsg.NewPtrApiVersionsRequest())
			return answered(err, func() int16 { return resp.ErrorCode })
		}},
		{"metadata", false, func(p *peer) error {
			resp, err := ask[*kmsg.MetadataResponse](p, metadataOf(good))
			return answered(err, func() int16 { return resp.Topics[0].ErrorCode })
		}},
		{"a small write", false, func(p *peer) error { return write(p, small) }},
		{"a large write", false, func(p *peer) error { return write(p, large) }},
		{"a read", false, new(reader).read},
		{"a commit of offsets", false, commit},
	}, nil
}

// reader reads the oldest records. Those that it had may have been deleted.
type reader struct{ oldest int64 }

func (r *reader) read(p *peer) error {
	fetch := fetchOf(good, 1, 0)
	fetch.Topics[0].Partitions[0].FetchOffset = r.oldest
	resp, err := ask[*kmsg.FetchResponse](p, fetch)
	err = answered(err, func() int16 { return resp.Topics[0].Partitions[0].ErrorCode })
	if !errors.Is(err, kerr.OffsetOutOfRange) {
		return err
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 1, -1
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = -2 // the earliest
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: good, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	found, err := ask[*kmsg.ListOffsetsResponse](p, req)
	if err = answered(err, func() int16 { return found.Topics[0].Partitions[0].ErrorCode }); err == nil {
		r.oldest = found.Topics[0].Partitions[0].Offset
	}
	return err
}

func write(p *peer, records []byte) error {
	resp, err := ask[*kmsg.ProduceResponse](p, produceOf(good, records))
	return answered(err, func() int16 { return resp.Topics[0].Partitions[0].ErrorCode })
}

func commit(p *peer) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group = 2, good
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: good, Partitions: []kmsg.OffsetCommitRequestTopicPartition{kmsg.NewOffsetCommitRequestTopicPartition()}}}
	resp, err := ask[*kmsg.OffsetCommitResponse](p, req)
	return answered(err, func() int16 { return resp.Topics[0].Partitions[0].ErrorCode })
}

// answered returns the transport or Kafka error of a request.
func answered(err error, code func() int16) error {
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(code())
}

// run sends requests until ctx is done and returns the longest wait.
func (c *client) run(ctx context.Context, n *node) (longest time.Duration, err error) {
	var p *peer
	defer func() {
		if p != nil {
			p.leave()
		}
	}()
	for ctx.Err() == nil {
		began := time.Now()
		if p == nil {
			p, err = dial(ctx, n.kafka)
		}
		if err == nil {
			err = c.ask(p)
		}
		longest = max(longest, time.Since(began)) // also of a request that the end cuts short
		if err != nil {
			break
		}
		if c.fresh {
			p.leave()
			p = nil
		}
		rest(ctx, pace)
	}
	if err != nil && ctx.Err() == nil {
		return longest, fmt.Errorf("%s: %w", c.name, err)
	}
	return longest, nil
}

// prepare makes the topics, and waits until the group of those that behave is served.
func (n *node) prepare(ctx context.Context) error {
	p, err := dial(ctx, n.kafka)
	if err != nil {
		return err
	}
	defer p.leave()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 4, 30_000
	create.Topics = []kmsg.CreateTopicsRequestTopic{newTopic(good, 1), newTopic(wide, widePartitions), newTopic("bombs", 1)}
	// Limit retention, so that a ten-minute run does not fill the disk.
	for i, key := range []string{"retention.bytes", "segment.bytes"} {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = key, new(fmt.Sprint(64<<20>>i))
		create.Topics[0].Configs = append(create.Topics[0].Configs, c)
	}
	resp, err := ask[*kmsg.CreateTopicsResponse](p, create)
	if err != nil {
		return err
	}
	for i := range resp.Topics {
		err = errors.Join(err, kerr.ErrorForCode(resp.Topics[i].ErrorCode))
	}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = good
	for err == nil {
		if _, err = ask[*kmsg.FindCoordinatorResponse](p, find); err == nil && commit(p) == nil {
			return nil
		}
		rest(ctx, pace)
		err = errors.Join(err, ctx.Err())
	}
	return fmt.Errorf("prepare topics and a group: %w", err)
}
