package report

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"chronik/protocol/text"
)

// violationsShown bounds the violations that a terminal shows.
const violationsShown = 20

// Text writes a summary for a terminal.
func (r *Report) Text(w io.Writer) {
	verdict := "PASSED"
	if !r.Passed {
		verdict = "FAILED"
	}
	text.Fprintf(w, "%s  %s  seed %d  %v\n", verdict, r.Scenario.Name, r.Seed, seconds(r.Took).Round(100*time.Millisecond))
	text.Fprintf(w, "  records   %d acknowledged, %d in the logs (read %d times), %d consumed, %d commits\n",
		r.Counts.Acked, r.Read, r.Reads, r.Counts.Polled, r.Counts.Commits)
	if r.Counts.Failed > 0 {
		text.Fprintf(w, "  failed    %d records were reported as failed; %d of them were written anyway, which is allowed\n", r.Counts.Failed, r.Maybe)
	}
	if k := r.Keyed; k != nil {
		text.Fprintf(w, "  keyed     %d records, %d removed by compaction (%d expired tombstones), %d trims; %d replica reads and %d backups checked\n",
			k.Writes, k.Compacted, k.Expired, k.Trims, k.Reads, k.Backups)
	}
	text.Fprintf(w, "  faults    %s\n", r.faultsText())
	text.Fprintf(w, "  gaps      partitions not writable: median %v, p99 %v, longest %v (%s)\n",
		ms(r.Gaps.Median), ms(r.Gaps.P99), ms(r.Gaps.Longest), r.Gaps.Where)
	text.Fprintf(w, "  recovery  %v after the last fault ended\n", ms(r.Recovered))
	if r.Limited {
		fmt.Fprintln(w, "  note      the producers stopped early: the checker reached its record limit")
	}
	if len(r.Violations) > 0 {
		text.Fprintf(w, "  %d violations\n", len(r.Violations))
	}
	for i, v := range r.Violations {
		if i == violationsShown {
			text.Fprintf(w, "    and %d more\n", len(r.Violations)-i)
			break
		}
		text.Fprintf(w, "    %s\n", v.String())
	}
	if !r.Passed {
		text.Fprintf(w, "  repeat it with: %s\n", r.Command)
	}
}

func (r *Report) faultsText() string {
	happened := r.Happened()
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(happened)) {
		parts = append(parts, fmt.Sprintf("%d %s", happened[name], name))
	}
	skipped := 0
	for _, e := range r.Events {
		if e.Skipped != "" {
			skipped++
		}
	}
	if len(parts) == 0 {
		parts = []string{"none"}
	}
	if skipped > 0 {
		parts = append(parts, fmt.Sprintf("%d skipped", skipped))
	}
	return strings.Join(parts, ", ")
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func ms(s float64) time.Duration { return seconds(s).Round(time.Millisecond) }
