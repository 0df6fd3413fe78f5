// Package chaos implements "chronik chaos": it injects faults into running nodes and runs
// scenarios.
package chaos

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/actors/chaos"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

// groupChaos is the help group of the fault injection commands.
const groupChaos = "chaos"

// Command returns the chaos command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "chaos", Short: "Inject faults and check that no data is lost", GroupID: cli.GroupNode,
		Example: `  chronik chaos inject --target partition/orders/0 --fault stall --for 5s --seed 7
  chronik chaos status
  chronik chaos clear`,
		Args: cli.NoSubcommand, RunE: cli.NeedSubcommand,
	}
	cmd.AddGroup(&cobra.Group{ID: groupChaos, Title: "Fault injection on a running node:"}, &cobra.Group{ID: groupRuns, Title: "Scenarios:"})
	cmd.AddCommand(newChaosInject(), newChaosList(), newChaosClear(), newChaosStatus(), newChaosWake(),
		newChaosRun(), newChaosScenarios(), newChaosShrink())
	return cmd
}

const chaosHelp = `The node must have been started with --chaos.`

func newChaosInject() *cobra.Command {
	var f cli.AdminFlags
	var r chaos.Request
	var last, delay, by time.Duration
	cmd := &cobra.Command{
		Use: "inject", Short: "Inject a fault into a running node", GroupID: groupChaos,
		Long: `Inject a fault into a running node. The fault lasts for the time given by --for, or
until 'chronik chaos clear' removes it.
` + chaosHelp + `

Targets and their faults:

  an actor path            kill, restart, stall, slow, delay, worker-stall
                           Paths: partition/TOPIC/N, commit/SHARD (a commit queue),
                           link/NODE, coordinator/N, discovery, metadata, replicas,
                           controller, membership, checkpointer, retention. The first
                           segment alone selects all actors of that kind. * and ? are
                           wildcards, as in 'partition/orders/*'.
  link/NODE or link        cut, delay, drop, duplicate, reorder
                           Affects traffic between nodes. --direction in or out limits
                           the fault to one direction.
  disk                     slow-fsync, error, fsync-error, full, torn-write, bit-flip
                           disk/wal, disk/replicas and disk/PATTERN select files.
  connection               kill, stall, slow
                           connection/PATTERN selects clients by address.
  credits                  squeeze (see --percent)
                           credits/requests selects only the memory for requests.
  process                  kill (SIGKILL), pause (SIGSTOP), clock-jump (see --by)

The node rejects faults that cannot occur in practice: messages between the actors
of one node are never lost, duplicated or reordered. After a disk error or a torn
write the node exits, because it can no longer guarantee durability.

--json prints the fault: id, target, fault, its settings, hits (what the target
matched), injected (how often it has triggered), began, until and ended.`,
		Example: `  chronik chaos inject --target partition/orders/0 --fault stall --for 5s --seed 7
  chronik chaos inject --target link/2 --fault cut --direction in --for 30s
  chronik chaos inject --target disk/wal --fault slow-fsync --delay 200ms --for 1m
  chronik chaos inject --target process --fault clock-jump --by -1h`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.Target == "" || r.Fault == "" {
				return cli.WithHint(cmd, fmt.Errorf("--target and --fault are required"))
			}
			r.For, r.Delay, r.By = chaos.Duration(last), chaos.Duration(delay), chaos.Duration(by)
			var out chaos.Fault
			if err := f.Post(cmd.Context(), "/api/v1/chaos/faults", r, &out); err != nil {
				return err
			}
			if f.JSON {
				return cli.PrintJSON(cmd.OutOrStdout(), out)
			}
			text.Fprintf(cmd.OutOrStdout(), "fault %d: %s of %s for %v, seed %d\n", out.ID, out.Fault, hitsText(out.Hits), time.Duration(out.For), out.Seed)
			return nil
		},
	}
	f.Add(cmd, "print the fault as JSON")
	fl := cmd.Flags()
	fl.StringVar(&r.Target, "target", "", "`target` of the fault, such as partition/orders/0")
	fl.StringVar(&r.Fault, "fault", "", "`name` of the fault, such as stall")
	fl.DurationVar(&last, "for", 10*time.Second, "how long the fault lasts")
	fl.DurationVar(&delay, "delay", 100*time.Millisecond, "latency that a delay, slow or slow-fsync fault adds each time")
	fl.Float64Var(&r.Probability, "probability", 1, "probability, from 0 to 1, that the fault triggers at each opportunity")
	fl.Uint64Var(&r.Count, "count", 0, "maximum number of times the fault triggers (default: unlimited, but 1 for kill, restart, error, fsync-error and torn-write)")
	fl.Uint64Var(&r.Seed, "seed", 0, "random seed, to repeat the choices of an earlier fault (default: random)")
	fl.StringVar(&r.Direction, "direction", "both", "direction of a link fault, seen from the node: in, out or both")
	fl.StringVar(&r.Class, "class", "local", "class of actor messages that a delay fault affects: local or reliable")
	fl.IntVar(&r.Percent, "percent", 100, "percentage of the memory credits that a squeeze fault withholds")
	fl.DurationVar(&by, "by", 0, "offset of a clock-jump fault; negative values go back in time")
	return cmd
}

