package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

func newClusterStatus() *cobra.Command {
	var f clusterFlags
	var watch bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show nodes, shards and problems",
		Long: `Show the cluster's problems, nodes and shards. Each shard lists its leader and its
replicas, with the number of log entries that each replica is behind.

--json prints the object that the node serves at /api/v1/cluster, with cluster_id,
node, controller, nodes, shards, moves, problems, notes and counts; unknown values
are null. With --watch it prints one object per second.`,
		Example: `  chronik cluster status
  chronik cluster status --watch
  chronik cluster status --admin host2:9644 --json | jq '.problems[]'`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if watch {
				return cli.WatchPages(cmd, !f.JSON, f.page)
			}
			c, err := f.status(cmd.Context())
			if err != nil {
				return err
			}
			if f.JSON {
				return cli.PrintJSON(cmd.OutOrStdout(), c)
			}
			printCluster(cmd.OutOrStdout(), c)
			return nil
		},
	}
	f.Add(cmd, "print the cluster as JSON")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "refresh every second until interrupted")
	return cmd
}

func (f *clusterFlags) status(ctx context.Context) (*adminapi.Cluster, error) {
	var c adminapi.Cluster
	return &c, f.Get(ctx, "/api/v1/cluster", &c)
}

// page returns one page of --watch. An unreachable node is shown as an error line, since it may
// come back.
func (f *clusterFlags) page(ctx context.Context) (string, error) {
	var page strings.Builder
	c, err := f.status(ctx)
	switch {
	case err != nil:
		if _, usage := errors.AsType[*cli.UsageError](err); usage {
			return "", err
		}
		fmt.Fprintln(&page, cli.ErrorLine(err))
	case f.JSON:
		err = cli.NewEncoder(&page).Encode(c)
		return page.String(), err
	default:
		printCluster(&page, c)
	}
	return page.String(), nil
}

func printCluster(out io.Writer, c *adminapi.Cluster) {
	text.Fprintf(out, "cluster %s, %s, %s, %s, %s, controller %s\n\n", c.ClusterID, cli.Count(len(c.Nodes), "node"),
		cli.Count(len(c.Shards), "shard"), cli.Count(c.Topics, "topic"), cli.Count(c.Partitions, "partition"), nodeOrDash(c.Controller))
	if len(c.Problems) == 0 {
		fmt.Fprintln(out, "no problems")
	}
	for _, p := range slices.Concat(c.Problems, c.Notes) {
		text.Fprintf(out, "! %s\n", p)
	}
	fmt.Fprintln(out)
	w := cli.NewTable(out, "node", "name", "state", "kafka", "raft", "leads", "replicas", "rack", "version")
	for i := range c.Nodes {
		n := &c.Nodes[i]
		w.AppendRow(table.Row{n.ID, nodeName(n), nodeState(c, n), cli.OrNone(n.KafkaAddr), cli.OrNone(n.RaftAddr), n.Leads, n.Replicas, cli.OrNone(n.Rack), cli.OrNone(n.Version)})
	}
	w.Render()
	fmt.Fprintln(out)
	w = cli.NewTable(out, "shard", "kind", "leader", "preferred", "term", "partitions", "replicas (missing entries)")
	for i := range c.Shards {
		s := &c.Shards[i]
		w.AppendRow(table.Row{s.ID, s.Kind, nodeOrDash(s.Leader), nodeOrDash(s.Preferred), orZeroDash(s.Term), s.Partitions, replicasText(s)})
	}
	w.Render()
	if len(c.Moves) > 0 {
		fmt.Fprintln(out)
		w = cli.NewTable(out, "moving", "partition", "from shard", "to shard", "phase", "done", "rate", "left")
		for i := range c.Moves {
			m := &c.Moves[i]
			done, rate, left := moveText(m)
			w.AppendRow(table.Row{m.Topic, m.Partition, m.From, m.To, m.Phase, done, rate, left})
		}
		w.Render()
	}
}

// nodeName returns a node's name in tables: its --name, or else its generated name.
func nodeName(n *adminapi.Node) string {
	if n.Label == "" || n.Label == n.KafkaAddr {
		return n.Name
	}
	return n.Label
}

// moveText formats a move's progress, rate and remaining time.
func moveText(m *adminapi.Move) (done, rate, left string) {
	done, rate, left = "-", "-", "-"
	if m.BytesDone != nil && m.BytesTotal != nil {
		done = fmt.Sprintf("%s of %s", cli.BytesText(*m.BytesDone), cli.BytesText(*m.BytesTotal))
	}
	if m.BytesPerSecond != nil {
		rate = cli.BytesText(int64(*m.BytesPerSecond)) + "/s"
	}
	if m.ETASeconds != nil {
		left = (time.Duration(*m.ETASeconds*10) * time.Second / 10).String()
	}
	if m.Problem != "" {
		left = m.Problem
	}
	return done, rate, left
}

func nodeState(c *adminapi.Cluster, n *adminapi.Node) string {
	switch {
	case n.Fenced:
		return "down (" + n.Gossip + ")"
	case n.Cordoned && !n.LinkUp && n.ID != c.Node:
		return "drained, unreachable"
	case n.Cordoned:
		return "drained"
	case n.ID == c.Node:
		return "up, queried"
	case !n.LinkUp:
		return "up, unreachable"
	}
	return "up"
}

func nodeOrDash(id int32) string {
	if id < 0 {
		return "-"
	}
	return strconv.Itoa(int(id))
}

func orZeroDash(n uint64) string {
	if n == 0 {
		return "-"
	}
	return strconv.FormatUint(n, 10)
}

// replicasText formats each replica as its node, lag and state, for example: 1 (0), 2 (17, not in
// sync), 3 (?, leaving).
func replicasText(s *adminapi.Shard) string {
	out := make([]string, 0, len(s.Replicas))
	for _, r := range s.Replicas {
		state := "?"
		if r.LagEntries != nil {
			state = strconv.FormatUint(*r.LagEntries, 10)
		}
		if r.InSync != nil && !*r.InSync {
			state += ", not in sync"
		}
		if r.Role != "voter" {
			state += ", " + r.Role
		}
		if f := r.Fill; f != nil && f.BytesTotal > 0 {
			state += fmt.Sprintf(", %d%% copied", 100*f.BytesDone/f.BytesTotal)
		}
		if r.Damaged > 0 {
			state += fmt.Sprintf(", %d corrupt", r.Damaged)
		}
		if r.Diverged {
			state += ", diverged"
		}
		out = append(out, fmt.Sprintf("%d (%s)", r.Node, state))
	}
	return strings.Join(out, "  ")
}
