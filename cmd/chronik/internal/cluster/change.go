package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/runtime"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

// changePause is the time between two requests for the same change.
const changePause = 500 * time.Millisecond

// patience is the number of consecutive 503 responses that a command tolerates.
const patience = 20

const changeHelp = `The command waits until the change is complete. It prints each step and what it is waiting
for, and data transfer progress on stderr. If interrupted, run it again on any node.

--json prints an object with done, steps (completed) and waiting (what blocks the rest).`

func newClusterTransfer() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "transfer-leader SHARD NODE", Short: "Transfer a shard's leadership to a node",
		Long: `Transfer a shard's leadership to a node, and make that node its preferred leader. NODE is
an id or a name, and must have an in-sync voting replica. The metadata shard has no
preferred leader, so its leadership can move again at the next failure.

` + changeHelp,
		Example: `  chronik cluster transfer-leader 5 2`,
		Args:    cli.Args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			shard, err := strconv.ParseUint(a[0], 10, 64)
			if err != nil {
				return cli.Usagef("shard %q is not a number", a[0])
			}
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionTransfer, Shard: shard, Node: a[1]})
		},
	}
	f.Add(cmd, "print the result as JSON")
	return cmd
}

func newClusterDrain() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Move leaders and replicas from a running node to others",
		Long: `Move the leaders and replicas of a running node to other nodes. If a shard has no other
node to move to, the command fails and changes nothing. If a receiving node goes down, the
command names it and waits until it returns or is removed.

The drained node stays a member and keeps its metadata replica. Until 'chronik cluster
undrain', even across restarts, it gets no leaders, replicas or new topics and does not
become the controller. To decommission it, stop it and run 'chronik cluster remove'.

` + changeHelp,
		Example: `  chronik cluster drain 4`,
		Args:    cli.OneArg("node"),
		RunE: func(cmd *cobra.Command, a []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionDrain, Node: a[0]})
		},
	}
	f.Add(cmd, "print the result as JSON")
	return cmd
}

func newClusterUndrain() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "undrain NODE", Short: "Return a drained node to service",
		Long: `Make a drained node eligible for leaders, replicas and new topics again. The command moves
nothing back; 'chronik cluster rebalance' does.

--json prints an object with done, steps (completed) and waiting.`,
		Example: `  chronik cluster undrain 4`,
		Args:    cli.OneArg("node"),
		RunE: func(cmd *cobra.Command, a []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionUndrain, Node: a[0]})
		},
	}
	f.Add(cmd, "print the result as JSON")
	return cmd
}

func newClusterRemove() *cobra.Command {
	var f clusterFlags
	var force bool
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Remove a node from the cluster permanently", Aliases: []string{"rm"},
		Long: `Remove a node from the cluster permanently. Each of its shards first gets a replica on
another node, if one is available. The removal is rejected if a shard would lose its
quorum. The node cannot rejoin with its old data directory.

Removing a running node requires --force. Its replicas are moved where possible, and then
the node is told to stop.

` + changeHelp,
		Example: `  chronik cluster remove 3
  chronik cluster remove 4 --force --admin host1:9644`,
		Args: cli.OneArg("node"),
		RunE: func(cmd *cobra.Command, a []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionRemove, Node: a[0], Force: force})
		},
	}
	f.Add(cmd, "print the result as JSON")
	cmd.Flags().BoolVar(&force, "force", false, "remove the node even if it is running")
	return cmd
}

func newClusterRebalance() *cobra.Command {
	var f clusterFlags
	var dryRun bool
	cmd := &cobra.Command{
		Use: "rebalance", Short: "Spread leaders, replicas and bytes evenly over the nodes and racks",
		Long: `Spread leaders, replicas and bytes evenly over the nodes, for example after one has
joined:

  - If a node is the preferred leader of two more shards than another eligible node,
    preferred leaders are reassigned. Leadership then moves to the preferred leaders.
  - Replicas move to nodes that have fewer, a few at a time, limited by the nodes'
    --snapshot-bytes-per-second.
  - Partitions move between shards online, limited by --move-bytes-per-second, until each
    node is within 10% of the mean in bytes stored and bytes led.

Interrupting the command does not stop the transfers that have started.

If nodes have a --rack, every shard's replicas are first spread over the racks, including
manual assignments. With three or more racks the metadata voters are spread last:
a node that gives up its vote restarts itself, one node at a time.

` + changeHelp,
		Example: `  chronik cluster rebalance --dry-run
  chronik cluster rebalance`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionRebalance, DryRun: dryRun})
		},
	}
	f.Add(cmd, "print the result as JSON")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the steps without applying them")
	return cmd
}

// change runs a change to completion and prints its steps.
func (f *clusterFlags) change(cmd *cobra.Command, c adminapi.Change) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	far, begin := cli.NewProgress(cmd.ErrOrStderr()), time.Now()
	total, err := f.pursue(ctx, c, far, func(line string) {
		if !f.JSON {
			far.Clear()
			text.Fprintf(cmd.OutOrStdout(), "%s\n", line)
		}
	})
	far.Clear()
	if err != nil {
		return err
	}
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), total)
	}
	switch n := len(total.Steps); {
	case n == 0:
		fmt.Fprintln(cmd.OutOrStdout(), "nothing to do")
	case !c.DryRun:
		fmt.Fprintf(cmd.ErrOrStderr(), "done: %s in %v\n", cli.Count(n, "step"), time.Since(begin).Round(100*time.Millisecond))
	}
	return nil
}

// pursue repeats the request until the change is complete. It passes new steps and wait reasons to
// tell.
func (f *clusterFlags) pursue(ctx context.Context, c adminapi.Change, far *cli.Progress, tell func(line string)) (*adminapi.Progress, error) {
	total := &adminapi.Progress{Steps: []string{}, Waiting: []string{}}
	told := make(map[string]bool) // wait reasons that were printed
	for failures := 0; ; {
		p := new(adminapi.Progress)
		err := f.Post(ctx, "/api/v1/cluster/"+c.Action, c, p)
		switch late := (cli.RetryableError{}); {
		case ctx.Err() != nil:
			return nil, cli.ErrInterrupted
		case errors.As(err, &late) && failures < patience:
			failures++
			p.Waiting = []string{late.Error()}
		case err != nil:
			return nil, err
		default:
			failures = 0
		}
		for _, s := range p.Steps {
			tell(s)
		}
		total.Steps = append(total.Steps, p.Steps...)
		total.Waiting = cli.OrEmpty(p.Waiting)
		for _, w := range p.Waiting {
			if !told[w] {
				tell("waiting: " + w)
				told[w] = true
			}
		}
		if total.Done = p.Done; p.Done || c.DryRun {
			return total, nil
		}
		if far.Due() {
			far.Show(f.TransferProgress(ctx))
		}
		if runtime.Sleep(ctx, changePause) != nil {
			return nil, cli.ErrInterrupted
		}
	}
}
