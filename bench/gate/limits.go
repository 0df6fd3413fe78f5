package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

// limit is the allowed growth of a result, as a fraction and an absolute amount.
type limit struct{ share, amount float64 }

var (
	// Any additional allocation fails, unless an operation has hundreds, where background work may
	// add one by chance.
	allocLimit = limit{share: 0.01}
	// The 64 bytes allow for size class rounding and for buffers that grow at the start.
	byteLimit = limit{share: 0.10, amount: 64}
)

// exceeded reports whether a figure grew by more than the limit.
func (l limit) exceeded(before, after float64) bool {
	return after > before*(1+l.share)+l.amount
}

const (
	// instructionShare covers the variation between long runs of one binary, at most 3% under any
	// load, plus changes in how unchanged code is compiled.
	instructionShare = 0.05
	// startNoise is the variation in the instruction count of an empty process. It matters when an
	// operation runs only a few times.
	startNoise = 500_000
)

// instructionLimit returns how many more instructions a pair's operation may take.
func (p *pair) instructionLimit() limit {
	return limit{share: instructionShare, amount: startNoise / float64(max(p.counted, 1))}
}

// verdict returns the results of a pair that grew by more than their limits.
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

// judge prints the pairs that regressed and returns how many of them allow does not match. allow
// may be nil.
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
