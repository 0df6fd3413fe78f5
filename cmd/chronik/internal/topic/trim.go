package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

type trimFlags struct {
	cli.ClientFlags
	partition int32
	before    int64
	cli.YesFlag
}

func newTrim() *cobra.Command {
	var f trimFlags
	cmd := &cobra.Command{
		Use: "trim NAME", Short: "Delete a topic's oldest records",
		Long: `Delete the records before an offset in one partition, or all records of the topic. The
command asks for confirmation on a terminal, and requires --yes otherwise.

--json prints an array of objects with partition and log_start_offset.`,
		Example: `  chronik topic trim orders --partition 3 --before 120000
  chronik topic trim orders --yes`,
		Args: cli.OneArg("topic name"),
		RunE: func(cmd *cobra.Command, a []string) error { return f.run(cmd, a[0]) },
	}
	f.Add(cmd, "print the new log start offsets as JSON")
	cmd.Flags().Int32VarP(&f.partition, "partition", "p", 0, "partition to trim; requires --before")
	cmd.Flags().Int64Var(&f.before, "before", 0, "delete the records before this offset; requires --partition")
	f.AddYes(cmd)
	return cmd
}

// trimmedPartition is a partition's new log start offset in JSON output.
type trimmedPartition struct {
	Partition      int32 `json:"partition"`
	LogStartOffset int64 `json:"log_start_offset"`
}

func (f *trimFlags) run(cmd *cobra.Command, name string) error {
	one := cmd.Flags().Changed("partition")
	if one != cmd.Flags().Changed("before") {
		return cli.Usagef("--partition and --before must be given together")
	}
	if one && (f.partition < 0 || f.before < 0) {
		return cli.Usagef("--partition and --before must not be negative")
	}
	what := "all records of " + name
	if one {
		what = fmt.Sprintf("the records of %s-%d before offset %d", name, f.partition, f.before)
	}
	if err := f.ConfirmDelete(cmd, what, what); err != nil {
		return err
	}
	return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		offsets, err := f.offsets(ctx, a, name, one)
		if err != nil {
			return err
		}
		var res kadm.DeleteRecordsResponses
		err = cli.ShowElapsed(cmd.ErrOrStderr(), "deleting records", func() (err error) {
			res, err = a.DeleteRecords(ctx, offsets)
			return err
		})
		if err != nil && len(res) == 0 {
			return cli.RequestError(err, cli.OnTopic(cli.ToDelete, name))
		}
		return f.print(cmd, name, res)
	})
}

// offsets returns the new log start offsets; -1 means the high watermark.
func (f *trimFlags) offsets(ctx context.Context, a *kadm.Client, name string, one bool) (kadm.Offsets, error) {
	topics, err := a.ListTopics(ctx, name)
	if err != nil {
		return nil, cli.RequestError(err, cli.OnTopic(cli.ToDelete, name))
	}
	t := topics[name]
	if t.Err != nil {
		return nil, cli.TopicError(name, cli.Denied(t.Err, cli.OnTopic(cli.ToDelete, name)), "")
	}
	offsets := make(kadm.Offsets)
	if !one {
		for _, p := range t.Partitions.Numbers() {
			offsets.AddOffset(name, p, -1, -1)
		}
		return offsets, nil
	}
	if _, ok := t.Partitions[f.partition]; !ok {
		return nil, fmt.Errorf("topic %q has no partition %d", name, f.partition)
	}
	offsets.AddOffset(name, f.partition, f.before, -1)
	return offsets, nil
}

func (f *trimFlags) print(cmd *cobra.Command, name string, res kadm.DeleteRecordsResponses) error {
	out := []trimmedPartition{}
	var errs []error
	for _, r := range res.Sorted() {
		switch {
		case errors.Is(r.Err, kerr.OffsetOutOfRange):
			errs = append(errs, fmt.Errorf("%s-%d: the log ends before that offset (OFFSET_OUT_OF_RANGE)", name, r.Partition))
		case errors.Is(r.Err, kerr.PolicyViolation):
			errs = append(errs, fmt.Errorf("%s-%d: a compacted topic cannot be trimmed (POLICY_VIOLATION)", name, r.Partition))
		case r.Err != nil:
			errs = append(errs, fmt.Errorf("%s-%d: %w", name, r.Partition, cli.RequestError(r.Err, cli.OnTopic(cli.ToDelete, name))))
		default:
			out = append(out, trimmedPartition{r.Partition, r.LowWatermark})
		}
	}
	if f.JSON {
		return errors.Join(append(errs, cli.PrintJSON(cmd.OutOrStdout(), out))...)
	}
	for _, p := range out {
		text.Fprintf(cmd.OutOrStdout(), "%s-%d starts at offset %d\n", name, p.Partition, p.LogStartOffset)
	}
	return errors.Join(errs...)
}
