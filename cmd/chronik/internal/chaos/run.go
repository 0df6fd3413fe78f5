package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/chaos/experiment"
	"chronik/chaos/report"
	"chronik/chaos/scenario"
	"chronik/chaos/scenarios"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// groupRuns is the help group of the scenario commands.
const groupRuns = "runs"

// runFlags are the flags of run and shrink.
type runFlags struct {
	seed             uint64
	faults           []int
	duration         time.Duration
	bootstrap, admin []string
	keep, out        string
	upgradeFrom      string
	quiet, locked    bool
	enough           <-chan struct{} // closed by the first Ctrl-C
}

func (f *runFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.Uint64Var(&f.seed, "seed", 0, "seed of the fault schedule (default: random; it is printed)")
	fl.DurationVar(&f.duration, "duration", 0, "how long to inject faults (default: the scenario's duration)")
	fl.StringVar(&f.keep, "data-dir", "", "`directory` for the nodes' data, kept after the run (default: a temporary directory)")
	fl.BoolVar(&f.locked, "locked", false, "start a secured cluster with TLS and authentication, as set up by 'chronik secure init'")
	fl.StringVar(&f.upgradeFrom, "upgrade-from", "", "older chronik `binary` to form the cluster with; restarted nodes run the current binary, then the feature level is raised")
	fl.BoolVarP(&f.quiet, "quiet", "q", false, "print only the result")
}

// complete adds default ports to the addresses of a running cluster.
func (f *runFlags) complete() (err error) {
	if len(f.bootstrap) == 0 {
		return nil
	}
	if f.bootstrap, err = cli.Addresses(cli.Joined(f.bootstrap), cli.DefaultPort); err != nil {
		return fmt.Errorf("--bootstrap: %w", err)
	}
	if f.admin, err = cli.Addresses(cli.Joined(f.admin), cli.DefaultAdminPort); err != nil {
		return fmt.Errorf("--admin: %w", err)
	}
	return nil
}

// load returns the scenario of that name or file.
func (f *runFlags) load(name string) (*scenario.Scenario, error) {
	raw, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(name, "./") {
		raw, err = scenarios.Source(name)
	}
	if err != nil {
		return nil, &cli.UsageError{Err: err}
	}
	s, err := scenario.Parse(raw)
	if err != nil {
		return nil, &cli.UsageError{Err: err}
	}
	if f.duration > 0 {
		s.Duration = scenario.Duration(f.duration)
	}
	s.Locked = s.Locked || f.locked
	for f.seed == 0 {
		f.seed = uint64(rand.Uint32())
	}
	return s, nil
}

