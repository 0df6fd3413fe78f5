package experiment

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"chronik/chaos/history"
	"chronik/chaos/workload"
)

// keyed is the workload of topics with random configurations. Its clients overwrite and delete
// keys, inside and outside of transactions, and trim logs with DeleteRecords.
type keyed struct {
	target  *workload.Target
	topics  []*keyedTopic
	h       *history.Keyed
	refused *refusals
	prefix  string
	found   findings

	stop    context.Context //nolint:containedctx // ends the writers after their current transaction
	end     context.CancelFunc
	cancel  context.CancelFunc
	clients sync.WaitGroup
}

// keyedTopic is a topic of one partition.
type keyedTopic struct {
	history.Partition
	configs map[string]string
	untimed float64 // the share of records without a timestamp
	sent    atomic.Int64
}

const (
	// keyedPause is the time between two batches or transactions of a writer.
	keyedPause = 60 * time.Millisecond
	// keyedHold is the longest time for which a writer keeps a transaction open.
	keyedHold = 2 * time.Second
	// trimOdds is the mean number of batches between two DeleteRecords requests of a writer.
	trimOdds = 60
	// fillerBytes bounds the values that fill segments. They have few keys, so compaction removes them.
	fillerBytes = 8 << 10
	// idHeader holds a record's ID, because a tombstone has no value to hold it.
	idHeader = "id"
)

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// drawTopics draws the configurations of n topics. Any four in a row have every cleanup policy and
// every kind of timestamp. Retention is off, so only DeleteRecords may move a log start.
func drawTopics(rng *rand.Rand, prefix string, n int) []*keyedTopic {
	policies := []string{"compact", "compact,delete", "delete", "compact"}
	var topics []*keyedTopic
	var stamps []int
	for i := range n {
		if i%len(policies) == 0 {
			stamps = rng.Perm(len(policies))
		}
		t := &keyedTopic{Partition: history.Partition{Topic: prefix + strconv.Itoa(i)}, configs: map[string]string{
			"cleanup.policy":            policies[i%len(policies)],
			"retention.ms":              "-1",
			"delete.retention.ms":       oneOf(rng, "0", "1000", "5000"),
			"min.cleanable.dirty.ratio": oneOf(rng, "0", "0.01", "0.1"),
			"min.compaction.lag.ms":     oneOf(rng, "0", "0", "2000"),
			"segment.bytes":             oneOf(rng, "1048576", "1048576", "2097152"),
			"segment.ms":                oneOf(rng, "1000", "3000", "10000", "604800000"),
			"compression.type":          oneOf(rng, "producer", "producer", "uncompressed", "lz4"),
			"message.timestamp.type":    "CreateTime",
		}}
		switch stamps[i%len(policies)] {
		case 0:
			t.untimed = 1
		case 1:
			t.untimed = 0.5
		case 2:
			t.configs["message.timestamp.type"], t.untimed = "LogAppendTime", oneOf(rng, 0.0, 0.5, 1)
		}
		topics = append(topics, t)
	}
	return topics
}

func (t *keyedTopic) model() history.KeyedTopic {
	return history.KeyedTopic{
		Compacted:     strings.Contains(t.configs["cleanup.policy"], "compact"),
		LogAppendTime: t.configs["message.timestamp.type"] == "LogAppendTime",
	}
}

// start creates n topics and starts the writers and the reader of replicas.
func (k *keyed) start(ctx context.Context, target *workload.Target, n int, seed uint64) error {
	k.prefix = fmt.Sprintf("chaos-keyed-%d-", time.Now().UnixMilli())
	k.topics = drawTopics(rand.New(rand.NewPCG(seed, 4000)), k.prefix, n)
	own := *target
	own.Topics, own.Configs = make(map[string]int32), make(map[string]map[string]string)
	models := make(map[history.Partition]history.KeyedTopic)
	for _, t := range k.topics {
		own.Topics[t.Topic], own.Configs[t.Topic], models[t.Partition] = 1, t.configs, t.model()
		k.found.logf("topic %s: %v, %.0f%% of the records without a timestamp", t.Topic, t.configs, 100*t.untimed)
	}
	k.target, k.h = &own, history.NewKeyed(models)
	if err := k.target.Create(ctx); err != nil {
		return err
	}
	ctx, k.cancel = context.WithCancel(ctx)
	k.stop, k.end = context.WithCancel(ctx)
	for i, opts := range [][]kgo.Opt{
		nil,
		{kgo.TransactionalID(k.prefix + "current"), kgo.TransactionTimeout(txnTimeout)},
		{kgo.TransactionalID(k.prefix + "older"), kgo.TransactionTimeout(txnTimeout), kgo.MaxVersions(kversion.V3_7_0())},
	} {
		w := &keyedWriter{keyed: k, rng: rand.New(rand.NewPCG(seed, 4001+uint64(i))), opts: opts, transactional: opts != nil}
		k.clients.Go(func() { w.run(ctx) })
	}
	k.clients.Go(k.watchReplicas)
	return nil
}

// finish lets the writers complete their current batch or transaction, within a limit.
func (k *keyed) finish(limit time.Duration) {
	k.end()
	defer time.AfterFunc(limit, k.cancel).Stop()
	k.clients.Wait()
}

func (k *keyed) close() {
	if k.cancel != nil {
		k.cancel()
	}
	k.clients.Wait()
}

// keyedWriter is one producer. After an error it continues with a new client.
type keyedWriter struct {
	*keyed
	rng           *rand.Rand
	opts          []kgo.Opt
	transactional bool
}

