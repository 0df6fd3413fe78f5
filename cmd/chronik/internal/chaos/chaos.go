// Package chaos implements "chronik chaos": it injects faults into running nodes and runs
// scenarios.
package chaos

import (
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

// groupChaos lists the commands that break things on purpose.
const groupChaos = "chaos"

// Command returns the chaos command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "chaos", Short: "Break nodes on purpose, and check that nothing is lost", GroupID: cli.GroupNode,
		Example: `  chronik chaos inject --target partition/orders/0 --fault stall --for 5s --seed 7
  chronik chaos status
  chronik chaos clear`,
		Args: cli.NoSubcommand, RunE: cli.NeedSubcommand,
	}
	cmd.AddGroup(&cobra.Group{ID: groupChaos, Title: "Faults in a running node:"}, &cobra.Group{ID: groupRuns, Title: "Runs that are checked:"})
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
		Long: `Inject a fault into a running node. It ends by itself when its time is over, or
with 'chronik chaos clear'.
` + chaosHelp + `

Targets, and the faults that each can suffer:
  an actor by its path     kill, restart, stall, slow, delay, worker-stall
    partition/TOPIC/N, commit/SHARD (its commit queue), link/NODE, coordinator/N,
    discovery, metadata, replicas, controller, membership, checkpointer, retention;
    a first word alone is all of its kind, * and ? match, as in 'partition/orders/*'
  link/NODE or link        cut, delay, drop, duplicate, reorder of what nodes tell each
                           other; --direction in or out makes it one way
  disk                     slow-fsync, error, fsync-error, full, torn-write, bit-flip;
                           disk/wal, disk/replicas or disk/PATTERN narrow it to some files
  connection               kill, stall, slow; connection/PATTERN of client addresses
  credits                  squeeze, by --percent; credits/requests
  process                  kill (SIGKILL), pause (SIGSTOP), clock-jump, by --by

What cannot happen to a working node is refused with the reason: messages between
actors of one node are never lost, repeated or reordered. After an error or a torn
write the node ends itself, because what it acknowledged must not depend on luck.

--json prints the fault: id, target, fault, its settings, hits (what it is in force
on), injected (how often it has struck), began, until and ended.`,
		Example: `  chronik chaos inject --target partition/orders/0 --fault stall --for 5s --seed 7
  chronik chaos inject --target link/2 --fault cut --direction in --for 30s
  chronik chaos inject --target disk/wal --fault slow-fsync --delay 200ms --for 1m
  chronik chaos inject --target process --fault clock-jump --by -1h`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.Target == "" || r.Fault == "" {
				return cli.WithHint(cmd, fmt.Errorf("--target and --fault are needed"))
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
	fl.StringVar(&r.Target, "target", "", "`what` to break, such as partition/orders/0")
	fl.StringVar(&r.Fault, "fault", "", "`how` to break it, such as stall")
	fl.DurationVar(&last, "for", 10*time.Second, "how long")
	fl.DurationVar(&delay, "delay", 100*time.Millisecond, "length of one delay, slow message or slow fsync")
	fl.Float64Var(&r.Probability, "probability", 1, "chance of each strike")
	fl.Uint64Var(&r.Count, "count", 0, "strikes at most (default: no limit; one for kill, restart, error, fsync-error and torn-write)")
	fl.Uint64Var(&r.Seed, "seed", 0, "repeat the choices of an earlier fault (default: drawn at random)")
	fl.StringVar(&r.Direction, "direction", "both", "of a fault on a link as the node sees it: in, out or both")
	fl.StringVar(&r.Class, "class", "local", "of the messages that a delay hits: local or reliable")
	fl.IntVar(&r.Percent, "percent", 100, "share of the credits that a squeeze takes away")
	fl.DurationVar(&by, "by", 0, "how far a clock-jump goes, to the past if it is negative")
	return cmd
}

func newChaosList() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List the faults that are in force", GroupID: groupChaos,
		Long: `List the faults that are in force in one node.
` + chaosHelp + `

--json prints an array of faults, see 'chronik chaos inject --help'.`,
		Example: `  chronik chaos list`,
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s chaos.Status
			if err := f.Get(cmd.Context(), "/api/v1/chaos", &s); err != nil {
				return err
			}
			if f.JSON {
				return cli.PrintJSON(cmd.OutOrStdout(), cli.OrEmpty(s.Active))
			}
			printFaults(cmd.OutOrStdout(), s.Active)
			return nil
		},
	}
	f.Add(cmd, "print the faults as JSON")
	return cmd
}

func newChaosStatus() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "status", Short: "Show what is and was broken on purpose", GroupID: groupChaos,
		Long: `Show the faults that are in force in one node, and the last ones that have ended.
` + chaosHelp + `

--json prints the object that the node serves at /api/v1/chaos, with active, ended
and injected (strikes of all faults since the node started).`,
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
			text.Fprintf(out, "this node lets itself be broken: %s active, %d strikes since it started\n", cli.Count(len(s.Active), "fault"), s.Injected)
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
		Use: "clear [ID...]", Short: "End faults at once: those given, or all", GroupID: groupChaos,
		Long: `End the faults with the given ids at once, or all that are in force. Nothing is left
behind: what was held up goes on, and all credits are home.
` + chaosHelp + `

--json prints an object with cleared, the number of faults that were ended.`,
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
	f.Add(cmd, "print the outcome as JSON")
	return cmd
}

func printFaults(out io.Writer, faults []chaos.Fault) {
	if len(faults) == 0 {
		fmt.Fprintln(out, "no faults")
		return
	}
	w := cli.NewTable(out, "id", "target", "fault", "state", "strikes", "seed", "hits")
	for _, f := range faults {
		state := f.Ended
		if state == "" {
			state = "until " + f.Until.Local().Format(time.TimeOnly)
		}
		w.AppendRow(table.Row{f.ID, f.Target, f.Fault, state, f.Injected, f.Seed, hitsText(f.Hits)})
	}
	w.Render()
}

// hitsText names what a fault is in force on, if that is not too much.
func hitsText(hits []string) string {
	const most = 3
	if len(hits) == 0 {
		return "-"
	}
	if len(hits) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(hits[:most], ", "), len(hits)-most)
	}
	return strings.Join(hits, ", ")
}
