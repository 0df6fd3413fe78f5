// Package topic implements "chronik topic": it creates, lists, describes, alters, trims and
// deletes topics.
package topic

import (
	"context"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

// Command returns the topic command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "topic", Short: "Create, list, describe, alter, trim and delete topics", GroupID: cli.GroupClient,
		Example: `  chronik topic create orders --partitions 16
  chronik topic list
  chronik topic describe orders
  chronik topic alter orders --config retention.ms=86400000
  chronik topic delete orders`,
	}, newCreate(), newList(), newDescribe(), newAlter(), newTrim(), newDelete())
}

// Info is a topic in JSON output.
type Info struct {
	Name              string `json:"name"`
	ID                string `json:"id"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replication_factor"`
	Internal          bool   `json:"internal"`
}

func infoOf(t *kadm.TopicDetail) Info {
	return Info{
		Name: t.Topic, ID: cli.TopicID(t.ID), Partitions: len(t.Partitions),
		ReplicationFactor: t.Partitions.NumReplicas(), Internal: t.IsInternal,
	}
}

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
