// Package txn implements "chronik txn": it lists, describes and aborts transactions.
package txn

import (
	"context"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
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

type listFlags struct {
	cli.ClientFlags
	open      bool
	longer    time.Duration
	producers []int64
}

func newList() *cobra.Command {
	var f listFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List transactional IDs", Aliases: []string{"ls"},
		Long: `List transactional IDs with their state, their producer and the age of their open
transaction.

--json prints an array of objects with transactional_id, state, producer_id,
producer_epoch, coordinator (the id of the broker that coordinates it), timeout_ms,
since (null if no transaction is open) and partitions (topic, partitions).`,
		Example: `  chronik txn list
  chronik txn list --open-for 1m
  chronik txn list --json | jq -r '.[] | select(.state == "Ongoing") | .transactional_id'`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithTransactions(cmd, func(ctx context.Context, a *kadm.Client) error { return f.run(ctx, cmd, a) })
		},
	}
	f.Add(cmd, "print the transactional IDs as JSON")
	fl := cmd.Flags()
	fl.BoolVarP(&f.open, "open", "o", false, "list only IDs with an open transaction")
	fl.DurationVar(&f.longer, "open-for", 0, "list only IDs whose transaction has been open for at least this long")
	fl.Int64SliceVar(&f.producers, "producer", nil, "list only the transactional IDs of these producer IDs")
	return cmd
}

func (f *listFlags) run(ctx context.Context, cmd *cobra.Command, a *kadm.Client) error {
	var states []string
	if f.open || f.longer > 0 {
		states = openStates
	}
	infos, err := listTxns(ctx, a, f.producers, states)
	if err != nil {
		return err
	}
	shown := []Info{}
	for _, t := range infos {
		if f.longer == 0 || t.Since != nil && time.Since(*t.Since) >= f.longer {
			shown = append(shown, t)
		}
	}
	return cli.PrintList(cmd, f.JSON, shown, []string{"transactional ID", "state", "open for", "producer", "epoch", "coordinator"}, func(t Info) table.Row {
		return table.Row{t.ID, t.State, t.age(), t.ProducerID, t.ProducerEpoch, t.Coordinator}
	})
}

// listTxns returns the transactional IDs that match producers and states. An empty filter matches
// all.
func listTxns(ctx context.Context, a *kadm.Client, producers []int64, states []string) ([]Info, error) {
	listed, err := cli.RetryDial(ctx, func() (kadm.ListedTransactions, error) { return a.ListTransactions(ctx, producers, states) })
	if err != nil || len(listed) == 0 {
		return nil, cli.KafkaError(err, "")
	}
	described, err := a.DescribeTransactions(ctx, listed.TransactionalIDs()...)
	if err != nil {
		return nil, cli.RequestError(err, cli.OnTxn(cli.ToDescribe))
	}
	var out []Info
	for _, d := range described.Sorted() {
		if d.Err == nil { // Otherwise it expired after the listing.
			out = append(out, infoOf(&d))
		}
	}
	return out, nil
}
