// Package topic implements "chronik topic": it creates, lists, describes, alters, trims and
// deletes topics.
package topic

import (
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
