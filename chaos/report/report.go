// Package report formats the result of a chaos run as text, JSON or a self-contained HTML page.
package report

import (
	"encoding/json"
	"io"
	"time"

	"chronik/chaos/history"
	"chronik/chaos/scenario"
)

// Report is the result of a run. Its JSON fields keep their names and meanings; new ones may be
// added.
type Report struct {
	Scenario *scenario.Scenario `json:"scenario"`
	Seed     uint64             `json:"seed"`
	Passed   bool               `json:"passed"`
	// Command repeats the run.
	Command string    `json:"command"`
	Began   time.Time `json:"began"`
	// Took is the duration of the whole run in seconds.
	Took float64 `json:"took_seconds"`
	// Healed is when the last fault ended, in seconds on the timeline.
	Healed float64 `json:"healed_seconds"`
	// Recovered is the time from then until the cluster had recovered.
	Recovered  float64             `json:"recovered_seconds"`
	Counts     history.Counts      `json:"counts"`
	Read       int                 `json:"read"`          // records in the logs at the end
	Reads      int                 `json:"reads"`         // how often the logs were read, each time from other nodes
	Maybe      int                 `json:"indeterminate"` // records reported as failed that are in the logs, which is allowed
	Events     []Event             `json:"events"`
	Violations []history.Violation `json:"violations"`
	// Keyed shows what the topics with random configurations went through; nil without them.
	Keyed *history.KeyedCounts `json:"keyed,omitempty"`
	// Limited reports that the producers stopped early because the checker reached its record
	// limit.
	Limited bool `json:"limited"`
	// Refused counts the errors that clients received, by message.
	Refused map[string]int `json:"refused"`
	// Gaps are how long partitions could not be written to, in seconds.
	Gaps  Gaps    `json:"gaps"`
	Slots []Slot  `json:"timeline"`
	Leads []Leads `json:"leaders"`
	// Logs holds the tails of the nodes' logs, which are written to a separate file.
	Logs string `json:"-"`
	// Nodes maps node indexes to the node IDs at the end of the run.
	Nodes []int32 `json:"nodes"`
}

// Gaps summarizes the longest gap of each partition.
type Gaps struct {
	Median  float64 `json:"median"`
	P99     float64 `json:"p99"`
	Longest float64 `json:"longest"`
	// Where is the partition with the longest one.
	Where string `json:"where"`
}

// Event is a fault that happened, or was to happen.
type Event struct {
	ID      int     `json:"id"`
	Fault   string  `json:"fault"`
	Target  string  `json:"target,omitempty"`
	Nodes   []int   `json:"nodes"`    // indexes into Report.Nodes
	NodeIDs []int32 `json:"node_ids"` // IDs of the same nodes when the event began
	Began   float64 `json:"began"`    // seconds since the timeline begins
	Ended   float64 `json:"ended"`
	Seed    uint64  `json:"seed"`
	// Strikes is how often an injected fault triggered.
	Strikes uint64 `json:"strikes"`
	// Skipped is why it did not happen.
	Skipped string `json:"skipped,omitempty"`
}

// SlotLength is the time that a Slot stands for.
const SlotLength = 250 * time.Millisecond

// Slot is an interval of the timeline as clients observed it.
type Slot struct {
	At        float64 `json:"at"` // seconds since the timeline begins
	Acked     int     `json:"acked"`
	Failed    int     `json:"failed"`
	Delivered int     `json:"delivered"`
	P50       float64 `json:"p50_ms"` // of the acknowledgements in it
	P99       float64 `json:"p99_ms"`
}

// Leads is how many partitions each node led at a time.
type Leads struct {
	At   float64       `json:"at"`
	By   map[int32]int `json:"by"`   // by node ID
	None int           `json:"none"` // partitions without a known leader
}

// Happened counts the events that were not skipped, by fault.
func (r *Report) Happened() map[string]int {
	out := make(map[string]int)
	for _, e := range r.Events {
		if e.Skipped == "" {
			name := e.Fault
			if e.Target != "" {
				name += " " + e.Target
			}
			out[name]++
		}
	}
	return out
}

// JSON writes the report.
func (r *Report) JSON(w io.Writer) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(r)
}
