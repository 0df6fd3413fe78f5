package scenario

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// Event is one fault of a schedule.
type Event struct {
	// ID counts the schedule's events from 1, by time.
	ID int
	// Fault points into the scenario.
	Fault *Fault
	At    time.Duration // after the faults began
	For   time.Duration
	// Draw selects among the matching nodes and seeds the fault.
	Draw uint64
}

// Schedule returns the events for a seed, ordered by time.
func (s *Scenario) Schedule(seed uint64) []Event {
	var out []Event
	for i := range s.Faults {
		f := &s.Faults[i]
		rng := rand.New(rand.NewPCG(seed, uint64(i)+1))
		at := spread(rng, time.Duration(f.First))
		for n := 0; at < time.Duration(s.Duration) && n < eventsMax; n++ {
			e := Event{Fault: f, At: at, For: f.For.Min, Draw: rng.Uint64() | 1}
			if f.For.Max > f.For.Min {
				e.For += time.Duration(rng.Int64N(int64(f.For.Max - f.For.Min)))
			}
			out = append(out, e)
			if f.Every == 0 || n+1 == f.Times {
				break
			}
			at += max(spread(rng, time.Duration(f.Every)), time.Millisecond)
		}
	}
	slices.SortStableFunc(out, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	for i := range out {
		out[i].ID = i + 1
	}
	return out
}

// spread returns a random duration between 0.5 and 1.5 times d.
func spread(rng *rand.Rand, d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return d/2 + time.Duration(rng.Int64N(int64(d)))
}
