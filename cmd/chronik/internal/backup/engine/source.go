package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
)

// Kafka's isolation levels, and the timestamps by which ListOffsets names the ends of a log.
const (
	fetchUncommitted int8 = 0
	fetchCommitted   int8 = 1

	latestOffset   int64 = -1
	earliestOffset int64 = -2
)

// serves reports whether the cluster has an API. The first release lacks some that a backup uses.
func (c *cluster) serves(ctx context.Context, key kmsg.Key) (served bool, err error) {
	err = retry(ctx, func() error {
		versions, err := cli.APIVersions(ctx, c.client)
		served = err == nil && slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
		return err
	})
	return served, err
}

// listOffsets returns an offset of each partition with one request per leader.
func (c *cluster) listOffsets(ctx context.Context, keys []cli.PartitionKey, timestamp int64, isolation int8) (offsetMap, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	for _, key := range keys {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != key.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: key.Topic})
		}
		t, rp := &req.Topics[len(req.Topics)-1], kmsg.NewListOffsetsRequestTopicPartition()
		rp.Partition, rp.Timestamp = key.Partition, timestamp
		t.Partitions = append(t.Partitions, rp)
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	offsets := make(offsetMap, len(keys))
	for _, t := range resp.Topics {
		for _, rp := range t.Partitions {
			if err := kerr.ErrorForCode(rp.ErrorCode); err != nil {
				return nil, partitionError(cli.PartitionKey{Topic: t.Topic, Partition: rp.Partition}, err)
			}
			offsets[cli.PartitionKey{Topic: t.Topic, Partition: rp.Partition}] = rp.Offset
		}
	}
	if len(offsets) != len(keys) {
		return nil, errors.New("the response to ListOffsets omits partitions")
	}
	return offsets, nil
}

// offsetsOfAll returns an offset of each partition of the backup.
func (c *copier) offsetsOfAll(ctx context.Context, timestamp int64, isolation int8) (offsets offsetMap, err error) {
	keys := make([]cli.PartitionKey, len(c.jobs))
	for i, j := range c.jobs {
		keys[i] = j.key
	}
	err = retry(ctx, func() error {
		if offsets, err = c.listOffsets(ctx, keys, timestamp, isolation); errors.Is(err, kerr.UnknownTopicOrPartition) {
			return &restartError{err}
		}
		return err
	})
	return offsets, err
}

func (c *copier) endOffsets(ctx context.Context) (offsetMap, error) {
	return c.offsetsOfAll(ctx, latestOffset, fetchUncommitted)
}

func (c *copier) listTxns(ctx context.Context) (map[int64]string, error) {
	ids := make(map[int64]string)
	served, err := c.serves(ctx, kmsg.ListTransactions)
	if err != nil || !served {
		return ids, err
	}
	err = retry(ctx, func() error {
		req := kmsg.NewPtrListTransactionsRequest()
		resp, err := req.RequestWith(ctx, c.client)
		if err != nil || resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code { // Feature level 1 has no transactions.
			return err
		}
		for _, t := range resp.TransactionStates {
			ids[t.ProducerID] = t.TransactionalID
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return nil, fmt.Errorf("listing transactions: %w", cli.KafkaError(err, ""))
	}
	return ids, nil
}

func (c *copier) describeTxns(ctx context.Context, ids []string) (map[string]txnStatus, error) {
	all := make(map[string]txnStatus, len(ids))
	if len(ids) == 0 {
		return all, nil
	}
	relevant := func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
		return t.Topic == "__consumer_offsets" || isSelected(c.only, t.Topic)
	}
	return all, retry(ctx, func() error {
		clear(all)
		req := kmsg.NewPtrDescribeTransactionsRequest()
		req.TransactionalIDs = ids
		resp, err := req.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		for _, t := range resp.TransactionStates {
			switch err := kerr.ErrorForCode(t.ErrorCode); {
			case errors.Is(err, kerr.TransactionalIDNotFound): // It expired after the listing.
			case err != nil:
				return fmt.Errorf("transactional ID %q: %w", t.TransactionalID, cli.RequestError(err, cli.OnTxn(cli.ToDescribe, t.TransactionalID)))
			default:
				all[t.TransactionalID] = txnStatus{
					producer: t.ProducerID, epoch: t.ProducerEpoch, state: t.State, startMs: t.StartTimestamp,
					committing: t.State == cli.TxnPrepareCommit && slices.ContainsFunc(t.Topics, relevant),
				}
			}
		}
		return nil
	})
}

func (c *copier) checkCoordinators(ctx context.Context) error {
	return retry(ctx, func() error {
		meta, err := c.metadata(ctx, "__transaction_state")
		if err != nil {
			return err
		}
		for _, t := range meta.Topics { // No partitions if the topic is missing or hidden from the user.
			for _, p := range t.Partitions {
				if p.Leader < 0 {
					return fmt.Errorf("partition %d of __transaction_state has no leader, so the outcome of open transactions is unknown; run 'chronik doctor'", p.Partition)
				}
			}
		}
		return nil
	})
}

func (c *copier) openTxns(ctx context.Context) (open []unmarkedTxn, err error) {
	ends, err := c.endOffsets(ctx)
	if err != nil {
		return nil, err
	}
	stable, err := c.offsetsOfAll(ctx, latestOffset, fetchCommitted)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, j := range c.jobs {
		if stable[j.key] < ends[j.key] {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: j.key.Topic, Partitions: []int32{j.key.Partition}})
		}
	}
	if len(req.Topics) == 0 {
		return nil, nil
	}
	err = retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.client)
		if err == nil {
			open, err = openTxnsOf(resp)
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return &restartError{err}
		}
		return err
	})
	return open, err
}

func openTxnsOf(resp *kmsg.DescribeProducersResponse) (open []unmarkedTxn, err error) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			key := cli.PartitionKey{Topic: t.Topic, Partition: p.Partition}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, partitionError(key, err)
			}
			for _, a := range p.ActiveProducers {
				if a.CurrentTxnStartOffset >= 0 {
					open = append(open, unmarkedTxn{key, a.ProducerID, a.CurrentTxnStartOffset})
				}
			}
		}
	}
	return open, nil
}
