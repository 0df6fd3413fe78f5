package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cmd/chronik/internal/cli"
)

const (
	// copyWorkers is the number of partitions that are copied concurrently.
	copyWorkers = 8
	// retryTimeout is how long a failing request is retried.
	retryTimeout = 2 * time.Minute
	// progressInterval is the time between two progress lines.
	progressInterval = 5 * time.Second
)

// cluster sends requests to the current leaders of partitions.
type cluster struct {
	client *kgo.Client
	admin  *kadm.Client
	out    io.Writer // for progress lines and warnings

	mu     sync.Mutex
	topics map[string]kadm.TopicDetail
}

func newCluster(c *kgo.Client, out io.Writer) *cluster {
	return &cluster{client: c, admin: kadm.NewClient(c), out: out, topics: make(map[string]kadm.TopicDetail)}
}

// request sends a request to the leader of a partition. build receives the topic's ID.
func (c *cluster) request(ctx context.Context, topic string, partition int32, build func(id [16]byte) kmsg.Request) (kmsg.Response, error) {
	c.mu.Lock()
	t, ok := c.topics[topic]
	c.mu.Unlock()
	if !ok {
		var err error
		if t, err = cli.TopicDetail(ctx, c.admin, topic); err != nil {
			return nil, err
		}
		c.mu.Lock()
		c.topics[topic] = t
		c.mu.Unlock()
	}
	d, ok := t.Partitions[partition]
	if !ok {
		return nil, kerr.UnknownTopicOrPartition
	}
	if d.Err != nil {
		return nil, d.Err
	}
	return c.client.Broker(int(d.Leader)).Request(ctx, build(t.ID))
}

// finalError marks an error that [retry] does not retry.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// retry retries temporary failures, such as during an election, for up to retryTimeout.
func retry(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		if err == nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		_, final := errors.AsType[finalError](err)
		_, restart := errors.AsType[*restartError](err)
		code, coded := errors.AsType[*kerr.Error](err)
		if final || restart || coded && !code.Retriable || time.Since(began) > retryTimeout {
			return err
		}
		if err := runtime.Sleep(ctx, cli.RetryPause); err != nil {
			return err
		}
	}
}

// retry is [retry] for a request to the leader of a partition, which it looks up after each failure.
func (c *cluster) retry(ctx context.Context, topic string, partition int32, try func(context.Context) error) error {
	err := retry(ctx, func() error {
		err := try(ctx)
		if err != nil {
			c.mu.Lock()
			delete(c.topics, topic)
			c.mu.Unlock()
		}
		return err
	})
	if _, restart := errors.AsType[*restartError](err); err == nil || restart || ctx.Err() != nil {
		return err
	}
	return partitionError(cli.PartitionKey{Topic: topic, Partition: partition}, err)
}

func partitionError(key cli.PartitionKey, err error) error {
	return fmt.Errorf("partition %d of topic %q: %w", key.Partition, key.Topic, cli.RequestError(err, cli.OnTopic(cli.ToRead, key.Topic)))
}

// metadata returns the current metadata of topics, or of all topics. It bypasses the client's cache.
func (c *cluster) metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(topics))) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req.RequestWith(ctx, c.client)
}

// isDeleted reports whether the cluster confirms that it has no topic with a name and an ID.
func (c *cluster) isDeleted(ctx context.Context, name, id string) bool {
	meta, err := c.metadata(ctx, name)
	if err != nil || len(meta.Topics) != 1 {
		return false
	}
	t := &meta.Topics[0]
	return t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == 0 && cli.TopicID(t.TopicID) != id
}

// fetcher returns a function that fetches from the leader of a partition. With an id it reads only
// the topic of that ID.
func (c *cluster) fetcher(key cli.PartitionKey, id string, compacted bool) fetchFunc {
	return func(ctx context.Context, offset int64, maxBytes int32, isolation int8) (got kmsg.FetchResponseTopicPartition, err error) {
		err = c.retry(ctx, key.Topic, key.Partition, func(ctx context.Context) error {
			replaced := false
			resp, err := c.request(ctx, key.Topic, key.Partition, func(current [16]byte) kmsg.Request {
				replaced = id != "" && cli.TopicID(current) != id
				return fetchRequest(key, current, offset, maxBytes, isolation)
			})
			if err == nil {
				got, err = fetchedPartition(resp.(*kmsg.FetchResponse))
			}
			switch {
			case replaced || err != nil && id != "" && c.isDeleted(ctx, key.Topic, id):
				return &restartError{fmt.Errorf("topic %q was deleted during the backup", key.Topic)}
			case errors.Is(err, kerr.OffsetOutOfRange):
				starts, lerr := c.listOffsets(ctx, []cli.PartitionKey{key}, earliestOffset, fetchUncommitted)
				if got.LogStartOffset = starts[key]; lerr != nil || got.LogStartOffset > offset {
					return lerr
				}
			case err == nil && len(got.RecordBatches) == 0 && (!compacted || readLimit(&got, isolation) <= offset):
				return errNoRecords
			}
			return err
		})
		return got, err
	}
}

func fetchRequest(key cli.PartitionKey, id [16]byte, offset int64, maxBytes int32, isolation int8) kmsg.Request {
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition, from.FetchOffset, from.PartitionMaxBytes = key.Partition, offset, maxBytes
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID, t.Partitions = key.Topic, id, []kmsg.FetchRequestTopicPartition{from}
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.IsolationLevel = 500, 1, maxBytes, isolation
	req.SessionEpoch, req.Topics = -1, []kmsg.FetchRequestTopic{t}
	return req
}

func fetchedPartition(r *kmsg.FetchResponse) (got kmsg.FetchResponseTopicPartition, err error) {
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return got, err
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return got, errNoRecords
	}
	got = r.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}

// readLimit returns the offset up to which a fetch could read.
func readLimit(got *kmsg.FetchResponseTopicPartition, isolation int8) int64 {
	if isolation == fetchCommitted {
		return got.LastStableOffset
	}
	return got.HighWatermark
}

var errNoRecords = errors.New("the broker's response has no records")

// eachOf runs jobs concurrently. The first failure cancels the others.
func eachOf[T any](ctx context.Context, jobs []T, do func(context.Context, T) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	next := make(chan T)
	var wg sync.WaitGroup
	for range min(copyWorkers, len(jobs)) {
		wg.Go(func() {
			for j := range next {
				if err := do(ctx, j); err != nil {
					fail(err)
				}
			}
		})
	}
	for _, j := range jobs {
		select {
		case next <- j:
		case <-ctx.Done():
		}
	}
	close(next)
	wg.Wait()
	return context.Cause(ctx)
}

// progress counts what a backup or restore has copied.
type progress struct {
	offsets, bytes atomic.Int64
	all            int64 // offsets to copy in total
}

// report prints a line every progressInterval until end is called.
func (c *progress) report(out io.Writer) (end func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(progressInterval)
		defer tick.Stop()
		for last := int64(0); ; {
			select {
			case <-tick.C:
			case <-done:
				return
			}
			n, bytes := c.offsets.Load(), c.bytes.Load()
			fmt.Fprintf(out, "%d%% of %s, %s, %s/s\n", min(n*100/max(c.all, 1), 100), cli.Count(c.all, "record"), cli.BytesText(bytes),
				cli.BytesText((bytes-last)/int64(progressInterval/time.Second)))
			last = bytes
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}
