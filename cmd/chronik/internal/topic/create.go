package topic

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

type createFlags struct {
	cli.ClientFlags
	partitions        int32
	replicationFactor int16
	configs           []string
}

func newCreate() *cobra.Command {
	var f createFlags
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a topic",
		Long: `Create a topic. The broker's defaults apply to the partition count and replication
factor unless they are given. With three or more nodes, replication factor 2 creates three
replicas, because a quorum of two replicas would stop writes whenever one restarts.

--json prints an object with name, id, partitions, replication_factor, internal.`,
		Example: `  chronik topic create orders
  chronik topic create orders --partitions 16 --replication-factor 3
  chronik topic create audit --config retention.ms=604800000 --config compression.type=zstd`,
		Args: cli.OneArg("topic name"),
		RunE: func(cmd *cobra.Command, a []string) error { return f.run(cmd, a[0]) },
	}
	f.Add(cmd, "print the created topic as JSON")
	cmd.Flags().Int32VarP(&f.partitions, "partitions", "p", -1, "number of partitions (default: the broker's)")
	cmd.Flags().Int16VarP(&f.replicationFactor, "replication-factor", "r", -1, "number of replicas (default: the broker's)")
	cmd.Flags().StringArrayVarP(&f.configs, "config", "c", nil, "topic config KEY=VALUE; can be repeated")
	return cmd
}

func (f *createFlags) run(cmd *cobra.Command, name string) error {
	configs, err := cli.ParseTopicConfigs("--config", f.configs)
	if err != nil {
		return err
	}
	switch given := cmd.Flags().Changed; {
	case given("partitions") && f.partitions < 1:
		return cli.Usagef("--partitions must be at least 1, not %d", f.partitions)
	case given("replication-factor") && f.replicationFactor < 1:
		return cli.Usagef("--replication-factor must be at least 1, not %d", f.replicationFactor)
	}
	values := make(map[string]*string, len(configs))
	for _, c := range configs {
		values[c.Key] = &c.Value
	}
	return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		t, err := a.CreateTopic(ctx, f.partitions, f.replicationFactor, values, name)
		if err != nil {
			return cli.TopicError(name, cli.Denied(err, cli.OnTopic(cli.ToCreate, name)), t.ErrMessage)
		}
		info := Info{
			Name: name, ID: cli.TopicID(t.ID),
			Partitions: int(t.NumPartitions), ReplicationFactor: int(t.ReplicationFactor),
		}
		return cli.Printf(cmd, f.JSON, info, "created topic %s with %s, replication factor %d\n",
			name, cli.Count(info.Partitions, "partition"), info.ReplicationFactor)
	})
}
