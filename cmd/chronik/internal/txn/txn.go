// Package txn implements "chronik txn": it lists, describes and aborts transactions.
package txn

import (
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

// Command returns the txn command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "txn", Short: "List, describe and abort transactions", GroupID: cli.GroupClient,
		Example: `  chronik txn list --open
  chronik txn describe billing-1
  chronik txn abort billing-1`,
	}, newList(), newDescribe(), newAbort())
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
		t.Since = new(time.UnixMilli(d.StartTimestamp).UTC())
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

// openStates are the states of a transaction in progress, which may block read_committed consumers.
var openStates = []string{cli.TxnOngoing, cli.TxnPrepareCommit, cli.TxnPrepareAbort}

func (t *Info) open() bool { return slices.Contains(openStates, t.State) }

// age returns how long the transaction has been open.
func (t *Info) age() string {
	if t.Since == nil {
		return "-"
	}
	return max(time.Since(*t.Since), 0).Round(time.Second).String()
}
