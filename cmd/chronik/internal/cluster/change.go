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

// patience is how often in a row a node may be not able to answer.
const patience = 20

const changeHelp = `The command asks again until the change is complete and prints what was done and
what is waited for, and on stderr how far copies are. It can be stopped and run
again, at any node: it goes on where the cluster is.

--json prints an object with done, steps (what was done, in words) and waiting
(what is missing for the rest).`

func newClusterTransfer() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "transfer-leader SHARD NODE", Short: "Have a node lead a shard",
		Long: `Have a node lead a shard and be its preferred leader from now on. NODE is an id or
a name, and needs a replica that votes and is in sync. The metadata shard has no
preferred leader: it can go elsewhere at the next failure.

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
	f.Add(cmd, "print the outcome as JSON")
	return cmd
}

func newClusterDrain() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Move leaders and replicas from a running node to others",
		Long: `Move the leaders and the replicas of a running node to other nodes. It is refused,
and nothing is changed, if a shard has no other node to go to. The node stays a
member and keeps its copy of the metadata, but gets no leaders, replicas, new topics
or the controller until 'chronik cluster undrain', also over restarts; stop it and
use 'chronik cluster remove' to give it up. If a node that is to take a replica
over goes away meanwhile, the drain names it and waits until it is back or removed.

` + changeHelp,
		Example: `  chronik cluster drain 4`,
		Args:    cli.OneArg("node"),
		RunE: func(cmd *cobra.Command, a []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionDrain, Node: a[0]})
		},
	}
	f.Add(cmd, "print the outcome as JSON")
	return cmd
}

func newClusterUndrain() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "undrain NODE", Short: "Let a drained node get leaders and replicas again",
		Long: `Let a drained node get leaders, replicas and new topics again. Nothing is moved back
to it by this.

--json prints an object with done, steps (what was done, in words) and waiting.`,
		Example: `  chronik cluster undrain 4`,
		Args:    cli.OneArg("node"),
		RunE: func(cmd *cobra.Command, a []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionUndrain, Node: a[0]})
		},
	}
	f.Add(cmd, "print the outcome as JSON")
	return cmd
}

func newClusterRemove() *cobra.Command {
	var f clusterFlags
	var force bool
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Remove a node from the cluster for good", Aliases: []string{"rm"},
		Long: `Remove a node from the cluster for good. Each shard that it is a member of gets a
replica on another node first if there is one; a shard that would lose its
majority refuses. The node cannot come back with its old data directory.

A node that runs is removed only with --force: what others can take is moved, then
the node is told to stop.

` + changeHelp,
		Example: `  chronik cluster remove 3
  chronik cluster remove 4 --force --admin host1:9644`,
		Args: cli.OneArg("node"),
		RunE: func(cmd *cobra.Command, a []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionRemove, Node: a[0], Force: force})
		},
	}
	f.Add(cmd, "print the outcome as JSON")
	cmd.Flags().BoolVar(&force, "force", false, "also if the node is running")
	return cmd
}

func newClusterRebalance() *cobra.Command {
	var f clusterFlags
	var dryRun bool
	cmd := &cobra.Command{
		Use: "rebalance", Short: "Spread leaders, replicas and bytes evenly over the nodes and racks",
		Long: `Spread leaders, replicas and bytes evenly over the nodes, for example after one has
joined: preferred leaders are chosen anew where a node has two more than another
that could take one, and preferred leaders lead. Nodes with fewer replicas than
others take some over, a few at a time (--snapshot-bytes-per-second of the nodes).
Then partitions move to other shards, online and throttled as well
(--move-bytes-per-second), until each node is within a tenth of the mean in what it
stores and leads. Interrupting the command stops nothing that is under way;
repeating it goes on.

With --rack, the replicas of every shard are first spread over the racks, also those
of manual assignments. With three or more racks the metadata voters are spread last:
a node that gives up its vote restarts itself, one node at a time.

` + changeHelp,
		Example: `  chronik cluster rebalance --dry-run
  chronik cluster rebalance`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionRebalance, DryRun: dryRun})
		},
	}
	f.Add(cmd, "print the outcome as JSON")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print what would be done, and do nothing")
	return cmd
}

// change asks for a change until it is done.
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

// pursue repeats a request until the change is done and tells what is new each
// time, and how far it is.
func (f *clusterFlags) pursue(ctx context.Context, c adminapi.Change, far *cli.Progress, tell func(line string)) (*adminapi.Progress, error) {
	total := &adminapi.Progress{Steps: []string{}, Waiting: []string{}}
	told := make(map[string]bool) // what is waited for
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
