package main

import (
	"fmt"
	"slices"
)

// figures is the resource usage of an idle node.
type figures struct {
	Heap       float64 `json:"heap_bytes"` // the next GC target, which follows the live heap
	Goroutines float64 `json:"goroutines"`
	Files      float64 `json:"open_files"`
	Disk       float64 `json:"disk_bytes"`
}

// kinds lists the figures with their allowed long-term growth: a fraction, and an absolute amount
// that counts as noise.
var kinds = []struct {
	name   string
	of     func(figures) float64
	share  float64
	amount float64
}{
	{"heap (bytes)", func(f figures) float64 { return f.Heap }, 0.25, 16 << 20},
	{"goroutines", func(f figures) float64 { return f.Goroutines }, 0.1, 50},
	{"open files", func(f figures) float64 { return f.Files }, 0.1, 64},
	{"disk (bytes)", func(f figures) float64 { return f.Disk }, 0.25, 256 << 20},
}

// leastSamples are needed to tell a leak from the warm-up.
const leastSamples = 6

// leaks returns the figures that grow in one process's samples, which are in time order. The first
// third is warm-up. The median of the last third may exceed that of the middle third only by the
// allowed growth; medians ignore oscillation but not a trend.
func leaks(samples []figures) (found []string) {
	if len(samples) < leastSamples {
		return nil
	}
	third := len(samples) / 3
	early, late := samples[len(samples)-2*third:len(samples)-third], samples[len(samples)-third:]
	for _, k := range kinds {
		before, after := median(early, k.of), median(late, k.of)
		if after > before*(1+k.share)+k.amount {
			found = append(found, fmt.Sprintf("%s grew from %.0f to %.0f", k.name, before, after))
		}
	}
	return found
}

func median(samples []figures, of func(figures) float64) float64 {
	values := make([]float64, len(samples))
	for i, s := range samples {
		values[i] = of(s)
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
