package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

type groupResetFlags struct {
	consumeFlags // where to
	topic        string
	toEnd        bool
	dryRun       bool
}

func newGroupReset() *cobra.Command {
	var f groupResetFlags
	cmd := &cobra.Command{
		Use: "reset GROUP", Short: "Commit other offsets for a group",
		Long: `Commit other offsets for a consumer group and one topic, so that it goes on from
there. The group must have no members while that happens. A group that does not
exist is created.

--json prints an array of objects with topic, partition, committed (null if the
group had not committed) and new.`,
		Example: `  chronik group reset billing --topic orders --from-beginning
  chronik group reset billing --topic orders --from-time 2h --dry-run
  chronik group reset billing --topic orders --partition 3 --offset 1200`,
		Args: oneArg("group name"),
		RunE: func(cmd *cobra.Command, a []string) error {
			f.hasOffset = cmd.Flags().Changed("offset")
			return f.run(cmd, a[0])
		},
	}
	f.add(cmd, "print the offsets as JSON")
	fl := cmd.Flags()
	fl.StringVar(&f.topic, "topic", "", "the topic whose offsets change (required)")
	fl.BoolVarP(&f.fromBeginning, "from-beginning", "B", false, "go on with the first record")
	fl.BoolVar(&f.toEnd, "to-end", false, "go on with the records that arrive from now on")
	fl.Int64VarP(&f.offset, "offset", "o", 0, "go on at this offset; -N is N records before the end")
	fl.StringVarP(&f.fromTime, "from-time", "t", "", "go on at a time: RFC 3339, or a duration ago such as 10m")
	fl.Int32SliceVarP(&f.partitions, "partition", "p", nil, "only these partitions")
	fl.BoolVar(&f.dryRun, "dry-run", false, "commit nothing, only show the offsets")
	return cmd
}

// resetOffset is what is committed for one partition, in JSON output.
type resetOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"`
	New       int64  `json:"new"`
}

func (f *groupResetFlags) run(cmd *cobra.Command, group string) error {
	wheres := 0
	for _, given := range []bool{f.fromBeginning, f.toEnd, f.hasOffset, f.fromTime != ""} {
		if given {
			wheres++
		}
	}
	switch {
	case f.topic == "":
		return usagef("--topic is missing")
	case wheres != 1:
		return usagef("exactly one of --from-beginning, --to-end, --offset and --from-time must be given")
	}
	start, err := f.startAt(time.Now())
	if err != nil {
		return err
	}
	return f.withAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		before, err := offsetsBefore(ctx, a, group)
		if err != nil {
			return err
		}
		span := newSpan()
		if err := f.addSpan(ctx, a, span, []string{f.topic}, start); err != nil {
			return err
		}
		resets := []resetOffset{}
		offsets := make(kadm.Offsets)
		for _, key := range slices.SortedFunc(maps.Keys(span.starts), func(a, b partitionKey) int { return cmp.Compare(a.partition, b.partition) }) {
			p := key.partition
			r := resetOffset{Topic: f.topic, Partition: p, New: span.starts[key]}
			if o, ok := before.Lookup(f.topic, p); ok && o.At >= 0 {
				r.Committed = &o.At
			}
			resets = append(resets, r)
			offsets.AddOffset(f.topic, p, r.New, -1)
		}
		if !f.dryRun {
			if err := commitAll(ctx, a, group, offsets); err != nil {
				return err
			}
		}
		return f.print(cmd, resets)
	})
}

// offsetsBefore returns what a group without members has committed.
func offsetsBefore(ctx context.Context, a *kadm.Client, group string) (kadm.OffsetResponses, error) {
	described, err := reach(ctx, func() (kadm.DescribedGroups, error) { return a.DescribeGroups(ctx, group) })
	if err != nil {
		return nil, groupError(group, denied(err, onGroup(toRead, group)))
	}
	g := described[group]
	switch {
	case errors.Is(g.Err, kerr.GroupIDNotFound):
		return nil, nil
	case g.Err != nil:
		return nil, groupError(group, denied(g.Err, onGroup(toRead, group)))
	case len(g.Members) > 0:
		return nil, fmt.Errorf("group %q has %s: stop them first", group, count(len(g.Members), "member"))
	}
	offsets, err := reach(ctx, func() (kadm.OffsetResponses, error) { return a.FetchOffsets(ctx, group) })
	if err != nil {
		return nil, groupError(group, denied(err, onGroup(toRead, group)))
	}
	return offsets, nil
}

func commitAll(ctx context.Context, a *kadm.Client, group string, offsets kadm.Offsets) error {
	res, err := reach(ctx, func() (kadm.OffsetResponses, error) { return a.CommitOffsets(ctx, group, offsets) })
	if err == nil {
		err = res.Error()
	}
	if errors.Is(err, kerr.UnknownMemberID) {
		return fmt.Errorf("group %q has members meanwhile: stop them first", group)
	}
	if err != nil {
		return groupError(group, denied(err, onGroup(toRead, group), onTopic(toRead, offsets.TopicsSet().Topics()...)))
	}
	return nil
}

func (f *groupResetFlags) print(cmd *cobra.Command, resets []resetOffset) error {
	if f.json {
		return printJSON(cmd.OutOrStdout(), resets)
	}
	w := newTable(cmd.OutOrStdout(), "topic", "partition", "committed", "new")
	for _, r := range resets {
		w.AppendRow(table.Row{r.Topic, r.Partition, orDash(r.Committed), r.New})
	}
	w.Render()
	return nil
}

// groupError explains what a broker said about a group.
func groupError(name string, err error) error {
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return fmt.Errorf("group %q does not exist", name)
	case errors.Is(err, kerr.NonEmptyGroup):
		return fmt.Errorf("group %q has members: stop them first", name)
	}
	return fmt.Errorf("group %q: %w", name, kafkaError(err, ""))
}
