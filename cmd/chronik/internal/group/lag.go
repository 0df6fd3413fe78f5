package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
)

const (
	// ageTimeout bounds the fetches for the lag in seconds.
	ageTimeout = 5 * time.Second
	// ageFetchesMax bounds the concurrent fetches. Each returns one batch.
	ageFetchesMax = 8
)

// addLag adds the partitions that the group subscribes to, owns or has committed.
func (d *Description) addLag(ctx context.Context, a *kadm.Client) error {
	commits, err := cli.RetryDial(ctx, func() (kadm.OffsetResponses, error) { return a.FetchOffsets(ctx, d.Group) })
	if err != nil {
		return err
	}
	var topics []string
	partitions := make(map[cli.PartitionKey]*groupPartition)
	at := func(topic string, partition int32) *groupPartition {
		key := cli.PartitionKey{Topic: topic, Partition: partition}
		if partitions[key] == nil {
			partitions[key], topics = &groupPartition{Topic: topic, Partition: partition}, append(topics, topic)
		}
		return partitions[key]
	}
	for i := range d.Members {
		m := &d.Members[i]
		topics = append(topics, m.Topics...)
		for _, t := range m.Assignment {
			for _, p := range t.Partitions {
				at(t.Topic, p).MemberID = m.MemberID
			}
		}
	}
	commits.Each(func(o kadm.OffsetResponse) {
		if p := at(o.Topic, o.Partition); o.Err == nil && o.At >= 0 {
			p.Committed = &o.At
		}
	})
	if len(topics) == 0 {
		return nil
	}
	slices.Sort(topics)
	ends, err := a.ListEndOffsets(ctx, slices.Compact(topics)...)
	if _, partial := errors.AsType[*kadm.ShardErrors](err); err != nil && !partial {
		return err
	}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Partition < 0 { // The topic does not exist.
			return
		}
		if p := at(end.Topic, end.Partition); end.Err == nil && end.Offset >= 0 {
			p.HighWatermark = &end.Offset
		}
	})
	for _, p := range slices.SortedFunc(maps.Values(partitions), func(a, b *groupPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}) {
		if p.Committed != nil && p.HighWatermark != nil {
			p.Lag = new(max(*p.HighWatermark-*p.Committed, 0))
			d.TotalLag += *p.Lag
		}
		d.Partitions = append(d.Partitions, *p)
	}
	return nil
}

// addAges adds the lag in seconds. It stays unknown where the next record cannot be read in time.
func (d *Description) addAges(ctx context.Context, c *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, ageTimeout)
	defer cancel()
	var names []string
	for _, p := range d.Partitions {
		if p.Lag != nil && *p.Lag > 0 {
			names = append(names, p.Topic)
		}
	}
	var topics kadm.TopicDetails
	if len(names) > 0 {
		topics, _ = kadm.NewClient(c).ListTopicsWithInternal(kadm.WithAuthorizedOps(ctx), slices.Compact(names)...) // Without leaders the ages stay unknown.
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, ageFetchesMax)
	for i := range d.Partitions {
		switch p := &d.Partitions[i]; {
		case p.Lag == nil:
		case *p.Lag == 0:
			p.LagSeconds = new(0.0)
		default:
			slots <- struct{}{}
			wg.Go(func() {
				p.LagSeconds = age(ctx, c, topics[p.Topic], p.Partition, *p.Committed)
				<-slots
			})
		}
	}
	wg.Wait()
}

// age returns the age in seconds of the first batch at or after an offset, or nil if it is unknown.
func age(ctx context.Context, c *kgo.Client, topic kadm.TopicDetail, partition int32, offset int64) *float64 {
	detail, known := topic.Partitions[partition]
	// A fetch without permission would put a denial in the audit log.
	if !known || detail.Leader < 0 || !slices.Contains(topic.AuthorizedOperations, kadm.OpRead) {
		return nil
	}
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition, from.FetchOffset, from.PartitionMaxBytes = partition, offset, 1 // The first batch is always complete.
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.SessionEpoch = 1, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	resp, err := req.RequestWith(ctx, c.Broker(int(detail.Leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil
	}
	got := &resp.Topics[0].Partitions[0]
	if got.ErrorCode == kerr.OffsetOutOfRange.Code { // Retention has deleted the record.
		starts, _ := kadm.NewClient(c).ListStartOffsets(ctx, topic.Topic)
		if start, _ := starts.Lookup(topic.Topic, partition); start.Offset > offset {
			return age(ctx, c, topic, partition, start.Offset)
		}
	}
	if len(got.RecordBatches) < batch.HeaderSize {
		return nil
	}
	milli := batch.Batch(got.RecordBatches).MaxTimestamp()
	if milli < 0 {
		return nil
	}
	return new(float64(max(time.Now().UnixMilli()-milli, 0)) / 1000)
}
