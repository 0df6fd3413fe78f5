package txn

import (
	"context"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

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
