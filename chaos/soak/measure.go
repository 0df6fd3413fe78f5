package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"chronik/chaos/report"
)

// take copies the results of a run.
func (n *round) take(r *report.Report) {
	n.Acked, n.Failed, n.Polled, n.Gap = r.Counts.Acked, r.Counts.Failed, r.Counts.Polled, r.Gaps.Longest
	for _, times := range r.Happened() {
		n.Faults += times
	}
	for _, v := range r.Violations {
		n.Violations = append(n.Violations, v.String())
	}
	var p99 []float64
	for i := range r.Slots {
		if r.Slots[i].Acked > 0 {
			p99 = append(p99, r.Slots[i].P99)
		}
	}
	if len(p99) > 0 {
		slices.Sort(p99)
		n.P99 = p99[len(p99)/2]
	}
}

// looks is the number of samples per node and round.
const looks = 10

// measure returns the minimum of several samples of an idle node, because files are deleted only
// after the next checkpoint and connections close gradually.
func (s *soak) measure(ctx context.Context, node int) (least figures, err error) {
	tick := time.NewTicker(min(max(s.length/100, 100*time.Millisecond), 10*time.Second))
	defer tick.Stop()
	for i := range looks {
		f, err := s.look(ctx, node)
		if err != nil {
			return least, err
		}
		if i == 0 {
			least = f
		}
		least = figures{
			Heap: min(least.Heap, f.Heap), Goroutines: min(least.Goroutines, f.Goroutines),
			Files: min(least.Files, f.Files), Disk: min(least.Disk, f.Disk),
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return least, ctx.Err()
		}
	}
	return least, nil
}

// look reads a node's metrics and adds up its files.
func (s *soak) look(ctx context.Context, node int) (f figures, err error) {
	wanted := map[string]*float64{"go_memstats_next_gc_bytes": &f.Heap, "go_goroutines": &f.Goroutines, "process_open_fds": &f.Files}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.c.Addr(node, "admin")+"/metrics", nil)
	if err != nil {
		return f, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return f, err
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if to := wanted[name]; to != nil {
			if *to, err = strconv.ParseFloat(value, 64); err != nil {
				return f, fmt.Errorf("metric %s of node %d: %w", name, s.c.ID(node), err)
			}
			delete(wanted, name)
		}
	}
	if err := lines.Err(); err != nil {
		return f, err
	}
	if len(wanted) > 0 {
		return f, fmt.Errorf("node %d does not export %d of the required metrics", s.c.ID(node), len(wanted))
	}
	err = filepath.WalkDir(s.c.Dir(node), func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				f.Disk += float64(info.Size())
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed meanwhile
		}
		return err
	})
	return f, err
}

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
