package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// record is the report of a soak, as soak.json holds it.
type record struct {
	path string

	Rounds []round `json:"rounds"`
}

// round is one round of a soak.
type round struct {
	// Life counts the starts of the soak: processes do not outlive one.
	Life       int                `json:"life"`
	Began      time.Time          `json:"began"`
	Seconds    float64            `json:"seconds"`
	Seed       uint64             `json:"seed"`
	Acked      int                `json:"acked"`
	Failed     int                `json:"failed"`
	Polled     int                `json:"polled"`
	P99        float64            `json:"p99_ms"` // median of the p99 of all moments
	Gap        float64            `json:"longest_gap_seconds"`
	Faults     int                `json:"faults"`
	Kills      int                `json:"kills"`
	Violations []string           `json:"violations"`
	Nodes      map[string]figures `json:"nodes"` // those that are never killed
}

// load reads the record in a directory, or begins one.
func load(dir string) (*record, error) {
	rec := &record{path: filepath.Join(dir, "soak.json")}
	raw, err := os.ReadFile(rec.path)
	if errors.Is(err, fs.ErrNotExist) {
		return rec, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, rec)
	}
	if err != nil {
		return nil, fmt.Errorf("read the report of the earlier rounds: %w", err)
	}
	return rec, nil
}

// add appends a round and replaces the file atomically.
func (r *record) add(n round) error {
	r.Rounds = append(r.Rounds, n)
	raw, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(r.path+".new", raw, 0o600); err != nil {
		return err
	}
	return os.Rename(r.path+".new", r.path)
}

func (r *record) spent() time.Duration {
	sum := 0.0
	for i := range r.Rounds {
		sum += r.Rounds[i].Seconds
	}
	return time.Duration(sum * float64(time.Second))
}

// lives returns how often the soak was started.
func (r *record) lives() int {
	if len(r.Rounds) == 0 {
		return 0
	}
	return r.Rounds[len(r.Rounds)-1].Life
}

// line is what is printed of a round.
func (n *round) line(spent time.Duration) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%8v  %d records (%.0f/s), %d failed, p99 %.1f ms, longest gap %.1f s, %s, %s, %s",
		spent.Round(time.Second), n.Acked, float64(n.Acked)/n.Seconds, n.Failed, n.P99, n.Gap,
		plural(n.Faults, "fault"), plural(n.Kills, "kill"), plural(len(n.Violations), "violation"))
	for _, name := range slices.Sorted(maps.Keys(n.Nodes)) {
		f := n.Nodes[name]
		fmt.Fprintf(&b, " | node %s: heap %.0f MB, %.0f goroutines, %.0f files, disk %.0f MB", name, f.Heap/1e6, f.Goroutines, f.Files, f.Disk/1e6)
	}
	return b.String()
}

// verdict prints the result, and returns the problems found as an error.
func (r *record) verdict(w io.Writer) error {
	var found []string
	samples, most := make(map[string][]figures), 0
	for i := range r.Rounds {
		n := &r.Rounds[i]
		for _, v := range n.Violations {
			found = append(found, fmt.Sprintf("round %d: %s", i+1, v))
		}
		for name, f := range n.Nodes {
			process := fmt.Sprintf("node %s, start %d", name, n.Life)
			samples[process] = append(samples[process], f)
			most = max(most, len(samples[process]))
		}
	}
	for _, process := range slices.Sorted(maps.Keys(samples)) {
		for _, leak := range leaks(samples[process]) {
			found = append(found, fmt.Sprintf("%s: %s", process, leak))
		}
	}
	if most < leastSamples {
		fmt.Fprintf(w, "no node lived for %d rounds, the minimum for leak detection\n", leastSamples)
	}
	if len(found) > 0 {
		return fmt.Errorf("%s in %v found:\n  %s", plural(len(found), "problem"), r.spent().Round(time.Second), strings.Join(found, "\n  "))
	}
	fmt.Fprintf(w, "%s in %v, nothing found\n", plural(len(r.Rounds), "round"), r.spent().Round(time.Second))
	return nil
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