// options returns what a run needs.
func (f *runFlags) options(name string, s *scenario.Scenario, log io.Writer) (experiment.Options, error) {
	self, err := os.Executable()
	if err != nil {
		return experiment.Options{}, err
	}
	command := []string{"chronik chaos run", name}
	if f.duration > 0 {
		command = append(command, "--duration", f.duration.String())
	}
	if f.locked {
		command = append(command, "--locked")
	}
	if f.upgradeFrom != "" {
		command = append(command, "--upgrade-from", f.upgradeFrom)
	}
	if len(f.bootstrap) > 0 {
		command = append(command, "--bootstrap", cli.Joined(f.bootstrap), "--admin", cli.Joined(f.admin))
	}
	began := time.Now()
	return experiment.Options{
		Scenario: s, Seed: f.seed, Only: f.faults, Enough: f.enough, Binary: self, UpgradeFrom: f.upgradeFrom, Dir: f.keep,
		Bootstrap: f.bootstrap, Admin: f.admin, Command: strings.Join(command, " "),
		Logf: func(format string, args ...any) {
			if !f.quiet {
				text.Fprintf(log, "%7.1fs  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
			}
		},
	}, nil
}

func newChaosRun() *cobra.Command {
	var f runFlags
	var asJSON bool
	cmd := &cobra.Command{
		Use: "run SCENARIO...", Short: "Run a fault scenario against a cluster under load and verify the result", GroupID: groupRuns,
		Long: `Start a local cluster from this binary, put it under load, inject the scenario's
faults and let it recover. Then compare every response that clients received with
the logs of all nodes. SCENARIO is a name from 'chronik chaos scenarios' or a YAML file.

A run fails on:
  - lost, changed, duplicated or reordered records, or records a group never received
  - two different records at one offset, on the same node or on different nodes
  - polls that skip or rewind, and high watermarks or committed offsets that decrease
  - topic metadata that contradicts earlier responses
  - partitions that are unwritable for too long, and requests without a response
  - nodes that exit unexpectedly or log a bug
A record that was reported as failed but was written is only counted. Scenarios with
keyed topics also compare each replica and each restored backup with a model: no
deleted key reappears, no latest value is missing, and no aborted record is read.

The same scenario and seed give the same schedule of events, and --faults selects
some of them. A failed run prints the command that repeats it. Ctrl-C ends the faults
and checks the run so far; a second Ctrl-C exits immediately.

With --bootstrap and --admin, the run uses a running cluster whose nodes were started
with --chaos. The scenario may then only inject faults with a target and transfer
leadership. The run creates its own topics and leaves them in place. If a name is
taken, it appends a number, as in orders-2, and does not touch the existing topic.

Output names nodes by node ID, as 'chronik cluster status' does. In a scenario file,
'node: N' is an index instead: it counts from 0, in the order in which the run starts
the nodes or in the order of --admin. The run logs which node each index selects.

--json prints the report: scenario, seed, passed, counts, events, violations, gaps,
timeline, leaders and more. An event has nodes (indexes) and node_ids. The exit code
is 1 if a check failed.`,
		Example: `  chronik chaos run leader-killed --seed 7 --out /tmp/report
  chronik chaos run leader-killed --seed 7 --faults 1,4
  chronik chaos run rolling-upgrade --upgrade-from /usr/bin/chronik
  chronik chaos run my.yaml --bootstrap h1:9092 --admin h1:9644,h2:9644,h3:9644`,
		Args: cli.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, names []string) error {
			if len(f.bootstrap) > 0 != (len(f.admin) > 0) {
				return cli.WithHint(cmd, errors.New("--bootstrap and --admin must be used together; --admin lists the admin API addresses of all nodes"))
			}
			if len(f.bootstrap) > 0 && f.locked {
				return cli.WithHint(cmd, errors.New("--locked cannot be used with --bootstrap: it applies only to a cluster that the run starts"))
			}
			if err := f.complete(); err != nil {
				return cli.WithHint(cmd, err)
			}
			return f.runAll(cmd, names, asJSON)
		},
	}
	f.add(cmd)
	cmd.Flags().IntSliceVar(&f.faults, "faults", nil, "`IDs` of the scheduled events to run, or 0 for none (default: all)")
	cmd.Flags().StringSliceVar(&f.bootstrap, "bootstrap", nil, "Kafka `addresses` of a running cluster to use instead of starting one; requires --admin")
	cmd.Flags().StringSliceVar(&f.admin, "admin", nil, "admin API `addresses` of all nodes of a running cluster; requires --bootstrap")
	cmd.Flags().StringVarP(&f.out, "out", "o", "", "`directory` for each scenario's report.html, report.json and, after a failure, nodes.log")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the report as JSON")
	return cmd
}

