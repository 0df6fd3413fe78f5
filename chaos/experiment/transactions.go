package experiment

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"chronik/chaos/history"
	"chronik/chaos/workload"
)

// transactions runs clients that write to an input topic in transactions, and clients that copy its
// committed records exactly once. Half of them use the protocol from before transaction.version 2.
type transactions struct {
	input, copies *workload.Target
	h             *history.Transactions
	refused       *refusals
	group         string
	stableLimit   time.Duration // how long after the last fault a transaction may hold back readers

	ctx     context.Context //nolint:containedctx // the copiers' lifetime
	stop    context.Context //nolint:containedctx // ends the writing
	end     context.CancelFunc
	cancel  context.CancelFunc
	writers sync.WaitGroup
	copiers sync.WaitGroup
}

const (
	// txnPartitions are those of the input, and of the copies.
	txnPartitions = 4
	// txnTimeout is the transaction timeout, which ends abandoned transactions.
	txnTimeout = 5 * time.Second
	// txnLife is the mean time after which a client abruptly stops and restarts.
	txnLife = 10 * time.Second
	// txnPause is the time between two transactions of a writer.
	txnPause = 20 * time.Millisecond
	// endLimit bounds a commit or abort. A client that gets no response restarts.
	endLimit = 30 * time.Second
)

// offsetsTopic holds the copiers' committed offsets.
const offsetsTopic = "__consumer_offsets"

// start creates the topics, and starts as many writers as copiers.
func (x *transactions) start(ctx context.Context, target *workload.Target, clients int, seed uint64) error {
	prefix := fmt.Sprintf("chaos-transactions-%d-", time.Now().UnixMilli())
	in, out := *target, *target
	in.Topics, out.Topics = map[string]int32{prefix + "input": txnPartitions}, map[string]int32{prefix + "copies": txnPartitions}
	x.input, x.copies, x.h, x.group = &in, &out, history.NewTransactions(), prefix+"copiers"
	if err := errors.Join(x.input.Create(ctx), x.copies.Create(ctx)); err != nil {
		return err
	}
	x.ctx, x.cancel = context.WithCancel(ctx)
	x.stop, x.end = context.WithCancel(x.ctx)
	for i := range clients {
		x.lives(x.stop, &x.writers, seed, 2*i, prefix, x.write)
		x.lives(x.ctx, &x.copiers, seed, 2*i+1, prefix, x.copy)
	}
	return nil
}

// lives runs a client repeatedly under the same transactional ID, stopping it abruptly each time.
func (x *transactions) lives(until context.Context, wg *sync.WaitGroup, seed uint64, n int, prefix string, work func(context.Context, *rand.Rand, []kgo.Opt) error) {
	rng := rand.New(rand.NewPCG(seed, 3000+uint64(n))) //nolint:gosec // a small number
	opts := []kgo.Opt{kgo.TransactionalID(fmt.Sprintf("%s%d", prefix, n)), kgo.TransactionTimeout(txnTimeout), kgo.ProducerLinger(0)}
	if n%4 > 1 {
		opts = append(opts, kgo.MaxVersions(kversion.V3_7_0()))
	}
	wg.Go(func() {
		for until.Err() == nil {
			life, end := context.WithTimeout(x.ctx, txnLife/2+time.Duration(rng.Int64N(int64(txnLife))))
			if err := work(life, rng, opts); err != nil && life.Err() == nil {
				x.refused.add(err)
				sleep(life, retryPause)
			}
			end()
		}
	})
}

// write writes transactions. The last one is cut short when the client vanishes.
func (x *transactions) write(life context.Context, rng *rand.Rand, opts []kgo.Opt) error {
	cl, err := x.input.Client(append(opts, kgo.DefaultProduceTopic(x.input.Names()[0]))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for life.Err() == nil && x.stop.Err() == nil {
		if err := x.writeOne(life, rng, cl); err != nil {
			return err
		}
		sleep(life, txnPause)
	}
	return nil
}

func (x *transactions) writeOne(life context.Context, rng *rand.Rand, cl *kgo.Client) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	t := x.h.Begin()
	records := make([]*kgo.Record, 1+rng.IntN(10))
	for i := range records {
		text := t.Sent().String()
		records[i] = &kgo.Record{Key: []byte(text), Value: []byte(text)}
	}
	if err := cl.ProduceSync(life, records...).FirstErr(); err != nil {
		return err // the next incarnation ends the transaction
	}
	end, cancel := context.WithTimeout(life, endLimit)
	defer cancel()
	if rng.IntN(4) == 0 {
		return cl.EndTransaction(end, kgo.TryAbort)
	}
	t.Ended(history.InDoubt)
	err := cl.EndTransaction(end, kgo.TryCommit)
	if err == nil {
		t.Ended(history.Committed)
	}
	return err
}

