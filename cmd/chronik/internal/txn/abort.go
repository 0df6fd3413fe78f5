package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cmd/chronik/internal/cli"
)

// txnPause is the polling interval for a transaction that is being aborted.
const txnPause = 50 * time.Millisecond

type abortFlags struct {
	cli.ClientFlags
	cli.YesFlag
	topic     string
	partition int32
	producer  int64
}

// abortedTxn is an aborted transaction in JSON output.
type abortedTxn struct {
	ID          *string               `json:"transactional_id"` // null if no coordinator knows it
	ProducerID  int64                 `json:"producer_id"`
	Partitions  []cli.TopicPartitions `json:"partitions"`
	FirstOffset *int64                `json:"first_offset"` // only for a hanging transaction
}

func newAbort() *cobra.Command {
	var f abortFlags
	cmd := &cobra.Command{
		Use: "abort [ID]", Short: "Abort an open or hanging transaction",
		Long: `Abort the open transaction of a transactional ID in all its partitions. The producer is
fenced and cannot write until it is restarted. read_committed consumers skip the
transaction's records.

A hanging transaction is open in a partition but unknown to every coordinator, so it never
times out. Identify it with --topic, --partition and --producer, as reported by
'chronik doctor check'. This form rejects a transaction that a coordinator knows.

The command asks for confirmation on a terminal, and requires --yes otherwise.

--json prints an object with transactional_id (null for a hanging one), producer_id,
partitions (topic, partitions) and first_offset (null unless it hung).`,
		Example: `  chronik txn abort billing-1
  chronik txn abort --topic orders --partition 3 --producer 1007 --yes`,
		Args: func(cmd *cobra.Command, a []string) error {
			hanging := slices.ContainsFunc([]string{"topic", "partition", "producer"}, cmd.Flags().Changed)
			switch {
			case !hanging:
				return cli.OneArg("transactional ID")(cmd, a)
			case len(a) > 0:
				return cli.WithHint(cmd, errors.New("a transactional ID cannot be given with --topic, --partition and --producer"))
			case f.topic == "" || f.partition < 0 || f.producer < 0:
				return cli.WithHint(cmd, errors.New("a hanging transaction requires --topic, --partition and --producer"))
			}
			return nil
		},
		RunE: f.run,
	}
	f.Add(cmd, "print what was aborted as JSON")
	f.AddYes(cmd)
	fl := cmd.Flags()
	fl.StringVar(&f.topic, "topic", "", "topic of the hanging transaction")
	fl.Int32Var(&f.partition, "partition", -1, "partition of the hanging transaction")
	fl.Int64Var(&f.producer, "producer", -1, "producer ID of the hanging transaction")
	return cmd
}

func (f *abortFlags) run(cmd *cobra.Command, ids []string) error {
	what := fmt.Sprintf("the transaction of producer %d in %s-%d", f.producer, f.topic, f.partition)
	if len(ids) > 0 {
		what = "the open transaction of " + ids[0]
	}
	if err := f.Confirm(cmd, cli.Aborting, what, what); err != nil {
		return err
	}
	var done *abortedTxn
	err := f.WithTransactionClient(cmd, func(ctx context.Context, c *kgo.Client) (err error) {
		if len(ids) > 0 {
			done, err = abortTxn(ctx, c, ids[0])
		} else {
			done, err = f.abortHanging(ctx, kadm.NewClient(c))
		}
		return err
	})
	if err != nil {
		return err
	}
	if done.ID != nil {
		return cli.Printf(cmd, f.JSON, done, "aborted the transaction of %s in %s; its producer %d is fenced\n", *done.ID, placesOf(done.Partitions), done.ProducerID)
	}
	return cli.Printf(cmd, f.JSON, done, "aborted the transaction of producer %d that hung in %s from offset %d on\n", done.ProducerID, placesOf(done.Partitions), *done.FirstOffset)
}

