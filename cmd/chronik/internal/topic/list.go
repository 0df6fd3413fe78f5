package topic

import (
	"context"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

func newList() *cobra.Command {
	var f cli.ClientFlags
	var internal bool
	cmd := &cobra.Command{
		Use: "list", Short: "List topics", Aliases: []string{"ls"},
		Long: `List topics by name.

--json prints an array of objects with name, id, partitions, replication_factor,
internal.`,
		Example: `  chronik topic list
  chronik topic list --internal
  chronik topic list --json | jq -r '.[].name'`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
				return listTopics(ctx, cmd, a, internal, f.JSON)
			})
		},
	}
	f.Add(cmd, "print the topics as JSON")
	cmd.Flags().BoolVarP(&internal, "internal", "i", false, "also list internal topics")
	return cmd
}

func listTopics(ctx context.Context, cmd *cobra.Command, a *kadm.Client, internal, asJSON bool) error {
	topics, err := a.ListTopicsWithInternal(ctx)
	if err != nil {
		return cli.KafkaError(err, "")
	}
	infos := []Info{}
	for _, t := range topics.Sorted() {
		if internal || !t.IsInternal {
			infos = append(infos, infoOf(&t))
		}
	}
	return cli.PrintList(cmd, asJSON, infos, []string{"topic", "partitions", "replicas"}, func(t Info) table.Row {
		return table.Row{t.Name, t.Partitions, t.ReplicationFactor}
	})
}
