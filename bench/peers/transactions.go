package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/bench"
	"chronik/bench/report"
	"chronik/internal/machine"
)

// transactions is a transactional workload on a general-purpose client.
type transactions struct {
	// partitions is how many partitions a transaction writes one record to.
	partitions int
	// length, if set, selects transactions of that duration at full throughput instead. They
	// alternate with non-transactional writes.
	length time.Duration
}

const (
	// turns is how often a load with transactions and one without take turns.
	turns = 5
	// diskProbe is how long the disk is measured, before a load and again after it.
	diskProbe = time.Second
	// readLimit is how long reading back may stand still.
	readLimit = 30 * time.Second
)

// transactional is a run of such a load.
type transactional struct {
	transactions
	cfg     bench.Config
	topic   string
	clients []*kgo.Client
	value   []byte
	written atomic.Int64 // records that are acknowledged or committed, also those of the warm-up

	mu     sync.Mutex // guards what follows
	took   []time.Duration
	failed error
}

// run measures the load. disk is a directory on the server's disk.
func (t transactions) run(ctx context.Context, cfg bench.Config, disk string) (res report.Result, err error) {
	r := &transactional{transactions: t, cfg: cfg, topic: fmt.Sprintf("chronik-bench-transactions-%08x", rand.Uint32())}
	r.value = make([]byte, cfg.Sizes[0].Max())
	for i := range r.value {
		r.value[i] = byte(rand.Uint32())
	}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.open(ctx); err != nil {
		return res, err
	}
	if r.length > 0 {
		res, err = r.compare(ctx)
	} else {
		res, err = r.count(ctx, disk)
	}
	if err != nil {
		return res, err
	}
	res.Workload, res.Partitions, res.RecordSize, res.Clients = "transactions", cfg.Partitions[0], cfg.Sizes[0].String(), cfg.Clients[0]
	res.RecordsPerSecond, res.Transactions.PerSecond = float64(res.Records)/res.Seconds, float64(res.Transactions.Committed)/res.Seconds
	res.Bytes = res.Records * int64(len(r.value))
	res.MBPerSecond = float64(res.Bytes) / 1e6 / res.Seconds
	res.LatencyOf, res.Latency = "from the start of a transaction to its commit response", latencyOf(r.took)
	res.Verified, err = r.verify(ctx)
	return res, err
}

// client returns a client that writes to the topic.
func (r *transactional) client(more ...kgo.Opt) (*kgo.Client, error) {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(r.cfg.Bootstrap...), kgo.DefaultProduceTopic(r.topic), kgo.ProducerLinger(r.cfg.Linger)}, more...)...)
	if err == nil {
		r.clients = append(r.clients, cl)
	}
	return cl, err
}

// open creates the topic, and the clients with the producers' ids. The first client has no
// transactions.
func (r *transactional) open(ctx context.Context) error {
	plain, err := r.client()
	if err != nil {
		return err
	}
	if _, err := kadm.NewClient(plain).CreateTopic(ctx, int32(r.cfg.Partitions[0]), int16(r.cfg.ReplicationFactor), nil, r.topic); err != nil {
		return err
	}
	for i := range r.cfg.Clients[0] {
		opts := []kgo.Opt{kgo.TransactionalID(fmt.Sprintf("%s-%d", r.topic, i))}
		if r.length == 0 {
			// All records of a transaction leave together.
			opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
		}
		cl, err := r.client(opts...)
		if err != nil {
			return err
		}
		if _, _, err := cl.ProducerID(ctx); err != nil {
			return fmt.Errorf("get a producer ID: %w", err)
		}
	}
	return nil
}

// close ends the clients, and deletes the topic unless it is to stay.
func (r *transactional) close() (err error) {
	if len(r.clients) > 0 && !r.cfg.Keep {
		ctx, cancel := context.WithTimeout(context.Background(), readLimit)
		defer cancel()
		_, err = kadm.NewClient(r.clients[0]).DeleteTopic(ctx, r.topic)
	}
	for _, cl := range r.clients {
		cl.Close()
	}
	return err
}

// promise notes what became of a record.
func (r *transactional) promise(_ *kgo.Record, err error) {
	if err == nil {
		r.written.Add(1)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed == nil {
		r.failed = err
	}
}

// transaction calls write in a transaction and commits it.
func (r *transactional) transaction(ctx context.Context, cl *kgo.Client, write func()) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	write()
	if err := r.flush(ctx, cl); err != nil {
		return err
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}

func (r *transactional) flush(ctx context.Context, cl *kgo.Client) error {
	err := cl.Flush(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(err, r.failed)
}

// count has all producers commit small transactions, one after the other.
func (r *transactional) count(ctx context.Context, disk string) (report.Result, error) {
	res := report.Result{Seconds: r.cfg.Duration.Seconds(), Transactions: &report.Transactions{}}
	before, err := diskSyncs(ctx, disk, diskProbe)
	if err != nil {
		return res, err
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	from := time.Now().Add(r.cfg.WarmUp)
	end := from.Add(r.cfg.Duration)
	var wg sync.WaitGroup
	for i, cl := range r.clients[1:] {
		wg.Go(func() {
			for n := i; time.Now().Before(end); n++ {
				began := time.Now()
				err := r.transaction(ctx, cl, func() {
					for p := range r.partitions {
						cl.Produce(ctx, &kgo.Record{Partition: int32((n + p) % r.cfg.Partitions[0]), Value: r.value}, r.promise)
					}
				})
				if err != nil {
					abort(err)
					return
				}
				if now := time.Now(); !now.Before(from) && now.Before(end) {
					r.mu.Lock()
					r.took = append(r.took, now.Sub(began))
					r.mu.Unlock()
				}
			}
		})
	}
	wg.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(from)):
		}
		cpu := machine.CPU(r.cfg.Pids())
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(end)):
			res.Server = &report.Usage{CPUSeconds: (machine.CPU(r.cfg.Pids()) - cpu).Seconds()}
		}
	})
	wg.Wait()
	if ctx.Err() != nil {
		return res, context.Cause(ctx)
	}
	res.Transactions.Committed = int64(len(r.took))
	res.Records = res.Transactions.Committed * int64(r.partitions)
	after, err := diskSyncs(ctx, disk, diskProbe)
	res.Transactions.Syncs = (before + after) / 2
	return res, err
}