func newChaosList() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List the active faults of a node", GroupID: groupChaos,
		Long: `List the active faults of one node.
` + chaosHelp + `

--json prints an array of faults; see 'chronik chaos inject --help'.`,
		Example: `  chronik chaos list`,
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s chaos.Status
			if err := f.Get(cmd.Context(), "/api/v1/chaos", &s); err != nil {
				return err
			}
			return cli.Print(cmd, f.JSON, cli.OrEmpty(s.Active), func(out io.Writer) { printFaults(out, s.Active) })
		},
	}
	f.Add(cmd, "print the faults as JSON")
	return cmd
}

func newChaosStatus() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "status", Short: "Show the active and recent faults of a node", GroupID: groupChaos,
		Long: `Show the active faults of one node and those that ended most recently.
` + chaosHelp + `

--json prints the object that the node serves at /api/v1/chaos, with active, ended
and injected (how often faults have triggered since the node started).`,
		Example: `  chronik chaos status --admin host2:9644`,
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s chaos.Status
			if err := f.Get(cmd.Context(), "/api/v1/chaos", &s); err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if f.JSON {
				return cli.PrintJSON(out, s)
			}
			text.Fprintf(out, "fault injection is enabled: %s active, triggered %d times since the node started\n", cli.Count(len(s.Active), "fault"), s.Injected)
			if len(s.Active)+len(s.Ended) > 0 {
				fmt.Fprintln(out)
				printFaults(out, append(s.Active, s.Ended...))
			}
			return nil
		},
	}
	f.Add(cmd, "print the status as JSON")
	return cmd
}

func newChaosClear() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "clear [ID...]", Short: "Remove the given faults, or all of them", GroupID: groupChaos,
		Long: `Remove the faults with the given IDs, or all active faults. Stalled work resumes
immediately, and withheld memory credits are returned.
` + chaosHelp + `

--json prints an object with cleared, the number of faults removed.`,
		Example: `  chronik chaos clear
  chronik chaos clear 3`,
		RunE: func(cmd *cobra.Command, ids []string) error {
			total := adminapi.Cleared{}
			if len(ids) == 0 {
				if err := f.Delete(cmd.Context(), "/api/v1/chaos/faults", &total); err != nil {
					return err
				}
			}
			for _, id := range ids {
				if _, err := strconv.ParseUint(id, 10, 64); err != nil {
					return cli.WithHint(cmd, fmt.Errorf("fault %q is not a number", id))
				}
				var one adminapi.Cleared
				if err := f.Delete(cmd.Context(), "/api/v1/chaos/faults/"+id, &one); err != nil {
					return fmt.Errorf("fault %s: %w", id, err)
				}
				total.Cleared += one.Cleared
			}
			if f.JSON {
				return cli.PrintJSON(cmd.OutOrStdout(), total)
			}
			text.Fprintf(cmd.OutOrStdout(), "%s cleared\n", cli.Count(total.Cleared, "fault"))
			return nil
		},
	}
	f.Add(cmd, "print the result as JSON")
	return cmd
}

func printFaults(out io.Writer, faults []chaos.Fault) {
	if len(faults) == 0 {
		fmt.Fprintln(out, "no faults")
		return
	}
	w := cli.NewTable(out, "id", "target", "fault", "state", "triggered", "seed", "matches")
	for _, f := range faults {
		state := cmp.Or(f.Ended, "until "+f.Until.Local().Format(time.TimeOnly))
		w.AppendRow(table.Row{f.ID, f.Target, f.Fault, state, f.Injected, f.Seed, hitsText(f.Hits)})
	}
	w.Render()
}

// hitsText lists the first few matches of a fault's target.
func hitsText(hits []string) string {
	const most = 3
	if len(hits) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(hits[:most], ", "), len(hits)-most)
	}
	return cli.OrNone(strings.Join(hits, ", "))
}
