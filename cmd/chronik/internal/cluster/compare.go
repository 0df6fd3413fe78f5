package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/health/doctor"
	"chronik/actors/runtime"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
)

// errDifferent is the result of a comparison that found a difference or missed a replica.
var errDifferent = errors.New("replicas differ, or could not be compared")

func newClusterCompare() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "compare [TOPIC[:PARTITION]]", Short: "Verify that the replicas of partitions are identical",
		Long: `Compare the replicas of one partition, one topic or all topics, byte for byte. The range
is from the highest log start offset to the lowest applied offset. Replicas compact
independently, so offsets are skipped if any replica has compacted them or was restored
from a snapshot in which they were compacted. Each node reads all compared data once.

The exit code is 1 if replicas differ, data is corrupt, or a replica is unreachable.

--json prints one object for each partition, with topic, partition, from, to,
compacted, replicas and differences.`,
		Example: `  chronik cluster compare
  chronik cluster compare orders:3
  chronik cluster compare orders --json | jq 'select(.differences != [])'`,
		Args: cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			wanted, err := f.wanted(cmd.Context(), a)
			if err != nil {
				return err
			}
			return f.compareAll(cmd, wanted)
		},
	}
	f.Add(cmd, "print one JSON object for each partition")
	return cmd
}

// partitionName is a partition of a topic.
type partitionName struct {
	topic     string
	partition int
}

// wanted returns the partitions that the argument selects.
func (f *clusterFlags) wanted(ctx context.Context, a []string) ([]partitionName, error) {
	only, one := "", -1
	if len(a) == 1 {
		name, number, given := strings.Cut(a[0], ":")
		only = name
		if given {
			n, err := strconv.ParseInt(number, 10, 32)
			if err != nil || n < 0 {
				return nil, cli.Usagef("partition %q is not a number", number)
			}
			one = int(n)
		}
	}
	var topics []adminapi.Topic
	if err := f.Get(ctx, "/api/v1/topics", &topics); err != nil {
		return nil, err
	}
	var out []partitionName
	for _, t := range topics {
		if only != "" && t.Name != only {
			continue
		}
		for p := range t.Partitions {
			if one < 0 || p == one {
				out = append(out, partitionName{t.Name, p})
			}
		}
	}
	if len(out) == 0 && len(a) == 1 {
		return nil, fmt.Errorf("there is no %s in the cluster", a[0])
	}
	return out, nil
}

func (f *clusterFlags) compareAll(cmd *cobra.Command, wanted []partitionName) error {
	out := cmd.OutOrStdout()
	table := cli.NewTable(out, "topic", "partition", "offsets", "nodes", "result")
	enc := cli.NewEncoder(out)
	different, far, begin := false, cli.NewProgress(cmd.ErrOrStderr()), time.Now()
	for i, p := range wanted {
		if far.Due() {
			far.Show(fmt.Sprintf("comparing %s:%d, %d of %s", p.topic, p.partition, i+1, cli.Count(len(wanted), "partition")))
		}
		c, err := f.compare(cmd.Context(), p)
		if f.JSON || err != nil {
			far.Clear()
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", p.topic, p.partition, err)
		}
		different = different || len(c.Differences) > 0
		for _, r := range c.Replicas {
			different = different || r.Error != ""
		}
		if f.JSON {
			if err := enc.Encode(c); err != nil {
				return err
			}
			continue
		}
		for _, line := range results(c) {
			table.AppendRow([]any{c.Topic, c.Partition, fmt.Sprintf("%d-%d", c.From, c.To), cli.JoinInts(answered(c)), line})
		}
	}
	far.Clear()
	if !f.JSON {
		renderTable(out, table.Length(), func() { table.Render() })
	}
	if different {
		return errDifferent
	}
	if len(wanted) > 0 && !f.JSON {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s compared in %v, no difference\n", cli.Count(len(wanted), "partition"), time.Since(begin).Round(100*time.Millisecond))
	}
	return nil
}

// renderTable prints a table, or a note if it has no rows.
func renderTable(out io.Writer, rows int, render func()) {
	if rows == 0 {
		fmt.Fprintln(out, "there are no partitions")
		return
	}
	render()
}

// compare compares one partition, in as many requests as that takes.
func (f *clusterFlags) compare(ctx context.Context, p partitionName) (*adminapi.Comparison, error) {
	var whole *adminapi.Comparison
	failures := 0
	for {
		q := url.Values{"topic": {p.topic}, "partition": {strconv.Itoa(p.partition)}}
		if whole != nil {
			q.Set("from", strconv.FormatInt(whole.To, 10))
			q.Set("to", strconv.FormatInt(whole.End, 10))
		}
		var c adminapi.Comparison
		err := f.Get(ctx, "/api/v1/compare?"+q.Encode(), &c)
		if _, later := errors.AsType[cli.RetryableError](err); later && failures < patience {
			failures++
			if err := runtime.Sleep(ctx, changePause); err != nil {
				return nil, err
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		failures = 0
		if whole == nil {
			whole = &c
		} else {
			whole.To, whole.Done, whole.Replicas = c.To, c.Done, c.Replicas
			whole.Differences = append(whole.Differences, c.Differences...)
		}
		if whole.Done {
			return whole, nil
		}
	}
}

// answered returns the nodes whose replicas were compared.
func answered(c *adminapi.Comparison) (nodes []int32) {
	for _, r := range c.Replicas {
		if r.Error == "" {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// results describes a comparison, one line for each difference.
func results(c *adminapi.Comparison) (lines []string) {
	names := doctor.Names{}
	for _, r := range c.Replicas {
		names[r.Node] = r.Label
	}
	for _, d := range c.Differences {
		line := fmt.Sprintf("DIFFERENT on %s in %d-%d", names.Nodes(d.Nodes...), d.From, d.To)
		if len(d.Problems) > 0 {
			line += ": " + strings.Join(d.Problems, "; ")
		}
		lines = append(lines, line)
	}
	for _, r := range c.Replicas {
		if r.Error != "" {
			lines = append(lines, fmt.Sprintf("NOT COMPARED with %s: %s", names.Nodes(r.Node), r.Error))
		}
	}
	if len(lines) > 0 {
		return lines
	}
	if c.Compacted {
		return []string{"equal; compacted offsets are left out"}
	}
	return []string{"equal"}
}
