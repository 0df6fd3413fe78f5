package consume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

// span is what is to be read: for each partition the first offset, where its log begins, and
// the offset to stop at.
type span struct {
	Starts, lows, ends map[cli.PartitionKey]int64
}

func NewSpan() *span {
	return &span{Starts: make(map[cli.PartitionKey]int64), lows: make(map[cli.PartitionKey]int64), ends: make(map[cli.PartitionKey]int64)}
}

// AddSpan asks the cluster for the partitions of topics and resolves start and the end in
// each of them.
func (f *ConsumeFlags) AddSpan(ctx context.Context, a *kadm.Client, s *span, topics []string, start startPoint) error {
	details, err := a.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return cli.KafkaError(cli.Denied(err, cli.OnTopic(cli.ToRead, topics...)), "")
	}
	list := a.ListEndOffsets
	if f.readCommitted {
		list = a.ListCommittedOffsets
	}
	highs, err := list(ctx, topics...)
	if err != nil {
		return cli.KafkaError(cli.Denied(err, cli.OnTopic(cli.ToRead, topics...)), "")
	}
	lows, err := a.ListStartOffsets(ctx, topics...)
	if err != nil {
		return cli.KafkaError(cli.Denied(err, cli.OnTopic(cli.ToRead, topics...)), "")
	}
	// at returns the offsets that a time stands for.
	at := func(p startPoint) (kadm.ListedOffsets, error) {
		if p.kind != startTime {
			return highs, nil
		}
		times, err := a.ListOffsetsAfterMilli(ctx, p.milli, topics...)
		return times, cli.KafkaError(cli.Denied(err, cli.OnTopic(cli.ToRead, topics...)), "")
	}
	starts, err := at(start)
	if err != nil {
		return err
	}
	ends, err := at(startPoint(f.end))
	if err != nil {
		return err
	}
	for _, topic := range topics {
		t := details[topic]
		if t.Err != nil {
			return cli.TopicError(topic, cli.Denied(t.Err, cli.OnTopic(cli.ToRead, topic)), "")
		}
		partitions := f.Partitions
		if len(partitions) == 0 {
			partitions = slices.Sorted(maps.Keys(t.Partitions))
		}
		for _, p := range partitions {
			if _, ok := t.Partitions[p]; !ok {
				return fmt.Errorf("topic %q has no partition %d: it has %s", topic, p, cli.Count(len(t.Partitions), "partition"))
			}
			low, lowErr := cli.Listed(lows, topic, p)
			high, highErr := cli.Listed(highs, topic, p)
			first, firstErr := cli.Listed(starts, topic, p)
			last, lastErr := cli.Listed(ends, topic, p)
			err := errors.Join(lowErr, highErr, firstErr, lastErr)
			key := cli.PartitionKey{Topic: topic, Partition: p}
			if err == nil {
				s.lows[key], s.ends[key] = low, f.end.stop(low, high, last)
				s.Starts[key], err = start.resolve(low, high, first)
			}
			if err != nil {
				return fmt.Errorf("%v: %w", key, err)
			}
		}
	}
	return nil
}

// done tells if positions, a part of the partitions, are all at the end.
func (s *span) done(positions map[cli.PartitionKey]int64) bool {
	for p, at := range positions {
		if at < s.ends[p] {
			return false
		}
	}
	return true
}
