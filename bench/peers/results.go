package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"chronik/bench/report"
	"chronik/internal/machine"
)

// results is what one run of this program measured. It is written as JSON.
type results struct {
	Started time.Time    `json:"started"`
	Machine machine.Info `json:"machine"`
	Rounds  int          `json:"rounds"`
	// RehearsalSeconds is how long each system was at full load before its first job.
	RehearsalSeconds float64       `json:"rehearsal_seconds"`
	WarmUpSeconds    float64       `json:"warm_up_seconds"`
	DurationSeconds  float64       `json:"duration_seconds"`
	Systems          []systemFacts `json:"systems"`
	Runs             []runResult   `json:"runs"`

	work string // the servers' directory, whose disk must be quiet before a job; empty skips that
}

type systemFacts struct {
	Name     string            `json:"name"`
	Nodes    int               `json:"nodes"`
	Software string            `json:"software"`
	Settings map[string]string `json:"settings"`
	// Configs are the complete files that the nodes were started with, in the
	// last round; only addresses and directories differ between rounds.
	Configs []string `json:"configs,omitempty"`
	Unfair  []string `json:"unfair,omitempty"`
}

// runResult is one job on one system; it has a result or an error.
type runResult struct {
	System string `json:"system"`
	Nodes  int    `json:"nodes"`
	Job    string `json:"job"`
	Round  int    `json:"round"`
	// Load is nil if the system has its own load generator.
	Load   *loadFacts     `json:"load,omitempty"`
	Result *report.Result `json:"result,omitempty"`
	Error  string         `json:"error,omitempty"`
}

// loadFacts are the settings of a job's load.
type loadFacts struct {
	Rate        float64 `json:"rate,omitempty"`
	Concurrency int     `json:"concurrency"`
	Acks        string  `json:"acks"`
	Keys        string  `json:"keys"`
	LingerMs    float64 `json:"linger_ms"`
	BatchBytes  int     `json:"batch_bytes"`
	Idempotent  bool    `json:"idempotent"`
	Compression string  `json:"compression"`
}

// started notes the files that a system's nodes were started with.
func (r *results) started(s system, configs []string) {
	for i := range r.Systems {
		if r.Systems[i].Name == s.name && r.Systems[i].Nodes == s.nodes {
			r.Systems[i].Configs = configs
		}
	}
}

// slowest returns the lowest throughput at full load within a round, over the
// systems of a size that are measured over the Kafka protocol: only they run
// jobs at a rate. It is 0 if there is none.
func (r *results) slowest(nodes, round int) float64 {
	slowest := 0.0
	for _, run := range r.Runs {
		if run.Nodes != nodes || run.Round != round || run.Job != fullLoad || run.Load == nil || run.Result == nil {
			continue
		}
		if v := run.Result.RecordsPerSecond; slowest == 0 || v < slowest {
			slowest = v
		}
	}
	return slowest
}

// add notes the outcome of a job.
func (r *results) add(s system, j job, round int, res report.Result, err error) {
	run := runResult{System: s.name, Nodes: s.nodes, Job: j.name, Round: round}
	if c := j.cfg; s.load == nil && j.groups == nil {
		run.Load = &loadFacts{
			Rate: c.Rate, Concurrency: c.Concurrency, Acks: c.Acks, Keys: c.Keys, LingerMs: float64(c.Linger.Microseconds()) / 1000,
			BatchBytes: c.BatchBytes, Idempotent: c.Idempotent, Compression: c.Compression,
		}
	}
	switch {
	case err != nil:
		run.Error = err.Error()
		fmt.Fprintf(os.Stderr, "  %-16s %s\n", j.name, strings.ReplaceAll(run.Error, "\n", "; "))
	case res.Groups != nil:
		run.Result = &res
		fmt.Fprintf(os.Stderr, "  %-16s %s heartbeats/s, %.1f %% of a core\n", j.name, report.Thousands(heartbeats.of(&res)), busy.of(&res))
	default:
		run.Result = &res
		fmt.Fprintf(os.Stderr, "  %-16s %s records/s, p50 %s, p99 %s ms, %s records verified\n", j.name,
			report.Thousands(res.RecordsPerSecond), report.Ms(res.Latency.P50), report.Ms(res.Latency.P99), report.Thousands(float64(res.Verified.Records)))
	}
	r.Runs = append(r.Runs, run)
}