// copy copies committed records as a group member until an error occurs.
func (x *transactions) copy(life context.Context, _ *rand.Rand, opts []kgo.Opt) error {
	s, err := kgo.NewGroupTransactSession(x.input.Options(append(opts,
		kgo.ConsumerGroup(x.group), kgo.ConsumeTopics(x.input.Names()...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DefaultProduceTopic(x.copies.Names()[0]),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(500*time.Millisecond), kgo.RebalanceTimeout(10*time.Second),
	)...)...)
	if err != nil {
		return err
	}
	defer s.Close()
	for life.Err() == nil {
		fetches := s.PollRecords(life, 100)
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := s.Begin(); err != nil {
			return err
		}
		all := kgo.AbortingFirstErrPromise(s.Client())
		for _, rec := range fetches.Records() {
			s.Produce(life, &kgo.Record{Key: rec.Key, Value: rec.Value}, all.Promise())
		}
		good := all.Err() == nil
		end, cancel := context.WithTimeout(life, endLimit)
		_, err := s.End(end, kgo.TransactionEndTry(good))
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitCopies waits until something was copied.
func (x *transactions) awaitCopies(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cl, err := x.copies.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	return await(ctx, func() error {
		ends, err := x.copies.Ends(ctx, cl)
		for _, end := range ends {
			if end > 0 {
				return nil
			}
		}
		return errors.Join(fmt.Errorf("no committed record was copied within %v", limit), err)
	})
}

// topics returns all topics that transactions write to.
func (x *transactions) topics() []string {
	return append(append(x.input.Names(), x.copies.Names()...), offsetsTopic)
}

// settle waits until no open transaction blocks read_committed consumers from the records written
// so far. If the clients have stopped, it waits until none is open.
func (x *transactions) settle(ctx context.Context, working bool) []history.Violation {
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, x.stableLimit)
	defer cancel()
	cl, err := x.input.Client()
	if err != nil {
		return []history.Violation{{Kind: history.Hanging, Detail: err.Error()}}
	}
	defer cl.Close()
	var ends map[history.Partition]int64
	err = await(bounded, func() error {
		if working && ends == nil {
			listed, err := kadm.NewClient(cl).ListEndOffsets(bounded, x.topics()...)
			if err = errors.Join(err, listed.Error()); err != nil {
				return err
			}
			ends = make(map[history.Partition]int64)
			listed.Each(func(o kadm.ListedOffset) { ends[history.Partition{Topic: o.Topic, Index: o.Partition}] = o.Offset })
		}
		open, err := workload.Unstable(bounded, cl, ends, x.topics()...)
		if err == nil && len(open) > 0 {
			err = fmt.Errorf("transactions are open in %d partitions, including %v", len(open), open[0])
		}
		return err
	})
	if err == nil || ctx.Err() != nil {
		return nil
	}
	return []history.Violation{{Kind: history.Hanging, Detail: fmt.Sprintf("%v after the last fault or client ended: %v", time.Since(began).Round(time.Second), err)}}
}

// finish stops the writers, and the copiers once everything is copied.
func (x *transactions) finish(ctx context.Context, limit time.Duration) []history.Violation {
	x.end()
	x.writers.Wait()
	if wrong := x.settle(ctx, false); len(wrong) > 0 {
		return wrong
	}
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := x.awaitAllCopied(bounded)
	x.close()
	if err != nil && ctx.Err() == nil {
		return []history.Violation{{Kind: history.Stuck, Detail: fmt.Sprintf("%v after the last transaction was written: %v", limit, err)}}
	}
	return x.settle(ctx, false)
}

// awaitAllCopied waits until the copiers' committed offsets are past the last committed record of
// each partition.
func (x *transactions) awaitAllCopied(ctx context.Context) error {
	logs, err := x.input.ReadCommitted(ctx)
	if err != nil {
		return err
	}
	cl, err := x.input.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	return await(ctx, func() error {
		got, err := kadm.NewClient(cl).FetchOffsets(ctx, x.group)
		if err = errors.Join(err, got.Error()); err != nil {
			return err
		}
		var behind []string
		for p, log := range logs {
			if o, ok := got.Lookup(p.Topic, p.Index); len(log) > 0 && (!ok || o.At <= log[len(log)-1].Offset) {
				behind = append(behind, fmt.Sprintf("%v: %d of %d", p, o.At, log[len(log)-1].Offset+1))
			}
		}
		if len(behind) > 0 {
			return fmt.Errorf("committed records are not copied: %s", strings.Join(behind, ", "))
		}
		return nil
	})
}

// check reads everything that is committed and compares it with what the clients know.
func (x *transactions) check(ctx context.Context) ([]history.Violation, error) {
	input, err := x.input.ReadCommitted(ctx)
	if err != nil {
		return nil, err
	}
	copies, err := x.copies.ReadCommitted(ctx)
	if err != nil {
		return nil, err
	}
	return x.h.Check(input, copies), nil
}

func (x *transactions) close() {
	if x.cancel != nil {
		x.end()
		x.cancel()
	}
	x.writers.Wait()
	x.copiers.Wait()
}
