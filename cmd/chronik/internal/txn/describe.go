package txn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// Description is a described transactional ID in JSON output.
type Description struct {
	Info
	Writes []txnWrites `json:"writes"`
}

// txnWrites is what an open transaction has written to a partition.
type txnWrites struct {
	Topic       string     `json:"topic"`
	Partition   int32      `json:"partition"`
	FirstOffset *int64     `json:"first_offset"`
	LastWrite   *time.Time `json:"last_write"`
}

func newDescribe() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: "describe ID", Short: "Show a transactional ID's producer and open transaction",
		Long: `Show the producer of a transactional ID. For an open transaction, also show its first
offset and last write in each partition. read_committed consumers are blocked at that
offset until the transaction completes. Once it is being committed or aborted, only the
partitions that still lack a marker are shown.

--json prints an object with the fields of 'chronik txn list --json' and writes
(topic, partition, first_offset and last_write, null where nothing is open).`,
		Example: `  chronik txn describe billing-1
  chronik txn describe billing-1 --json | jq -r .since`,
		Args: cli.OneArg("transactional ID"),
		RunE: func(cmd *cobra.Command, ids []string) error {
			return f.WithTransactions(cmd, func(ctx context.Context, a *kadm.Client) error {
				t, err := describeTxn(ctx, a, ids[0])
				if err != nil {
					return err
				}
				d := &Description{Info: *t}
				if d.Writes, err = t.writes(ctx, a); err != nil {
					return err
				}
				return cli.Print(cmd, f.JSON, d, d.print)
			})
		},
	}
	f.Add(cmd, "print the transactional ID as JSON")
	return cmd
}

func describeTxn(ctx context.Context, a *kadm.Client, id string) (*Info, error) {
	all, err := cli.RetryDial(ctx, func() (kadm.DescribedTransactions, error) { return a.DescribeTransactions(ctx, id) })
	d, ok := all[id]
	switch {
	case err == nil && !ok:
		err = errors.New("no broker returned its state")
	case err == nil:
		err = d.Err
	}
	if errors.Is(err, kerr.TransactionalIDNotFound) {
		return nil, fmt.Errorf("transactional ID %q does not exist", id)
	}
	if err != nil {
		return nil, fmt.Errorf("transactional ID %q: %w", id, cli.RequestError(err, cli.OnTxn(cli.ToDescribe, id)))
	}
	t := infoOf(&d)
	return &t, nil
}

// writes asks the leaders of a transaction's partitions what it has written there.
func (t *Info) writes(ctx context.Context, a *kadm.Client) ([]txnWrites, error) {
	out := []txnWrites{}
	if len(t.Partitions) == 0 {
		return out, nil
	}
	set := make(kadm.TopicsSet)
	for _, p := range t.Partitions {
		set.Add(p.Topic, p.Partitions...)
	}
	described, err := a.DescribeProducers(ctx, set)
	if err != nil {
		return nil, cli.RequestError(err, cli.OnTopic(cli.ToRead, set.Topics()...))
	}
	for _, p := range t.Partitions {
		for _, partition := range p.Partitions {
			w := txnWrites{Topic: p.Topic, Partition: partition}
			if open, ok := described[p.Topic].Partitions[partition].ActiveProducers[t.ProducerID]; ok && open.CurrentTxnStartOffset >= 0 {
				w.FirstOffset, w.LastWrite = &open.CurrentTxnStartOffset, new(time.UnixMilli(open.LastTimestamp).UTC())
			}
			out = append(out, w)
		}
	}
	return out, nil
}

func (d *Description) print(out io.Writer) {
	text.Fprintf(out, "transactional ID %s, state %s, producer %d with epoch %d, coordinator %d, timeout %v\n",
		d.ID, d.State, d.ProducerID, d.ProducerEpoch, d.Coordinator, time.Duration(d.TimeoutMs)*time.Millisecond)
	if d.Since != nil {
		fmt.Fprintf(out, "open since %s, for %s\n", d.Since.Format(time.RFC3339), d.age())
	}
	if len(d.Writes) == 0 {
		return
	}
	fmt.Fprintln(out)
	w := cli.NewTable(out, "topic", "partition", "first offset", "last write")
	for _, p := range d.Writes {
		last := "-"
		if p.LastWrite != nil {
			last = p.LastWrite.Format(time.RFC3339)
		}
		w.AppendRow(table.Row{p.Topic, p.Partition, cli.OrDash(p.FirstOffset), last})
	}
	w.Render()
}