// compare has one producer write as much as it can, without transactions and with them.
func (r *transactional) compare(ctx context.Context) (report.Result, error) {
	res := report.Result{Transactions: &report.Transactions{}, Server: &report.Usage{}}
	plain, cl := r.clients[0], r.clients[1]
	fill := func(cl *kgo.Client, until time.Time) {
		for time.Now().Before(until) && ctx.Err() == nil {
			cl.Produce(ctx, &kgo.Record{Value: r.value}, r.promise)
		}
	}
	without, withoutSeconds := int64(0), 0.0
	for turn := range turns + 1 {
		length := r.cfg.Duration / turns
		if turn == 0 {
			length = r.cfg.WarmUp
		}
		began, before := time.Now(), r.written.Load()
		fill(plain, began.Add(length))
		if err := r.flush(ctx, plain); err != nil {
			return res, err
		}
		if turn > 0 {
			without += r.written.Load() - before
			withoutSeconds += time.Since(began).Seconds()
		}
		began, before = time.Now(), r.written.Load()
		cpu, committed := machine.CPU(r.cfg.Pids()), int64(0)
		for end := began.Add(length); committed == 0 || time.Now().Before(end); committed++ {
			at := time.Now()
			if err := r.transaction(ctx, cl, func() { fill(cl, at.Add(r.length)) }); err != nil {
				return res, err
			}
			r.took = append(r.took, time.Since(at))
		}
		if turn == 0 {
			r.took = nil
			continue
		}
		res.Records += r.written.Load() - before
		res.Seconds += time.Since(began).Seconds()
		res.Transactions.Committed += committed
		res.Server.CPUSeconds += (machine.CPU(r.cfg.Pids()) - cpu).Seconds()
	}
	res.Server.CPUPerMillion = res.Server.CPUSeconds / float64(res.Records) * 1e6
	res.Transactions.Plain = float64(without) / withoutSeconds
	return res, nil
}

// verify reads what is committed: each record that was acknowledged is there once.
func (r *transactional) verify(ctx context.Context) (report.Verified, error) {
	cl, err := r.client(kgo.ConsumeTopics(r.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return report.Verified{}, err
	}
	next := make(map[int32]int64)
	got, want := int64(0), r.written.Load()
	var wrong error
	for got < want && wrong == nil {
		bounded, cancel := context.WithTimeout(ctx, readLimit)
		fetches := cl.PollFetches(bounded)
		cancel()
		if err := fetches.Err(); err != nil {
			return report.Verified{}, fmt.Errorf("%d of %d records are read back: %w", got, want, err)
		}
		fetches.EachRecord(func(rec *kgo.Record) {
			if rec.Offset < next[rec.Partition] || !bytes.Equal(rec.Value, r.value) {
				wrong = fmt.Errorf("partition %d, offset %d: the record is corrupt or duplicated", rec.Partition, rec.Offset)
			}
			next[rec.Partition] = rec.Offset + 1
			got++
		})
	}
	if wrong == nil && got != want {
		wrong = fmt.Errorf("%d records are committed, %d were written", got, want)
	}
	return report.Verified{Records: got, Partitions: len(next)}, wrong
}

// latencyOf returns the percentiles of some durations. It sorts them.
func latencyOf(all []time.Duration) report.Latency {
	if len(all) == 0 {
		return report.Latency{}
	}
	slices.Sort(all)
	sum := time.Duration(0)
	for _, d := range all {
		sum += d
	}
	at := func(percent int) float64 { return milliseconds(all[(len(all)-1)*percent/100]) }
	return report.Latency{
		P50: at(50), P90: at(90), P99: at(99), Max: at(100), Mean: milliseconds(sum) / float64(len(all)), Samples: int64(len(all)),
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// diskSyncs returns the rate of sequential one-block fsyncs to a preallocated file. It is the upper
// bound for a writer that waits for each fsync.
func diskSyncs(ctx context.Context, dir string, d time.Duration) (perSecond float64, err error) {
	const block, blocks = 4 << 10, 1 << 10
	f, err := os.CreateTemp(dir, "syncs-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	if _, err := f.Write(make([]byte, block*blocks)); err != nil {
		return 0, err
	}
	if err := f.Sync(); err != nil {
		return 0, err
	}
	direct, err := os.OpenFile(f.Name(), os.O_WRONLY|syscall.O_DSYNC, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, direct.Close()) }()
	data, n, began := make([]byte, block), 0, time.Now()
	for ; time.Since(began) < d && ctx.Err() == nil; n++ {
		if _, err := direct.WriteAt(data, int64(n%blocks)*block); err != nil {
			return 0, err
		}
	}
	return float64(n) / time.Since(began).Seconds(), ctx.Err()
}
