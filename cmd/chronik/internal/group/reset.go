package group

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/position"
)

type resetFlags struct {
	cli.ClientFlags
	position.StartFlags
	partitions []int32
	topic      string
	toEnd      bool
	dryRun     bool
}

func newReset() *cobra.Command {
	var f resetFlags
	cmd := &cobra.Command{
		Use: "reset GROUP", Short: "Reset a group's committed offsets",
		Long: `Reset a consumer group's committed offsets for one topic. The group must have no
members. A group that does not exist is created. The change applies immediately unless
--dry-run is given.

` + position.TimeHelp + `

--json prints an array of objects with topic, partition, committed (null if the
group had not committed) and new.`,
		Example: `  chronik group reset billing --topic orders --from-beginning
  chronik group reset billing --topic orders --from-time 2h --dry-run
  chronik group reset billing --topic orders --partition 3 --offset 1200`,
		Args: cli.OneArg("group name"),
		RunE: func(cmd *cobra.Command, a []string) error {
			f.HasOffset = cmd.Flags().Changed("offset")
			return f.run(cmd, a[0])
		},
	}
	f.Add(cmd, "print the offsets as JSON")
	fl := cmd.Flags()
	fl.StringVar(&f.topic, "topic", "", "the topic whose offsets change (required)")
	fl.BoolVarP(&f.FromBeginning, "from-beginning", "B", false, "reset to the first record")
	fl.BoolVar(&f.toEnd, "to-end", false, "reset to the end, which skips all existing records")
	fl.StringVarP(&f.Offset, "offset", "o", "", "reset to this `offset`; -N is N records before the end, and beginning and end also work")
	fl.StringVarP(&f.FromTime, "from-time", "t", "", "reset to this `time`, such as 2026-01-31T08:00:00Z, or 10m for ten minutes ago")
	fl.Int32SliceVarP(&f.partitions, "partition", "p", nil, "reset only these partitions")
	fl.BoolVar(&f.dryRun, "dry-run", false, "show the new offsets without committing them")
	return cmd
}

// resetOffset is what is committed for one partition, in JSON output.
type resetOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"`
	New       int64  `json:"new"`
}

func (f *resetFlags) run(cmd *cobra.Command, group string) error {
	switch {
	case f.topic == "":
		return cli.Usagef("--topic is missing")
	case cli.CountGiven(f.FromBeginning, f.toEnd, f.HasOffset, f.FromTime != "") != 1:
		return cli.Usagef("exactly one of --from-beginning, --to-end, --offset and --from-time must be given")
	}
	start, err := f.Start(time.Now())
	if err != nil {
		return err
	}
	return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
		a := kadm.NewClient(c)
		before, err := cli.OffsetsBefore(ctx, c, group)
		if err != nil {
			return err
		}
		span := position.NewSpan()
		from := position.Range{Start: start, Partitions: f.partitions}
		if err := from.Resolve(ctx, a, span, f.topic); err != nil {
			return err
		}
		resets := []resetOffset{}
		offsets := make(kadm.Offsets)
		for _, key := range slices.SortedFunc(maps.Keys(span.Starts), func(a, b cli.PartitionKey) int { return cmp.Compare(a.Partition, b.Partition) }) {
			p := key.Partition
			r := resetOffset{Topic: f.topic, Partition: p, New: span.Starts[key]}
			if o, ok := before.Lookup(f.topic, p); ok && o.At >= 0 {
				r.Committed = &o.At
			}
			resets = append(resets, r)
			offsets.AddOffset(f.topic, p, r.New, -1)
		}
		if !f.dryRun {
			if err := cli.CommitAll(ctx, a, group, offsets); err != nil {
				return err
			}
		}
		return f.print(cmd, resets)
	})
}

func (f *resetFlags) print(cmd *cobra.Command, resets []resetOffset) error {
	return cli.PrintList(cmd, f.JSON, resets, []string{"topic", "partition", "committed", "new"}, func(r resetOffset) table.Row {
		return table.Row{r.Topic, r.Partition, cli.OrDash(r.Committed), r.New}
	})
}
