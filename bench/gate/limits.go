package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

// limit says how much a figure may grow: by a share of it and by an amount.
type limit struct{ share, amount float64 }

var (
	// One more allocation is one too many. Only where an operation has hundreds,
	// of which some happen in the background, one more may be chance.
	allocLimit = limit{share: 0.01}
	// Sizes of objects are rounded up to classes, and buffers that grow at the
	// start are in the figure; 64 bytes are nothing but that.
	byteLimit = limit{share: 0.10, amount: 64}
)

// exceeded tells if a figure grew by more than the limit.
func (l limit) exceeded(before, after float64) bool {
	return after > before*(1+l.share)+l.amount
}

const (
	// instructionShare is more than what long counts of the same binary differ by,
	// which is 3 % at most, whatever else the machine does; the compiler's choices about
	// unchanged code make up the rest.
	instructionShare = 0.05
	// startNoise is what the instructions of a process that does nothing vary by.
	// It matters where an operation was repeated only a few times.
	startNoise = 500_000
)

// instructionLimit returns how many more instructions a pair's operation may take.
func (p *pair) instructionLimit() limit {
	return limit{share: instructionShare, amount: startNoise / float64(max(p.counted, 1))}
}

// verdict names the figures of a pair that grew by more than their limits, none if
// it costs what it did.
func (p *pair) verdict() (dearer []string) {
	b, a := p.before, p.after
	for _, c := range []struct {
		limit         limit
		unit          string
		before, after float64
	}{
		{allocLimit, "allocs/op", b.allocs, a.allocs},
		{byteLimit, "B/op", b.bytes, a.bytes},
		{p.instructionLimit(), "instructions/op", b.instructions, a.instructions},
	} {
		if c.limit.exceeded(c.before, c.after) {
			dearer = append(dearer, fmt.Sprintf("%.0f -> %.0f %s", c.before, c.after, c.unit))
		}
	}
	return dearer
}

// judge says which pairs got dearer and returns how many did without being allowed
// to. allow may be nil.
func judge(out io.Writer, pairs []*pair, allow *regexp.Regexp) int {
	regressed := 0
	for _, p := range pairs {
		dearer := p.verdict()
		if len(dearer) == 0 {
			continue
		}
		word := "DEARER"
		if allow != nil && allow.MatchString(p.String()) {
			word = "dearer, allowed"
		} else {
			regressed++
		}
		fmt.Fprintf(out, "%s: %v: %s\n", word, p, strings.Join(dearer, ", "))
	}
	if regressed == 0 {
		fmt.Fprintf(out, "passed: %d benchmarks compared\n", len(pairs))
	}
	return regressed
}
