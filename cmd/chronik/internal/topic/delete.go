package topic

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

func newDelete() *cobra.Command {
	return cli.DeleteCommand("topic", "%s and all records", deleteTopics, &cobra.Command{
		Use: "delete NAME...", Short: "Delete topics and all their records",
		Long: `Delete topics and all their records. The command asks for confirmation on a terminal,
and requires --yes otherwise. It tries every topic; the exit code is 0 only if all were
deleted.

--json prints an object with deleted, an array of names.`,
		Example: `  chronik topic delete orders
  chronik topic delete orders payments --yes`,
	})
}

func deleteTopics(ctx context.Context, a *kadm.Client, names []string, outcome func(string, error)) error {
	res, err := a.DeleteTopics(ctx, names...)
	if err != nil {
		return cli.RequestError(err, cli.OnTopic(cli.ToDelete, names...))
	}
	for _, t := range res.Sorted() {
		if t.Err != nil {
			t.Err = cli.TopicError(t.Topic, cli.Denied(t.Err, cli.OnTopic(cli.ToDelete, t.Topic)), t.ErrMessage)
		}
		outcome(t.Topic, t.Err)
	}
	return nil
}
