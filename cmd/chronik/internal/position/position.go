// Package position resolves positions in a partition, such as its beginning, its end, an offset or a
// time, to offsets. "chronik consume" and "chronik group reset" use it.
package position

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// Point is a position in a partition. The zero value is the end.
type Point struct {
	Kind   Kind
	Offset int64 // for AtOffset; a negative value counts back from the end
	Milli  int64 // for AtTime, in milliseconds since 1970
}

// Kind selects how a [Point] is given.
type Kind int

// The kinds of points.
const (
	AtEnd Kind = iota
	AtBeginning
	AtOffset
	AtTime
)

// StartFlags are the values of --from-beginning, --offset and --from-time.
type StartFlags struct {
	FromBeginning, HasOffset bool
	Offset, FromTime         string
}

// TimeHelp describes the values of flags that take a time.
const TimeHelp = `A time is 2026-01-31T08:00:00Z, '2026-01-31 08:00', a date, milliseconds since 1970,
or a duration before now such as 10m. A time without a zone is local.`

// Start returns the point that the flags name, or the end if none is set.
func (f *StartFlags) Start(now time.Time) (Point, error) {
	switch {
	case f.HasOffset:
		return parseOffset(f.Offset)
	case f.FromTime != "":
		t, err := ParseTime("--from-time", f.FromTime, now)
		return Point{Kind: AtTime, Milli: t.UnixMilli()}, err
	case f.FromBeginning:
		return Point{Kind: AtBeginning}, nil
	}
	return Point{Kind: AtEnd}, nil
}

// parseOffset parses --offset: a number, or a name that kcat, rpk or Kafka's tools give to an end of
// the log.
func parseOffset(s string) (Point, error) {
	switch strings.ToLower(s) {
	case "beginning", "start", "earliest", "oldest":
		return Point{Kind: AtBeginning}, nil
	case "end", "latest", "newest":
		return Point{Kind: AtEnd}, nil
	}
	for _, base := range []int{10, 0} { // Leading zeros do not make a number octal.
		if n, err := strconv.ParseInt(s, base, 64); err == nil {
			return Point{Kind: AtOffset, Offset: n}, nil
		}
	}
	return Point{}, cli.Usagef("--offset %q is not a whole number, beginning or end; use --from-time for a time", s)
}

// stop returns the end offset in a partition whose log holds [low, high). It can lie beyond high.
func (p Point) stop(low, high, byTime int64) int64 {
	switch {
	case p.Kind == AtTime:
		return byTime
	case p.Kind != AtOffset:
		return high
	case p.Offset < 0:
		return max(low, high+p.Offset)
	}
	return p.Offset
}

// ParseTime parses the value of a flag as a time, or as a duration before now.
func ParseTime(flag, s string, now time.Time) (time.Time, error) {
	if d, err := text.Duration(s); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	t, err := text.Time(s, now.Location())
	if err != nil {
		return t, cli.Usagef("%s %w; a duration before now, such as 10m or 36h, also works", flag, err)
	}
	return t, nil
}

// ResetOffset returns where a group starts in partitions without a committed offset.
func (p Point) ResetOffset() kgo.Offset {
	switch p.Kind {
	case AtBeginning:
		return kgo.NewOffset().AtStart()
	case AtTime:
		return kgo.NewOffset().AfterMilli(p.Milli)
	case AtEnd, AtOffset:
	}
	return kgo.NewOffset().AtEnd()
}

// resolve returns the offset in a partition whose log holds [low, high).
// byTime is the first offset at or after the asked time.
func (p Point) resolve(low, high, byTime int64) (int64, error) {
	switch p.Kind {
	case AtBeginning:
		return low, nil
	case AtTime:
		return byTime, nil
	case AtOffset:
		if p.Offset < 0 {
			return max(low, high+p.Offset), nil
		}
		if p.Offset < low || p.Offset > high {
			return 0, fmt.Errorf("offset %d is out of range: the log holds offsets from %d up to, not including, %d",
				p.Offset, low, high)
		}
		return p.Offset, nil
	case AtEnd:
	}
	return high, nil
}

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
