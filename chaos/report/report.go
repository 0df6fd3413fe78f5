// Package report tells what came of a chaos run: to a terminal, to programs as
// JSON, and to people as a page of HTML that needs nothing but itself.
package report

import (
	"encoding/json"
	"io"
	"time"

	"chronik/chaos/history"
	"chronik/chaos/scenario"
)

// Report is the result of a run. It is what JSON readers get: fields keep their
// names and meaning, and new ones may be added.
type Report struct {
	Scenario *scenario.Scenario `json:"scenario"`
	Seed     uint64             `json:"seed"`
	Passed   bool               `json:"passed"`
	// Command repeats the run.
	Command string    `json:"command"`
	Began   time.Time `json:"began"`
	// Took is all of the run in seconds.
	Took float64 `json:"took_seconds"`
	// Healed is when the faults were over, in seconds since the timeline begins.
	Healed float64 `json:"healed_seconds"`
	// Recovered is how long it took from there until everything worked.
	Recovered  float64             `json:"recovered_seconds"`
	Counts     history.Counts      `json:"counts"`
	Read       int                 `json:"read"`          // records in the logs at the end
	Reads      int                 `json:"reads"`         // how often the logs were read, each time from other nodes
	Maybe      int                 `json:"indeterminate"` // records that failed and are in the logs all the same: allowed
	Events     []Event             `json:"events"`
	Violations []history.Violation `json:"violations"`
	// Keyed shows what the topics with random configurations went through; nil without them.
	Keyed *history.KeyedCounts `json:"keyed,omitempty"`
	// Limited tells that the producers stopped early, because there were as many
	// records as the checker has room for.
	Limited bool `json:"limited"`
	// Refused are the errors that clients were given, by their text.
	Refused map[string]int `json:"refused"`
	// Gaps are how long partitions could not be written to, in seconds.
	Gaps  Gaps    `json:"gaps"`
	Slots []Slot  `json:"timeline"`
	Leads []Leads `json:"leaders"`
	// Logs are the ends of the nodes' logs, for a file of its own.
	Logs string `json:"-"`
	// Nodes are the broker ids in the order of the run's node numbers.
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
	// Strikes is how often an injected fault has struck.
	Strikes uint64 `json:"strikes"`
	// Skipped is why it did not happen.
	Skipped string `json:"skipped,omitempty"`
}

// SlotLength is the time that a Slot stands for.
const SlotLength = 250 * time.Millisecond

// Slot is a stretch of the timeline, as clients saw it.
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
	By   map[int32]int `json:"by"`   // broker id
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
