package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func sample(label string, partitions ...int) *Report {
	r := &Report{
		Tool: "chronik bench test", Label: label, Started: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Server: Server{Bootstrap: "127.0.0.1:9092", Nodes: 1, Settings: map[string]string{"log.flush.interval.messages": "1"}}, Notes: []string{"a <b>note</b>"},
	}
	p999 := 9.5
	for i, p := range partitions {
		r.Results = append(r.Results, Result{
			Workload: "produce", Partitions: p, RecordSize: "1024", Clients: 1, Seconds: 10, Records: 1_000_000, Bytes: 1_024_000_000,
			RecordsPerSecond: 100_000 / float64(i+1), MBPerSecond: 102.4, LatencyOf: "x",
			Latency:     Latency{P50: 1, P90: 2, P99: 5, P999: &p999, Max: 20, Samples: 1_000_000},
			Percentiles: []Percentile{{0, 0.5}, {50, 1}, {99, 5}, {100, 20}},
			Series:      []Tick{{Second: 1, RecordsPerSecond: 1000, P99: 3, ServerRSSMB: 100}, {Second: 2, Measured: true, RecordsPerSecond: 2000}},
			Server:      &Usage{CPUPerMillion: 3.5, RSSMaxMB: 200}, Verified: Verified{Records: 1_000_000, Partitions: p},
		})
	}
	return r
}

// Goal: a page opens without a network. Method: nothing in it can refer to
// anything else.
func TestPageRefersToNothing(t *testing.T) {
	var page bytes.Buffer
	require.NoError(t, HTML(&page, []*Report{sample("before <script>alert(1)</script>", 1, 10, 100), sample("after", 1, 10, 100)}))
	text := page.String()
	for _, banned := range []string{`https?:`, `//[a-z]`, `\bsrc\s*=`, `\bhref\s*=`, `url\(`, `@import`, `<script`, `<link`, `<iframe`, `<object`, `<embed`, `<img`} {
		require.NotRegexp(t, regexp.MustCompile(`(?i)`+banned), text)
	}
	require.Contains(t, text, "before &lt;script&gt;", "labels are text")
	require.Contains(t, text, "a &lt;b&gt;note")
	for _, title := range []string{"Latency by percentile", "Throughput over time", "p99 over time", "Server memory over time", "Throughput by partitions", "Server CPU time by partitions"} {
		require.Contains(t, text, title)
	}
	require.NotContains(t, text, "NaN")
	require.NotContains(t, text, "Inf")
}

// Goal: whatever was measured, a plot stays within its frame.
func TestPlotStaysInItsFrame(t *testing.T) {
	number := regexp.MustCompile(`c[xy]="([^"]*)"`)
	rapid.Check(t, func(rt *rapid.T) {
		p := &plot{x: axis{log: rapid.Bool().Draw(rt, "logX")}, y: axis{log: rapid.Bool().Draw(rt, "logY")}}
		value := rapid.OneOf(rapid.Just(0.0), rapid.Float64Range(0, 1e9))
		for range rapid.IntRange(0, 3).Draw(rt, "lines") {
			var l line
			for range rapid.IntRange(0, 5).Draw(rt, "points") {
				l.points = append(l.points, [2]float64{value.Draw(rt, "x"), value.Draw(rt, "y")})
			}
			p.lines = append(p.lines, l)
		}
		for _, m := range number.FindAllStringSubmatch(p.svg(), -1) {
			var v float64
			if _, err := fmt.Sscan(m[1], &v); err != nil || math.IsNaN(v) || v < 0 || v > plotWidth {
				rt.Fatalf("%s in a plot", m[0])
			}
		}
		require.LessOrEqual(rt, len(p.x.ticks), 12)
	})
}

func TestNine(t *testing.T) {
	require.InDelta(t, 0, nine(0, 100), 1e-9)
	require.InDelta(t, 2, nine(99, 100), 1e-9)
	require.InDelta(t, 6, nine(100, 1_000_000), 1e-9)
	require.InDelta(t, 1, nine(100, 0), 1e-9)
}

// Goal: a sweep's plots are by what it varies.
func TestVariation(t *testing.T) {
	name, by := variation(sample("", 1, 10).Results)
	require.Equal(t, "partitions", name)
	require.Equal(t, 10.0, by(sample("", 10).Results[0]))
	sizes := sample("", 1, 1).Results
	sizes[1].RecordSize = "10"
	name, by = variation(sizes)
	require.Equal(t, "record size", name)
	require.Equal(t, 1024.0, by(sizes[0]))
	clients := sample("", 1, 1).Results
	clients[1].Clients = 64
	name, _ = variation(clients)
	require.Equal(t, "clients", name)
	name, _ = variation(sample("", 1).Results)
	require.Empty(t, name)
	other := sample("", 1, 10).Results
	other[1].Workload = "consume"
	name, _ = variation(other)
	require.Empty(t, name)
}

func TestRowsAndRemarks(t *testing.T) {
	r := sample("", 16)
	r.Results[0].Latency.P999 = nil
	r.Results[0].Failover = &Failover{Fault: "kill -9", Interrupted: 3, LongestMs: 700, MedianMs: 20}
	r.Results[0].CatchUp = &CatchUp{P99Ratio: 1.5, Done: true}
	r.Results[0].Reads = &Reads{Consumers: 2, RecordsPerSecond: 5000, Latency: &Latency{P50: 1}}
	rows := r.Rows()
	require.Len(t, rows, 1)
	require.Len(t, rows[0], len(Columns))
	require.Equal(t, []string{"produce", "16", "1024", "1", "100,000", "102.4", "1.00", "2.00", "5.00", "-", "20.0", "3.50", "200", "1,000,000"}, rows[0])
	remarks := strings.Join(r.Remarks(), "\n")
	require.Contains(t, remarks, "kill -9: 3 of 16 partitions interrupted, the longest for 700 ms")
	require.Contains(t, remarks, "2 consumer(s) read 5,000 records/s")
	require.Contains(t, remarks, "(1.50 times)")
	require.Equal(t, "127.0.0.1:9092 2026-01-02T03:04:05Z", r.Title())
	r.Results[0].Server = nil
	require.Equal(t, "-", r.Rows()[0][11])
}

func TestThousands(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 999: "999", 1000: "1,000", 1234567.6: "1,234,568", -1000: "-1,000"} {
		require.Equal(t, want, Thousands(v))
	}
	require.Equal(t, "1,234", Thousands(1234))
	require.Equal(t, "123", Ms(123.4))
}

// Goal: a report is read back as it was written.
func TestReportRoundTrip(t *testing.T) {
	r := sample("x", 1, 2)
	raw, err := json.Marshal(r)
	require.NoError(t, err)
	var back Report
	require.NoError(t, json.Unmarshal(raw, &back))
	require.Equal(t, *r, back)
	single := sample("x", 1)
	single.Result, single.Results = &single.Results[0], nil
	require.Len(t, single.All(), 1)
}
