// Package sim implements "chronik sim", which runs seeded cluster simulations.
package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/simulation"
	"chronik/cmd/chronik/internal/cli"
)

type simFlags struct {
	seeds string
	seed  uint64
	nodes int
	chaos time.Duration
	jobs  int
	trace bool
	first bool
	json  bool
}

// Command returns the sim command.
func Command() *cobra.Command {
	var f simFlags
	cmd := &cobra.Command{
		Use: "sim", Short: "Test the broker in deterministic simulations with faults", GroupID: cli.GroupNode,
		Long: `Run one simulated cluster per seed. The nodes run the broker's real code on a simulated
clock, network and disk, with a model of Raft. Nodes join and leave, lose power, disks
and records, are partitioned and change leaders. Meanwhile clients produce, consume,
commit offsets, write transactions and change topics. At the end the cluster must
recover, and every response that clients received must agree with the replicas.

A seed always gives the same run. A failure is printed with the events that led to it
and the command that repeats it. The exit code is 1 if a seed failed.

--json prints an object with seeds, failed (an array of objects with seed, steps,
error and command), steps, steps_per_second, virtual_seconds, seconds, faults,
records_checked, counts (by name) and met. met is state coverage: how often each
event occurred in each state of a node, replica, shard or move.`,
		Example: `  chronik sim                            # seeds 1 to 100
  chronik sim --seeds 1..10000           # a long run
  chronik sim --seed 4711 --trace        # print every step of one seed`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	fl := cmd.Flags()
	fl.StringVar(&f.seeds, "seeds", "1..100", "`range` of seeds to run, as FIRST..LAST")
	fl.Uint64Var(&f.seed, "seed", 0, "run only this seed")
	fl.IntVar(&f.nodes, "nodes", 3, "number of nodes in each cluster: 1, 3 or 5")
	fl.DurationVar(&f.chaos, "chaos", 2500*time.Millisecond, "how long faults last, in simulated time")
	fl.IntVar(&f.jobs, "jobs", runtime.GOMAXPROCS(0), "number of seeds to run in parallel")
	fl.BoolVar(&f.trace, "trace", false, "print every simulation step; requires --seed")
	fl.BoolVar(&f.first, "fail-fast", false, "stop at the first seed that fails")
	fl.BoolVar(&f.json, "json", false, "print the result as JSON")
	return cmd
}

// Result summarizes a range of seeds. It is the output of --json.
type Result struct {
	Seeds          int            `json:"seeds"`
	Failed         []simFailure   `json:"failed"`
	Steps          int            `json:"steps"`
	StepsPerSecond float64        `json:"steps_per_second"`
	Virtual        float64        `json:"virtual_seconds"`
	Seconds        float64        `json:"seconds"`
	Faults         int            `json:"faults"`
	Checked        int            `json:"records_checked"`
	Counts         map[string]int `json:"counts"`
	Met            map[string]int `json:"met"`
}

type simFailure struct {
	Seed    uint64 `json:"seed"`
	Steps   int    `json:"steps"`
	Error   string `json:"error"`
	Command string `json:"command"`
}

func (f *simFlags) run(cmd *cobra.Command) error {
	first, last, err := f.span(cmd.Flags().Changed("seed"), cmd.Flags().Changed("seeds"))
	if err != nil {
		return err
	}
	opts := simulation.Options{Nodes: f.nodes, Chaos: f.chaos}
	if f.trace {
		opts.Trace = cmd.OutOrStdout()
	}
	r, err := f.runSeeds(cmd.Context(), first, last, opts, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if f.json {
		err = cli.PrintJSON(cmd.OutOrStdout(), r)
	} else {
		err = r.print(cmd.OutOrStdout())
	}
	if err == nil && len(r.Failed) > 0 {
		err = fmt.Errorf("%d of %d seeds failed", len(r.Failed), r.Seeds)
	}
	return err
}

// span returns the first and the last seed.
func (f *simFlags) span(one, many bool) (first, last uint64, err error) {
	switch {
	case one && many:
		return 0, 0, cli.Usagef("only one of --seed and --seeds can be used")
	case f.trace && !one:
		return 0, 0, cli.Usagef("--trace needs --seed")
	case f.trace && f.json:
		return 0, 0, cli.Usagef("only one of --trace and --json can be used")
	case f.nodes < 1 || f.nodes > 5 || f.nodes%2 == 0:
		return 0, 0, cli.Usagef("--nodes must be 1, 3 or 5, not %d", f.nodes)
	case f.chaos <= 0:
		return 0, 0, cli.Usagef("--chaos must be more than 0, not %v", f.chaos)
	case f.jobs < 1:
		return 0, 0, cli.Usagef("--jobs must be at least 1, not %d", f.jobs)
	case one:
		return f.seed, f.seed, nil
	}
	from, to, ok := strings.Cut(f.seeds, "..")
	if !ok {
		to = from
	}
	first, err1 := strconv.ParseUint(from, 10, 64)
	last, err2 := strconv.ParseUint(to, 10, 64)
	if err1 != nil || err2 != nil || last < first || last == ^uint64(0) {
		return 0, 0, cli.Usagef("--seeds %q is not FIRST..LAST", f.seeds)
	}
	return first, last, nil
}

// command returns the command line that repeats a seed.
func (f *simFlags) command(seed uint64) string {
	out := fmt.Sprintf("chronik sim --seed %d", seed)
	if f.nodes != 3 {
		out += fmt.Sprintf(" --nodes %d", f.nodes)
	}
	if f.chaos != 2500*time.Millisecond {
		out += fmt.Sprintf(" --chaos %v", f.chaos)
	}
	return out
}

// simProgress is the time between two lines of progress.
const simProgress = 10 * time.Second

func (f *simFlags) runSeeds(ctx context.Context, first, last uint64, opts simulation.Options, progress io.Writer) (*Result, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	out := &Result{Failed: []simFailure{}, Counts: make(map[string]int), Met: make(map[string]int)}
	var mu sync.Mutex // guards out, next and told
	next, begin, told := first, time.Now(), time.Now()
	take := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		seed := next
		if seed > last || ctx.Err() != nil {
			return 0, false
		}
		next++
		return seed, true
	}
	note := func(r simulation.Report, err error) {
		mu.Lock()
		defer mu.Unlock()
		out.add(r)
		if err != nil {
			out.Failed = append(out.Failed, simFailure{Seed: r.Seed, Steps: r.Steps, Error: err.Error(), Command: f.command(r.Seed)})
			fmt.Fprintf(progress, "FAIL %v\n     repeat it with: %s\n", err, f.command(r.Seed))
			if f.first {
				stop()
			}
		}
		if time.Since(told) >= simProgress {
			told = time.Now()
			fmt.Fprintf(progress, "%d of %d seeds, %d failed, %.0f steps per second\n",
				out.Seeds, last-first+1, len(out.Failed), float64(out.Steps)/time.Since(begin).Seconds())
		}
	}
	var wg sync.WaitGroup
	for range f.jobs {
		wg.Go(func() {
			for seed, ok := take(); ok; seed, ok = take() {
				note(simulation.Run(seed, opts))
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil && !f.first {
		return nil, errors.New("interrupted")
	}
	out.Seconds = time.Since(begin).Seconds()
	out.StepsPerSecond = float64(out.Steps) / max(out.Seconds, 1e-9)
	slices.SortFunc(out.Failed, func(a, b simFailure) int { return cmp.Compare(a.Seed, b.Seed) })
	return out, nil
}

func (r *Result) add(x simulation.Report) {
	r.Seeds++
	r.Steps += x.Steps
	r.Virtual += x.Virtual.Seconds()
	r.Faults += x.Faults
	r.Checked += x.Checked
	for what, n := range x.Counts {
		r.Counts[what] += n
	}
	for what, n := range x.Met {
		r.Met[what] += n
	}
}

func (r *Result) print(w io.Writer) error {
	for _, f := range r.Failed {
		if _, err := fmt.Fprintf(w, "seed %d failed: %s\n  %s\n", f.Seed, firstLine(f.Error), f.Command); err != nil {
			return err
		}
	}
	for _, what := range slices.Sorted(maps.Keys(r.Counts)) {
		if _, err := fmt.Fprintf(w, "%10d  %s\n", r.Counts[what], what); err != nil {
			return err
		}
	}
	if missing, _ := simulation.Unmet(r.Met); len(missing) > 0 {
		if _, err := fmt.Fprintf(w, "not covered by any seed: %s\n", strings.Join(missing, "; ")); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(w, "%d seeds, %d failed; %d steps in %.1f s (%.0f per second), %.0f s of simulated time, %d faults, %d records checked\n",
		r.Seeds, len(r.Failed), r.Steps, r.Seconds, r.StepsPerSecond, r.Virtual, r.Faults, r.Checked)
	return err
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}