// errAbandoned makes a writer drop its client in the middle of a transaction.
var errAbandoned = errors.New("the transaction is left open")

func (w *keyedWriter) run(ctx context.Context) {
	for w.stop.Err() == nil {
		if err := w.session(ctx); err != nil && !errors.Is(err, errAbandoned) {
			w.refused.add(err)
		}
		sleep(w.stop, retryPause)
	}
}

func (w *keyedWriter) session(ctx context.Context) error {
	codec := oneOf(w.rng, kgo.NoCompression(), kgo.SnappyCompression(), kgo.ZstdCompression())
	cl, err := w.target.Client(append([]kgo.Opt{kgo.ProducerBatchCompression(codec), kgo.StopProducerOnDataLossDetected()}, w.opts...)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	defer context.AfterFunc(ctx, cl.Close)() // an idempotent produce in flight ignores its context
	for err == nil && w.stop.Err() == nil {
		if w.transactional {
			err = w.transaction(ctx, cl)
		} else {
			err = w.batch(ctx, cl, nil)
		}
		sleep(w.stop, keyedPause)
	}
	return err
}

func (w *keyedWriter) transaction(ctx context.Context, cl *kgo.Client) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	txn := w.h.Begin()
	for range 1 + w.rng.IntN(3) {
		if err := w.batch(ctx, cl, txn); err != nil {
			return err // the next client's InitProducerID aborts the transaction
		}
	}
	if w.rng.IntN(20) == 0 {
		sleep(w.stop, time.Duration(w.rng.Int64N(int64(keyedHold))))
	}
	ctx, cancel := context.WithTimeout(ctx, endLimit)
	defer cancel()
	switch dice := w.rng.IntN(100); {
	case dice == 0:
		return errAbandoned
	case dice < 30:
		return cl.EndTransaction(ctx, kgo.TryAbort)
	}
	txn.Ended(history.InDoubt)
	err := cl.EndTransaction(ctx, kgo.TryCommit)
	if err == nil {
		txn.Ended(history.Committed)
	}
	return err
}

// batch writes some records to one topic, in a transaction unless txn is nil.
func (w *keyedWriter) batch(ctx context.Context, cl *kgo.Client, txn *history.Unit) error {
	t := oneOf(w.rng, w.topics...)
	records := make([]*kgo.Record, 1+w.rng.IntN(6))
	acked := make(map[*kgo.Record]func())
	for i := range records {
		unit := txn
		if txn == nil {
			unit = w.h.Begin()
			unit.Ended(history.InDoubt)
		}
		rec, id := w.record(t, unit)
		records[i], acked[rec] = rec, func() {
			w.h.Acked(id, rec.Offset)
			if txn == nil {
				unit.Ended(history.Committed)
			}
		}
	}
	results := cl.ProduceSync(ctx, records...)
	for _, res := range results {
		if res.Err == nil {
			acked[res.Record]()
		}
	}
	if err := results.FirstErr(); err != nil {
		return err
	}
	if strings.Contains(t.configs["cleanup.policy"], "delete") && w.rng.IntN(trimOdds) == 0 {
		w.trim(ctx, cl, t, oneOf(w.rng, records...).Offset)
	}
	return nil
}

// record draws a record. The age of its key is log-uniform: some keys are rewritten immediately,
// others after a node's absence, and many never again, so that a wrong state stays visible.
func (w *keyedWriter) record(t *keyedTopic, unit *history.Unit) (*kgo.Record, history.Value) {
	newest := float64(t.sent.Add(1)/4 + 1)
	r := history.Record{Key: fmt.Sprintf("key-%d", int(newest-math.Pow(newest, w.rng.Float64()))), Timestamp: time.Now().UnixMilli()}
	pad := 0
	switch w.rng.IntN(4) {
	case 0:
		r.Key, pad = fmt.Sprintf("filler-%d", w.rng.IntN(4)), w.rng.IntN(fillerBytes)
	case 1:
		r.Tombstone = true
	}
	if w.rng.Float64() < t.untimed {
		r.Timestamp = -1
	} else if t.model().LogAppendTime {
		r.Timestamp -= (24 * time.Hour).Milliseconds() // distinct from the broker's time
	}
	id := unit.Sent(t.Partition, r)
	rec := &kgo.Record{
		Topic: t.Topic, Key: []byte(r.Key), Timestamp: time.UnixMilli(r.Timestamp),
		Headers: []kgo.RecordHeader{{Key: idHeader, Value: []byte(id.String())}},
	}
	if !r.Tombstone {
		rec.Value = []byte(id.String() + " ")
		for range pad {
			rec.Value = append(rec.Value, byte(w.rng.Uint32())) // incompressible
		}
	}
	return rec, id
}

// trim deletes the records below an offset of the batch that was just written, which may belong to
// an open transaction, or below an earlier offset.
func (w *keyedWriter) trim(ctx context.Context, cl *kgo.Client, t *keyedTopic, offset int64) {
	offset = max(0, offset-oneOf(w.rng, 0, w.rng.Int64N(2000)))
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	below := make(kadm.Offsets)
	below.AddOffset(t.Topic, t.Index, offset, -1)
	acked := w.h.Trim(t.Partition, offset)
	resp, err := kadm.NewClient(cl).DeleteRecords(ctx, below)
	if err = errors.Join(err, resp.Error()); err != nil {
		w.refused.add(err)
		return
	}
	acked()
}

// sleep waits for d or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