// failed returns an error if a job has no figure in any round.
func (r *results) failed() error {
	var all []error
	for _, run := range r.Runs {
		if run.Error != "" {
			all = append(all, fmt.Errorf("%s on %s, %d node(s), round %d: %s", run.Job, run.System, run.Nodes, run.Round, run.Error))
		}
	}
	return errors.Join(all...)
}

// write writes the JSON and the table, named by the time of the run.
func (r *results) write(dir string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	raw, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	base := filepath.Join(dir, "peers-"+r.Started.Format("2006-01-02T150405Z"))
	if err := os.WriteFile(base+".json", append(raw, '\n'), 0o600); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "written:", base+".json and .md")
	return os.WriteFile(base+".md", []byte(r.table()), 0o600)
}

// median returns the median of a figure over the rounds, the lower one for an even count, and
// whether any round has it.
func (r *results) median(system string, nodes int, job string, figure func(*report.Result) float64) (float64, bool) {
	var all []float64
	for _, run := range r.Runs {
		if run.System == system && run.Nodes == nodes && run.Job == job && run.Result != nil {
			all = append(all, figure(run.Result))
		}
	}
	if len(all) == 0 {
		return 0, false
	}
	slices.Sort(all)
	return all[(len(all)-1)/2], true
}

// figure is a row of the table.
type figure struct {
	name string
	// better is the direction that counts as better; unset if the figure is the same for all
	// systems.
	better order
	of     func(*report.Result) float64
	text   func(float64) string
}

type order int

const (
	neither order = iota
	more
	less
	none // less, and zero is a result; a negative value is unknown
)

var (
	throughput = figure{"records/s", more, func(r *report.Result) float64 { return r.RecordsPerSecond }, report.Thousands}
	rate       = figure{"records/s, the same for all", neither, throughput.of, report.Thousands}
	p50        = figure{"p50 ms", less, func(r *report.Result) float64 { return r.Latency.P50 }, report.Ms}
	p99        = figure{"p99 ms", less, func(r *report.Result) float64 { return r.Latency.P99 }, report.Ms}
	cost       = figure{"server s/M", less, func(r *report.Result) float64 {
		if r.Server == nil {
			return 0
		}
		return r.Server.CPUPerMillion
	}, hundredths}
	readBehind = figure{"records/s read by lagging consumers", more, func(r *report.Result) float64 {
		if r.Reads == nil {
			return 0
		}
		return r.Reads.RecordsPerSecond
	}, report.Thousands}
	disturbed = figure{"producers' p99 meanwhile, times that before", less, func(r *report.Result) float64 {
		if r.CatchUp == nil {
			return 0
		}
		return r.CatchUp.P99Ratio
	}, hundredths}
	committed = figure{"transactions/s", more, ofTransactions(func(t *report.Transactions, _ *report.Result) float64 { return t.PerSecond }), report.Thousands}
	inTurn    = figure{"part of the records/s without transactions", more, ofTransactions(func(t *report.Transactions, r *report.Result) float64 { return r.RecordsPerSecond / t.Plain }), hundredths}
	syncs     = figure{"fsyncs of the disk in the time of a transaction", less, ofTransactions(func(t *report.Transactions, _ *report.Result) float64 { return t.Syncs / t.PerSecond }), hundredths}
)

// The figures of idle-groups.
var (
	heartbeats = figure{"heartbeats/s", neither, func(r *report.Result) float64 { return float64(r.Groups.Heartbeats) / r.Seconds }, report.Thousands}
	busy       = figure{"server CPU, % of a core", less, func(r *report.Result) float64 { return 100 * r.Server.CPUSeconds / r.Seconds }, hundredths}
	written    = figure{"KiB written to storage", none, func(r *report.Result) float64 { return float64(r.Groups.WrittenBytes) / 1024 }, report.Thousands}
	logSyncs   = figure{"fsyncs of logs, if the server reports them", none, func(r *report.Result) float64 { return float64(*cmp.Or(r.Groups.Fsyncs, new(int64(-1)))) }, report.Thousands}
)

