// Package txn implements "chronik txn": it lists, describes and aborts transactions.
package txn

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

// Command returns the txn command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "txn", Short: "List, describe and abort transactions", GroupID: cli.GroupClient,
		Example: `  chronik txn list --open
  chronik txn describe billing-1
  chronik txn abort billing-1`,
		Args: cli.NoSubcommand, RunE: cli.NeedSubcommand,
	}
	cmd.AddCommand(newList(), newDescribe(), newAbort())
	return cmd
}

// Info is a transactional ID in JSON output.
type Info struct {
	ID            string                `json:"transactional_id"`
	State         string                `json:"state"`
	ProducerID    int64                 `json:"producer_id"`
	ProducerEpoch int16                 `json:"producer_epoch"`
	Coordinator   int32                 `json:"coordinator"`
	TimeoutMs     int32                 `json:"timeout_ms"`
	Since         *time.Time            `json:"since"` // null if none is open
	Partitions    []cli.TopicPartitions `json:"partitions"`
}

func infoOf(d *kadm.DescribedTransaction) Info {
	t := Info{
		ID: d.TxnID, State: d.State, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch,
		Coordinator: d.Coordinator, TimeoutMs: d.TimeoutMillis, Partitions: partitionsOf(d.Topics),
	}
	if t.open() && d.StartTimestamp >= 0 {
		since := time.UnixMilli(d.StartTimestamp).UTC()
		t.Since = &since
	}
	return t
}

func partitionsOf(set kadm.TopicsSet) []cli.TopicPartitions {
	out := []cli.TopicPartitions{}
	for _, t := range set.Sorted() {
		out = append(out, cli.TopicPartitions{Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}

// open reports whether a transaction is in progress, and so may block read_committed consumers.
func (t *Info) open() bool {
	return t.State == cli.TxnOngoing || t.State == cli.TxnPrepareCommit || t.State == cli.TxnPrepareAbort
}

// age returns how long the transaction has been open.
func (t *Info) age() string {
	if t.Since == nil {
		return "-"
	}
	return max(time.Since(*t.Since), 0).Round(time.Second).String()
}
