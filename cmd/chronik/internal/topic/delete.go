package topic

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

type deleteFlags struct {
	cli.ClientFlags
	cli.YesFlag
}

func newDelete() *cobra.Command {
	var f deleteFlags
	cmd := &cobra.Command{
		Use: "delete NAME...", Short: "Delete topics and all their records", Aliases: []string{"rm"},
		Long: `Delete topics and all their records. The command asks for confirmation on a terminal,
and requires --yes otherwise. It tries every topic; the exit code is 0 only if all were
deleted.

--json prints an object with deleted, an array of names.`,
		Example: `  chronik topic delete orders
  chronik topic delete orders payments --yes`,
		Args: cli.SomeArgs("topic name"),
		RunE: f.run,
	}
	f.Add(cmd, "print the deleted topics as JSON")
	f.AddYes(cmd)
	return cmd
}

func (f *deleteFlags) run(cmd *cobra.Command, names []string) error {
	what := strings.Join(names, ", ")
	if err := f.ConfirmDelete(cmd, what, what+" and all records"); err != nil {
		return err
	}
	return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		res, err := a.DeleteTopics(ctx, names...)
		if err != nil {
			return cli.KafkaError(cli.Denied(err, cli.OnTopic(cli.ToDelete, names...)), "")
		}
		deleted := []string{}
		var errs []error
		for _, t := range res.Sorted() {
			if t.Err != nil {
				errs = append(errs, cli.TopicError(t.Topic, cli.Denied(t.Err, cli.OnTopic(cli.ToDelete, t.Topic)), t.ErrMessage))
				continue
			}
			deleted = append(deleted, t.Topic)
		}
		return errors.Join(append(errs, f.PrintDeleted(cmd, "topic", deleted))...)
	})
}
