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

// groupRuns lists the commands that start clusters and break them.
const groupRuns = "runs"

// runFlags are what the commands have that carry out runs.
type runFlags struct {
	seed             uint64
	faults           []int
	duration         time.Duration
	bootstrap, admin []string
	keep, out        string
	upgradeFrom      string
	quiet, locked    bool
	enough           <-chan struct{} // closed when somebody wants no more faults
}

func (f *runFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.Uint64Var(&f.seed, "seed", 0, "of the schedule (default: drawn at random, and printed)")
	fl.DurationVar(&f.duration, "duration", 0, "of the faults, instead of the scenario's")
	fl.StringVar(&f.keep, "data-dir", "", "`directory` for the nodes' data, which stays (default: a temporary one)")
	fl.BoolVar(&f.locked, "locked", false, "encrypt all connections and have everybody log in, as with 'chronik secure init'")
	fl.StringVar(&f.upgradeFrom, "upgrade-from", "", "older chronik `file` that forms the cluster; restarts use this binary, then the feature level is raised")
	fl.BoolVarP(&f.quiet, "quiet", "q", false, "print only the outcome")
}

// complete gives the addresses of a running cluster their ports.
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
	for _, list := range []struct {
		flag   string
		values []string
	}{{"bootstrap", f.bootstrap}, {"admin", f.admin}} {
		if len(list.values) > 0 {
			command = append(command, "--"+list.flag, strings.Join(list.values, ","))
		}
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
		Use: "run SCENARIO...", Short: "Break a cluster under load and check what its clients were told", GroupID: groupRuns,
		Long: `Start a cluster of this program, let producers, consumers and administrators work
on it, break it as the scenario and the seed say, heal it, and check everything that
the clients were told against the logs of all nodes. A scenario is the name of one
that 'chronik chaos scenarios' lists, or a YAML file.

Found are: records lost, changed, repeated, reordered or never given to a group;
offsets that show two records, also on two nodes; polls that skip or go back; high
watermarks and committed offsets that go back; topics that are not as told; partitions
not writable for too long; nodes that end by themselves or log a bug; requests without
an answer. A record that was reported as failed and is there all the same is counted.
Scenarios with keyed topics also compare each replica and each restored backup with a
model: no deleted key returns, no latest value is missing, no aborted record is read.

A failing run prints the command that repeats it. The same scenario and seed make
the same schedule; --faults keeps only some of its events. --out writes report.html,
report.json and, after a failure, the ends of the nodes' logs for each scenario.

Ctrl-C ends the faults, and what happened until then is checked. A second one ends
all at once.

With --bootstrap and --admin a running cluster is broken instead, whose nodes were
started with --chaos. Scenarios that kill, pause or add nodes cannot be used there.

--json prints the report: scenario, seed, passed, counts, events, violations, gaps,
timeline, leaders and more. Exit code 1 if something was found.`,
		Example: `  chronik chaos run leader-killed --seed 7 --out /tmp/report
  chronik chaos run leader-killed --seed 7 --faults 1,4
  chronik chaos run rolling-upgrade --upgrade-from /usr/bin/chronik
  chronik chaos run my.yaml --bootstrap h1:9092 --admin h1:9644,h2:9644,h3:9644`,
		Args: cli.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, names []string) error {
			if len(f.bootstrap) > 0 != (len(f.admin) > 0) {
				return cli.WithHint(cmd, errors.New("--bootstrap and --admin belong together: the admin addresses are those of all nodes"))
			}
			if len(f.bootstrap) > 0 && f.locked {
				return cli.WithHint(cmd, errors.New("--locked is for a cluster that the run starts"))
			}
			if err := f.complete(); err != nil {
				return cli.WithHint(cmd, err)
			}
			return f.runAll(cmd, names, asJSON)
		},
	}
	f.add(cmd)
	cmd.Flags().IntSliceVar(&f.faults, "faults", nil, "`ids` of the schedule's events that happen, 0: none (default: all)")
	cmd.Flags().StringSliceVar(&f.bootstrap, "bootstrap", nil, "Kafka `addresses` of a running cluster")
	cmd.Flags().StringSliceVar(&f.admin, "admin", nil, "admin `addresses` of all its nodes")
	cmd.Flags().StringVarP(&f.out, "out", "o", "", "`directory` for reports")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the report as JSON")
	return cmd
}

// runAll carries out scenarios until one of them is ended early.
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
			return errors.New("ended early: only what happened until then was checked")
		default:
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %s failed", failed, cli.Count(len(names), "scenario"))
	}
	return nil
}

// run carries out one scenario and writes its reports.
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
		return nil, fmt.Errorf("scenario %s, seed %d could not be carried out: %w", s.Name, f.seed, err)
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
		file, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if err := errors.Join(write(file), file.Close()); err != nil {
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
		Use: "scenarios [NAME]", Short: "List the scenarios that the program ships with", GroupID: groupRuns,
		Long: `List the scenarios that the program ships with, or show one: what it breaks, and
with --source its text, as a beginning for one of your own.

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
			if asJSON {
				return cli.PrintJSON(out, all)
			}
			w := cli.NewTable(out, "scenario", "nodes", "faults for", "breaks")
			for _, s := range all {
				w.AppendRow(table.Row{s.Name, s.Nodes, time.Duration(s.Duration), strings.TrimSpace(s.Breaks)})
			}
			w.Render()
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the scenarios as JSON")
	cmd.Flags().BoolVar(&source, "source", false, "print the scenarios' text")
	return cmd
}

func newChaosShrink() *cobra.Command {
	var f runFlags
	var tries int
	cmd := &cobra.Command{
		Use: "shrink SCENARIO", Short: "Find the faults of a failing run that matter", GroupID: groupRuns,
		Long: `Repeat a failing run with fewer and fewer of its faults, as long as it still fails,
and print the command for the smallest one. A run depends on more than its seed, so
each set of faults gets several tries before it counts as harmless.`,
		Example: `  chronik chaos shrink leader-killed --seed 7 --tries 3`,
		Args:    cli.OneArg("scenario"),
		RunE: func(cmd *cobra.Command, a []string) error {
			if f.seed == 0 {
				return cli.WithHint(cmd, errors.New("--seed of the failing run is needed"))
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
				return fmt.Errorf("the run with seed %d does not fail in %d tries; more --tries may help", f.seed, tries)
			}
			text.Fprintf(cmd.OutOrStdout(), "%d of %d faults are needed for it to fail:\n", len(left), len(all))
			smallest.Text(cmd.OutOrStdout())
			return nil
		},
	}
	f.add(cmd)
	cmd.Flags().IntVar(&tries, "tries", 2, "runs with a set of faults before it counts as harmless")
	return cmd
}
