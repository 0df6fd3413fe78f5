package position

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

// Span holds, for each partition, the first offset to read, the log start offset and the offset to
// stop at.
type Span struct {
	Starts, Lows, Ends map[cli.PartitionKey]int64
}

// NewSpan returns an empty span.
func NewSpan() *Span {
	return &Span{Starts: make(map[cli.PartitionKey]int64), Lows: make(map[cli.PartitionKey]int64), Ends: make(map[cli.PartitionKey]int64)}
}

// Range selects the records between two points.
type Range struct {
	Start, End    Point
	Partitions    []int32 // empty: all
	ReadCommitted bool    // the end is the last stable offset
}

// Resolve looks up the offsets of the range in the partitions of topics and adds them to s.
func (r Range) Resolve(ctx context.Context, a *kadm.Client, s *Span, topics ...string) error {
	details, err := a.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return cli.RequestError(err, cli.OnTopic(cli.ToRead, topics...))
	}
	list := a.ListEndOffsets
	if r.ReadCommitted {
		list = a.ListCommittedOffsets
	}
	highs, err := list(ctx, topics...)
	if err != nil {
		return cli.RequestError(err, cli.OnTopic(cli.ToRead, topics...))
	}
	lows, err := a.ListStartOffsets(ctx, topics...)
	if err != nil {
		return cli.RequestError(err, cli.OnTopic(cli.ToRead, topics...))
	}
	// at looks up the offsets of a point that is given as a time.
	at := func(p Point) (kadm.ListedOffsets, error) {
		if p.Kind != AtTime {
			return highs, nil
		}
		times, err := a.ListOffsetsAfterMilli(ctx, p.Milli, topics...)
		return times, cli.RequestError(err, cli.OnTopic(cli.ToRead, topics...))
	}
	starts, err := at(r.Start)
	if err != nil {
		return err
	}
	ends, err := at(r.End)
	if err != nil {
		return err
	}
	for _, topic := range topics {
		t := details[topic]
		if t.Err != nil {
			return cli.TopicError(topic, cli.Denied(t.Err, cli.OnTopic(cli.ToRead, topic)), "")
		}
		partitions := r.Partitions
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
				s.Lows[key], s.Ends[key] = low, r.End.stop(low, high, last)
				s.Starts[key], err = r.Start.resolve(low, high, first)
			}
			if err != nil {
				return fmt.Errorf("%v: %w", key, err)
			}
		}
	}
	return nil
}

// Done reports whether all positions have reached the end. They may cover only some partitions.
func (s *Span) Done(positions map[cli.PartitionKey]int64) bool {
	for p, at := range positions {
		if at < s.Ends[p] {
			return false
		}
	}
	return true
}
