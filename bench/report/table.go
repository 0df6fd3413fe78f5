package report

import (
	"fmt"
	"strings"
	"time"
)

// Columns are the headings of Rows.
var Columns = []string{"workload", "partitions", "record size", "clients", "records/s", "MB/s", "p50 ms", "p90 ms", "p99 ms", "p99.9 ms", "max ms", "server s/M", "RSS MB", "verified"}

// Rows returns a report's results as text, a row each.
func (r *Report) Rows() [][]string {
	var rows [][]string
	for _, res := range r.All() {
		server, rss := "-", "-"
		if res.Server != nil {
			server, rss = fmt.Sprintf("%.2f", res.Server.CPUPerMillion), fmt.Sprintf("%.0f", res.Server.RSSMaxMB)
		}
		rows = append(rows, []string{
			res.Workload, fmt.Sprint(res.Partitions), res.RecordSize, fmt.Sprint(res.Clients),
			Thousands(res.RecordsPerSecond), fmt.Sprintf("%.1f", res.MBPerSecond),
			Ms(res.Latency.P50), Ms(res.Latency.P90), Ms(res.Latency.P99), MsOr(res.Latency.P999, "-"), Ms(res.Latency.Max),
			server, rss, Thousands(float64(res.Verified.Records)),
		})
	}
	return rows
}

// Remarks returns the notes that accompany the table, one sentence each.
func (r *Report) Remarks() []string {
	var out []string
	seen := make(map[string]bool)
	add := func(s string) {
		if !seen[s] {
			seen[s] = true
			out = append(out, s)
		}
	}
	for _, res := range r.All() {
		add("latency: " + res.LatencyOf)
		if a := res.Acknowledged; a != nil {
			add(fmt.Sprintf("acknowledgement latency: p50 %s, p99 %s, max %s ms", Ms(a.P50), Ms(a.P99), Ms(a.Max)))
		}
		if reads := res.Reads; reads != nil {
			s := fmt.Sprintf("%d consumer(s) read %s records/s, %.1f MB/s", reads.Consumers, Thousands(reads.RecordsPerSecond), reads.MBPerSecond)
			if l := reads.Latency; l != nil {
				s += fmt.Sprintf("; %s: p50 %s, p99 %s, max %s ms", reads.LatencyOf, Ms(l.P50), Ms(l.P99), Ms(l.Max))
			}
			add(s)
		}
		if c := res.CatchUp; c != nil {
			add(fmt.Sprintf("produce p99 %s ms alone, %s ms with the lagging consumer (%.2f times); the consumer caught up in time: %v", Ms(c.Before.P99), Ms(c.During.P99), c.P99Ratio, c.Done))
		}
		if f := res.Failover; f != nil {
			add(fmt.Sprintf("%s: %d of %d partitions interrupted, the longest for %.0f ms, the median partition for %.0f ms", f.Fault, f.Interrupted, res.Partitions, f.LongestMs, f.MedianMs))
		}
	}
	for _, n := range r.Notes {
		add(n)
	}
	return out
}

// Title names a report in comparisons.
func (r *Report) Title() string {
	switch {
	case r.Label != "":
		return r.Label
	case r.Server.Software != "":
		return r.Server.Software
	}
	return r.Server.Bootstrap + " " + r.Started.Format(time.RFC3339)
}

// Thousands prints a number without fraction, with commas.
func Thousands(v float64) string {
	s := fmt.Sprintf("%.0f", v)
	var b strings.Builder
	for i, c := range s {
		if i > 0 && (len(s)-i)%3 == 0 && s[i-1] != '-' {
			b.WriteByte(',')
		}
		b.WriteRune(c)
	}
	return b.String()
}

// Ms prints milliseconds with three digits that matter.
func Ms(v float64) string {
	switch {
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

// MsOr prints milliseconds, or another text if there are none.
func MsOr(v *float64, none string) string {
	if v == nil {
		return none
	}
	return Ms(*v)
}
