package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
)

// Unstable returns the partitions whose last stable offset is below the given end offset, or below
// the high watermark if ends has none.
func Unstable(ctx context.Context, cl *kgo.Client, ends map[history.Partition]int64, topics ...string) ([]history.Partition, error) {
	admin := kadm.NewClient(cl)
	now, err := admin.ListEndOffsets(ctx, topics...)
	if err = errors.Join(err, now.Error()); err != nil {
		return nil, err
	}
	stable, err := admin.ListCommittedOffsets(ctx, topics...)
	if err = errors.Join(err, stable.Error()); err != nil {
		return nil, err
	}
	var open []history.Partition
	now.Each(func(o kadm.ListedOffset) {
		p := history.Partition{Topic: o.Topic, Index: o.Partition}
		end, given := ends[p]
		if !given {
			end = o.Offset
		}
		if s, ok := stable.Lookup(p.Topic, p.Index); !ok || s.Offset < end {
			open = append(open, p)
		}
	})
	return open, nil
}

// ReadCommitted reads the committed records of every partition. All of them must have been
// written in transactions that have ended, so that each log ends with a marker.
func (t *Target) ReadCommitted(ctx context.Context) (map[history.Partition][]history.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	cl, err := t.Client(kgo.ConsumeTopics(t.Names()...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ends, err := t.awaitEnds(ctx, cl)
	if err != nil {
		return nil, err
	}
	logs := make(map[history.Partition][]history.Entry)
	left := 0
	for p, end := range ends {
		if logs[p] = nil; end > 0 {
			left++
		}
	}
	for left > 0 {
		fetches := cl.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetches.Err()); err != nil {
			return nil, fmt.Errorf("the committed records of %d partitions were not fully read: %w", left, err)
		}
		for _, rec := range fetches.Records() {
			p := history.Partition{Topic: rec.Topic, Index: rec.Partition}
			if rec.Offset == ends[p]-1 {
				left--
			}
			if rec.Attrs.IsControl() {
				continue
			}
			v, err := history.ParseValue(string(rec.Value))
			if err != nil {
				return nil, fmt.Errorf("%v offset %d: %w", p, rec.Offset, err)
			}
			logs[p] = append(logs[p], history.Entry{Offset: rec.Offset, Value: v})
		}
	}
	return logs, nil
}

// CommittedTopic returns the name of a topic in an OffsetCommit response. From version 10,
// responses carry only the topic ID, which the client does not always resolve.
func CommittedTopic(req *kmsg.OffsetCommitRequest, t *kmsg.OffsetCommitResponseTopic) string {
	for i := range req.Topics {
		if t.Topic == "" && req.Topics[i].TopicID == t.TopicID {
			return req.Topics[i].Topic
		}
	}
	return t.Topic
}