// runAll runs the scenarios in order until one is interrupted.
func (f *runFlags) runAll(cmd *cobra.Command, names []string, asJSON bool) error {
	enough, ctx, stop := cli.UntilSecondSignal(cmd.Context())
	defer stop()
	f.enough = enough
	failed := 0
	for _, name := range names {
		r, err := f.run(ctx, cmd, name)
		if err != nil {
			return err
		}
		if asJSON {
			err = r.JSON(cmd.OutOrStdout())
		} else {
			r.Text(cmd.OutOrStdout())
		}
		if err != nil {
			return err
		}
		if !r.Passed {
			failed++
		}
		select {
		case <-enough:
			return errors.New("interrupted: only the run up to that point was checked")
		default:
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %s failed", failed, cli.Count(len(names), "scenario"))
	}
	return nil
}

// run executes one scenario and writes its reports.
func (f *runFlags) run(ctx context.Context, cmd *cobra.Command, name string) (*report.Report, error) {
	s, err := f.load(name)
	if err != nil {
		return nil, err
	}
	opts, err := f.options(name, s, cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	opts.Logf("scenario %s, seed %d: %s", s.Name, f.seed, s.Breaks)
	r, err := experiment.Run(ctx, opts)
	if ctx.Err() != nil {
		return nil, errors.New("interrupted: nothing was checked")
	}
	if err != nil {
		return nil, fmt.Errorf("scenario %s, seed %d could not be run: %w", s.Name, f.seed, err)
	}
	return r, f.write(r)
}

// write writes a report's files.
func (f *runFlags) write(r *report.Report) error {
	if f.out == "" {
		return nil
	}
	dir := filepath.Join(f.out, fmt.Sprintf("%s-%d", r.Scenario.Name, r.Seed))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, write := range map[string]func(io.Writer) error{"report.html": r.HTML, "report.json": r.JSON} {
		if err := cli.WriteFile(filepath.Join(dir, name), write); err != nil {
			return err
		}
	}
	if r.Passed || r.Logs == "" {
		return nil
	}
	return os.WriteFile(filepath.Join(dir, "nodes.log"), []byte(r.Logs), 0o600)
}

func newChaosScenarios() *cobra.Command {
	var asJSON, source bool
	cmd := &cobra.Command{
		Use: "scenarios [NAME]", Short: "List the built-in scenarios", GroupID: groupRuns,
		Long: `List the built-in scenarios, or show the one named NAME. --source prints the YAML,
which is a starting point for your own scenario. In it, 'node: N' is an index from 0,
not a node ID.

--json prints an array of scenarios with name, breaks, nodes, duration, load and faults.`,
		Example: `  chronik chaos scenarios
  chronik chaos scenarios leader-killed --source > mine.yaml`,
		Args: cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, names []string) error {
			if len(names) == 0 {
				names = scenarios.Names()
			}
			out := cmd.OutOrStdout()
			all := make([]*scenario.Scenario, 0, len(names))
			for _, name := range names {
				if source {
					raw, err := scenarios.Source(name)
					if err != nil {
						return &cli.UsageError{Err: err}
					}
					if _, err := out.Write(raw); err != nil {
						return err
					}
					continue
				}
				s, err := scenarios.Load(name)
				if err != nil {
					return &cli.UsageError{Err: err}
				}
				all = append(all, s)
			}
			if source {
				return nil
			}
			return cli.PrintList(cmd, asJSON, all, []string{"scenario", "nodes", "duration", "description"}, func(s *scenario.Scenario) table.Row {
				return table.Row{s.Name, s.Nodes, time.Duration(s.Duration), strings.TrimSpace(s.Breaks)}
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the scenarios as JSON")
	cmd.Flags().BoolVar(&source, "source", false, "print the scenarios as YAML")
	return cmd
}

func newChaosShrink() *cobra.Command {
	var f runFlags
	var tries int
	cmd := &cobra.Command{
		Use: "shrink SCENARIO", Short: "Reduce a failing run to the faults that cause the failure", GroupID: groupRuns,
		Long: `Remove faults from a failing run for as long as it still fails, then print the
command for the smallest failing run. Runs also depend on timing, so a set of faults
counts as harmless only after it has passed --tries times.`,
		Example: `  chronik chaos shrink leader-killed --seed 7 --tries 3`,
		Args:    cli.OneArg("scenario"),
		RunE: func(cmd *cobra.Command, a []string) error {
			if f.seed == 0 {
				return cli.WithHint(cmd, errors.New("--seed is required: pass the seed of the failing run"))
			}
			if tries < 1 {
				return cli.WithHint(cmd, fmt.Errorf("--tries must be at least 1, not %d", tries))
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			s, err := f.load(a[0])
			if err != nil {
				return err
			}
			var all []int
			for _, e := range s.Schedule(f.seed) {
				all = append(all, e.ID)
			}
			var smallest *report.Report
			left, err := experiment.Shrink(all, func(ids []int) (bool, error) {
				for range tries {
					f.faults = slices.Clone(ids)
					r, err := f.run(ctx, cmd, a[0])
					if err != nil {
						return false, err
					}
					if !r.Passed {
						smallest = r
						return true, nil
					}
				}
				return false, nil
			})
			if err != nil {
				return err
			}
			if smallest == nil {
				return fmt.Errorf("the run with seed %d did not fail in %d tries; raise --tries", f.seed, tries)
			}
			text.Fprintf(cmd.OutOrStdout(), "%d of %d faults are needed to reproduce the failure:\n", len(left), len(all))
			smallest.Text(cmd.OutOrStdout())
			return nil
		},
	}
	f.add(cmd)
	cmd.Flags().IntVar(&tries, "tries", 2, "number of passing runs after which a set of faults counts as harmless")
	return cmd
}
