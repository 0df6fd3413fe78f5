// Package position resolves positions in a partition, such as its beginning, its end, an offset or a
// time, to offsets. "chronik consume" and "chronik group reset" use it.
package position

import (
	"fmt"
	"strconv"
	"strings"
	"time"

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
