package workload

import (
	"slices"
	"sync"
	"time"

	"chronik/chaos/history"
)

// Gaps measures how long partitions could not be written to: the times between
// two acknowledgements. All methods are goroutine-safe.
type Gaps struct {
	mu      sync.Mutex
	last    map[history.Partition]time.Time
	longest map[history.Partition]time.Duration // since Begin
}

// NewGaps returns a measurement that has begun.
func NewGaps() *Gaps {
	return &Gaps{last: make(map[history.Partition]time.Time), longest: make(map[history.Partition]time.Duration)}
}

// Acked notes an acknowledgement.
func (g *Gaps) Acked(p history.Partition, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last, ok := g.last[p]; ok {
		g.longest[p] = max(g.longest[p], now.Sub(last))
	}
	g.last[p] = now
}

// Begin resets the measurement. Gaps that have already ended no longer count.
func (g *Gaps) Begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.longest)
}

// Take returns the longest gap of each partition since Begin, sorted. An ongoing gap counts up to
// now.
func (g *Gaps) Take(now time.Time) Durations {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := make(Durations, 0, len(g.last))
	for p, last := range g.last {
		out = append(out, max(g.longest[p], now.Sub(last)))
	}
	slices.Sort(out)
	return out
}

// Silent returns those partitions that were not acknowledged after a moment.
func (g *Gaps) Silent(since time.Time, partitions []history.Partition) []history.Partition {
	g.mu.Lock()
	defer g.mu.Unlock()
	var out []history.Partition
	for _, p := range partitions {
		if !g.last[p].After(since) {
			out = append(out, p)
		}
	}
	return out
}

// Durations are sorted.
type Durations []time.Duration

// Quantile returns the duration that a share q of all do not exceed.
func (d Durations) Quantile(q float64) time.Duration {
	if len(d) == 0 {
		return 0
	}
	return d[min(int(q*float64(len(d))), len(d)-1)]
}

// Worst returns the partition with the longest gap since Begin, the first by name
// of several.
func (g *Gaps) Worst(now time.Time) (worst history.Partition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	longest := time.Duration(-1)
	for p, last := range g.last {
		gap := max(g.longest[p], now.Sub(last))
		if gap > longest || gap == longest && p.String() < worst.String() {
			worst, longest = p, gap
		}
	}
	return worst
}