func ofTransactions(figure func(*report.Transactions, *report.Result) float64) func(*report.Result) float64 {
	return func(r *report.Result) float64 {
		if r.Transactions == nil {
			return 0
		}
		return figure(r.Transactions, r)
	}
}

func hundredths(v float64) string { return fmt.Sprintf("%.2f", v) }

// figuresOf lists the table rows of each job.
var figuresOf = map[string][]figure{
	fullLoad:          {throughput, cost},
	"produce-java":    {throughput, p99, cost},
	"produce-1000":    {throughput, cost},
	"clients-128":     {throughput, p99, cost},
	"consume":         {throughput, cost},
	"catch-up":        {readBehind, disturbed},
	"produce-at-rate": {rate, p50, p99, cost},
	"end-to-end":      {rate, p50, p99, cost},

	"transactions-100ms": {throughput, inTurn, cost},
	"transactions-64x1":  {committed, p50, p99},
	"transactions-64x50": {committed, p50, p99},
	"transactions-1x1":   {committed, p50, p99, syncs},
	"transactions-1x50":  {committed, p50, p99, syncs},

	"idle-groups": {heartbeats, busy, p99, logSyncs, written},
}

// table returns the medians as Markdown. The figure in parentheses says how
// many times better Chronik's is: above 1 it is the better one.
func (r *results) table() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Medians of %d round(s), %g s each after %g s of warm-up, the first one after %g s at full load; %d cores shared by servers and load, load average before: %s. ", r.Rounds, r.DurationSeconds, r.WarmUpSeconds, r.RehearsalSeconds, r.Machine.Cores, r.Machine.Load)
	b.WriteString("In parentheses: how many times better Chronik is; *failed*: also if a rate was not reached. *server s/M* is the CPU time of all nodes per million records. ")
	fmt.Fprintf(&b, "If %s was run, produce-at-rate and end-to-end have a half and a fifth of what the slowest system did in it.\n\n| nodes | workload | |", fullLoad)
	var names []string
	for _, s := range r.Systems {
		if !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
			fmt.Fprintf(&b, " %s |", s.Name)
		}
	}
	b.WriteString("\n|--|--|--|" + strings.Repeat("--|", len(names)) + "\n")
	var seen []string
	for _, run := range r.Runs {
		key := fmt.Sprint(run.Nodes, run.Job)
		if slices.Contains(seen, key) {
			continue
		}
		seen = append(seen, key)
		for _, f := range figuresOf[run.Job] {
			fmt.Fprintf(&b, "| %d | %s | %s |", run.Nodes, run.Job, f.name)
			for _, name := range names {
				fmt.Fprintf(&b, " %s |", r.cell(name, run.Nodes, run.Job, f))
			}
			b.WriteString("\n")
		}
	}
	b.WriteString("\nUneven:\n\n")
	for _, s := range r.Systems {
		for _, u := range s.Unfair {
			if line := fmt.Sprintf("* %s (%s): %s.\n", s.Name, s.Software, u); !strings.Contains(b.String(), line) {
				b.WriteString(line)
			}
		}
	}
	return b.String()
}

// cell returns a system's figure with its ratio to Chronik's.
func (r *results) cell(name string, nodes int, job string, f figure) string {
	v, ok := r.median(name, nodes, job, f.of)
	if !ok && slices.ContainsFunc(r.Runs, func(run runResult) bool { return run.System == name && run.Nodes == nodes && run.Job == job }) {
		return "failed"
	}
	if !ok || v < 0 || v == 0 && f.better != none {
		return "-"
	}
	ours, ok := r.median("chronik", nodes, job, f.of)
	switch {
	case !ok || ours == 0 || name == "chronik" || f.better == neither:
		return f.text(v)
	case f.better == more:
		return fmt.Sprintf("%s (%.2f)", f.text(v), ours/v)
	}
	return fmt.Sprintf("%s (%.2f)", f.text(v), v/ours)
}
