package report

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/chaos/history"
	"chronik/chaos/scenario"
)

func sample(t *testing.T) *Report {
	t.Helper()
	s, err := scenario.Parse([]byte("name: some-thing\nbreaks: '<script>alert(1)</script> and all must hold.'\n"))
	require.NoError(t, err)
	r := &Report{
		Scenario: s, Seed: 7, Command: "chronik chaos run some-thing --seed 7", Began: time.Unix(0, 0), Took: 30, Healed: 20, Recovered: 0.25,
		Counts: history.Counts{Acked: 12345, Failed: 3, Commits: 4, Polled: 5}, Read: 12346, Reads: 4, Maybe: 1,
		Events: []Event{
			{ID: 1, Fault: "kill", Nodes: []int{1}, NodeIDs: []int32{1}, Began: 2, Ended: 4},
			{ID: 2, Fault: "stall", Target: "partition/<b>", Nodes: []int{0, 2}, NodeIDs: []int32{3, 2}, Began: 5, Ended: 6, Strikes: 9},
			{ID: 3, Fault: "kill", Nodes: []int{}, Skipped: "1 nodes are down already"},
		},
		Violations: []history.Violation{},
		Refused:    map[string]int{"<i>an error</i>": 2}, Nodes: []int32{3, 1, 2},
		Gaps: Gaps{Median: 0.1, P99: 0.5, Longest: 1.5, Where: "orders/3"},
	}
	for i := range 100 {
		r.Slots = append(r.Slots, Slot{At: float64(i) / 4, Acked: i, Failed: i / 50, Delivered: i / 2, P50: 1, P99: float64(i * i)})
		r.Leads = append(r.Leads, Leads{At: float64(i) / 4, By: map[int32]int{1: 2, 3: 1}, None: i % 2})
	}
	return r
}

func TestPageNamesNodesByID(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	require.NoError(t, sample(t).HTML(&b))
	require.Contains(t, b.String(), "on node 3, 2,")
	require.NotContains(t, b.String(), "node 0")
}

// Goal: the page is whole, needs nothing from elsewhere, and shows texts as texts.
// Method: its drawings are parsed as XML, and it is searched for addresses.
func TestPage(t *testing.T) {
	for _, r := range []*Report{sample(t), {Scenario: sample(t).Scenario}} {
		var b bytes.Buffer
		require.NoError(t, r.HTML(&b))
		page := b.String()
		require.NotContains(t, page, "<script")
		require.NotContains(t, page, "http")
		require.NotContains(t, page, "<i>an error")
		require.NotContains(t, page, "partition/<b>")
		require.NotContains(t, page, "{{")
		require.Contains(t, page, "</html>")
		require.Equal(t, 4, strings.Count(page, "<svg"))
		for part := range strings.SplitSeq(page, "<svg") {
			drawing, _, ok := strings.Cut("<svg"+part, "</svg>")
			if !ok {
				continue
			}
			d := xml.NewDecoder(strings.NewReader(drawing + "</svg>"))
			for {
				_, err := d.Token()
				if errors.Is(err, io.EOF) {
					break
				}
				require.NoError(t, err, drawing)
			}
			require.NotContains(t, drawing, "NaN")
		}
	}
}

func TestText(t *testing.T) {
	r := sample(t)
	r.Passed = true
	var b bytes.Buffer
	r.Text(&b)
	require.Contains(t, b.String(), "PASSED  some-thing  seed 7")
	require.Contains(t, b.String(), "1 kill, 1 stall partition/<b>, 1 skipped")
	require.NotContains(t, b.String(), "repeat it")
	r.Passed = false
	for range 30 {
		r.Violations = append(r.Violations, history.Violation{Kind: history.Lost, Partition: history.Partition{Topic: "orders", Index: 3}, Offset: 17, Detail: "gone"})
	}
	b.Reset()
	r.Text(&b)
	require.Contains(t, b.String(), "FAILED")
	require.Contains(t, b.String(), "30 violations")
	require.Contains(t, b.String(), "lost: orders/3 offset 17: gone")
	require.Contains(t, b.String(), "and 10 more")
	require.Contains(t, b.String(), "repeat it with: chronik chaos run some-thing --seed 7")
}

func TestJSON(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, sample(t).JSON(&b))
	var got map[string]any
	require.NoError(t, json.Unmarshal(b.Bytes(), &got))
	for _, key := range []string{"scenario", "seed", "passed", "counts", "events", "violations", "gaps", "timeline", "leaders"} {
		require.Contains(t, got, key)
	}
}
