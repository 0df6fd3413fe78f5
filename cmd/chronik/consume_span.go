package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// partitionKey is a partition of a topic.
type partitionKey struct {
	topic     string
	partition int32
}

func (p partitionKey) String() string { return fmt.Sprintf("%s-%d", p.topic, p.partition) }

// span is what is to be read: for each partition the first offset, where its log begins, and
// the offset to stop at.
type span struct {
	starts, lows, ends map[partitionKey]int64
}

func newSpan() *span {
	return &span{starts: make(map[partitionKey]int64), lows: make(map[partitionKey]int64), ends: make(map[partitionKey]int64)}
}

// addSpan asks the cluster for the partitions of topics and resolves start and the end in
// each of them.
func (f *consumeFlags) addSpan(ctx context.Context, a *kadm.Client, s *span, topics []string, start startPoint) error {
	details, err := a.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return kafkaError(denied(err, onTopic(toRead, topics...)), "")
	}
	list := a.ListEndOffsets
	if f.readCommitted {
		list = a.ListCommittedOffsets
	}
	highs, err := list(ctx, topics...)
	if err != nil {
		return kafkaError(denied(err, onTopic(toRead, topics...)), "")
	}
	lows, err := a.ListStartOffsets(ctx, topics...)
	if err != nil {
		return kafkaError(denied(err, onTopic(toRead, topics...)), "")
	}
	// at returns the offsets that a time stands for.
	at := func(p startPoint) (kadm.ListedOffsets, error) {
		if p.kind != startTime {
			return highs, nil
		}
		times, err := a.ListOffsetsAfterMilli(ctx, p.milli, topics...)
		return times, kafkaError(denied(err, onTopic(toRead, topics...)), "")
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
			return topicError(topic, denied(t.Err, onTopic(toRead, topic)), "")
		}
		partitions := f.partitions
		if len(partitions) == 0 {
			partitions = slices.Sorted(maps.Keys(t.Partitions))
		}
		for _, p := range partitions {
			if _, ok := t.Partitions[p]; !ok {
				return fmt.Errorf("topic %q has no partition %d: it has %s", topic, p, count(len(t.Partitions), "partition"))
			}
			low, lowErr := listed(lows, topic, p)
			high, highErr := listed(highs, topic, p)
			first, firstErr := listed(starts, topic, p)
			last, lastErr := listed(ends, topic, p)
			err := errors.Join(lowErr, highErr, firstErr, lastErr)
			key := partitionKey{topic, p}
			if err == nil {
				s.lows[key], s.ends[key] = low, f.end.stop(low, high, last)
				s.starts[key], err = start.resolve(low, high, first)
			}
			if err != nil {
				return fmt.Errorf("%v: %w", key, err)
			}
		}
	}
	return nil
}

func listed(offsets kadm.ListedOffsets, topic string, partition int32) (int64, error) {
	o, ok := offsets.Lookup(topic, partition)
	if !ok {
		return 0, errors.New("the broker did not tell its offsets")
	}
	return o.Offset, kafkaError(denied(o.Err, onTopic(toRead, topic)), "")
}

// done tells if positions, a part of the partitions, are all at the end.
func (s *span) done(positions map[partitionKey]int64) bool {
	for p, at := range positions {
		if at < s.ends[p] {
			return false
		}
	}
	return true
}