func placesOf(all []cli.TopicPartitions) string {
	n := 0
	for _, t := range all {
		n += len(t.Partitions)
	}
	if n == 1 {
		return fmt.Sprintf("%s-%d", all[0].Topic, all[0].Partitions[0])
	}
	return cli.Count(n, "partition")
}

// abortTxn fences the producer of a transactional ID, as a new producer would, and waits for the
// transaction to complete. It checks the outcome, because the producer may have committed first.
func abortTxn(ctx context.Context, c *kgo.Client, id string) (*abortedTxn, error) {
	a := kadm.NewClient(c)
	t, err := describeTxn(ctx, a, id)
	if err != nil {
		return nil, err
	}
	if t.State != cli.TxnOngoing {
		return nil, fmt.Errorf("transactional ID %q has no open transaction: its state is %s", id, t.State)
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, t.TimeoutMs
	resp, err := req.RequestWith(ctx, c)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil && !errors.Is(err, kerr.ConcurrentTransactions) {
		return nil, fmt.Errorf("transactional ID %q: %w", id, cli.RequestError(err, cli.OnTxn(cli.ToWrite, id)))
	}
	now := t
	for now.open() {
		if err := runtime.Sleep(ctx, txnPause); err != nil {
			return nil, fmt.Errorf("transactional ID %q is in state %s: markers are still missing in %s", id, now.State, placesOf(now.Partitions))
		}
		if now, err = describeTxn(ctx, a, id); err != nil {
			return nil, err
		}
	}
	if now.State == "CompleteCommit" {
		return nil, fmt.Errorf("the transaction of %q was committed before it could be aborted", id)
	}
	return &abortedTxn{ID: &id, ProducerID: t.ProducerID, Partitions: t.Partitions}, nil
}

// abortHanging writes an abort marker to one partition.
func (f *abortFlags) abortHanging(ctx context.Context, a *kadm.Client) (*abortedTxn, error) {
	where := kadm.TopicsSet{}
	where.Add(f.topic, f.partition)
	described, err := cli.RetryDial(ctx, func() (kadm.DescribedProducersTopics, error) { return a.DescribeProducers(ctx, where) })
	if err != nil {
		return nil, cli.RequestError(err, cli.OnTopic(cli.ToRead, f.topic))
	}
	p := described[f.topic].Partitions[f.partition]
	if p.Err != nil {
		return nil, fmt.Errorf("%s-%d: %w", f.topic, f.partition, cli.KafkaError(cli.Denied(p.Err, cli.OnTopic(cli.ToRead, f.topic)), p.ErrMessage))
	}
	open, ok := p.ActiveProducers[f.producer]
	if !ok || open.CurrentTxnStartOffset < 0 {
		return nil, fmt.Errorf("producer %d has no open transaction in %s-%d", f.producer, f.topic, f.partition)
	}
	known, err := listTxns(ctx, a, []int64{f.producer}, openStates)
	if err != nil {
		return nil, err
	}
	for _, t := range known {
		for _, in := range t.Partitions {
			if in.Topic == f.topic && slices.Contains(in.Partitions, f.partition) {
				return nil, fmt.Errorf("the transaction is not hanging: it belongs to %q; abort it with 'chronik txn abort %[1]s'", t.ID)
			}
		}
	}
	responses, err := a.WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: open.ProducerID, ProducerEpoch: open.ProducerEpoch, CoordinatorEpoch: max(open.CoordinatorEpoch, 0), Topics: where,
	})
	if err == nil {
		err = responses[f.producer].Topics[f.topic].Partitions[f.partition].Err
	}
	if err != nil {
		return nil, fmt.Errorf("%s-%d: %w", f.topic, f.partition, cli.RequestError(err, cli.OnCluster(cli.ToAlter)))
	}
	return &abortedTxn{ProducerID: f.producer, Partitions: partitionsOf(where), FirstOffset: &open.CurrentTxnStartOffset}, nil
}
