package bench

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"chronik/bench/consumer"
	"chronik/protocol/batch"
)

const (
	// endPoll is how often to check whether the readers have reached the end.
	endPoll = 5 * time.Millisecond
	// fetchBytes and fetchWait are the maximum size and wait of a fetch.
	fetchBytes = 4 << 20
	fetchWait  = 500 * time.Millisecond
)

// readers are consumers that share the partitions of the run's topic and check
// what they read.
type readers struct {
	run      *run
	starts   []map[int32]int64 // of each reader's partitions
	verifier *verifier
	// record is called for each record of the run, and fetched for each response that contained
	// some. index identifies the reader. Either may be nil.
	record  func(index int, due, now time.Duration)
	fetched func(index int, f fetch)
}

// fetch summarizes a fetch response. Times are since the run began.
type fetch struct {
	sent, arrived  time.Duration
	records, bytes int
}

// newReaders returns n readers that start where the topic ended before the run.
func (r *run) newReaders(n int, v *verifier) *readers {
	rs := &readers{run: r, verifier: v}
	for i := range min(n, r.partitions) {
		mine := make(map[int32]int64)
		for p := i; p < r.partitions; p += n {
			mine[int32(p)] = r.start[int32(p)]
		}
		rs.starts = append(rs.starts, mine)
	}
	return rs
}

// read reads until ctx ends or a reader fails.
func (rs *readers) read(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(rs.starts))
	var wg sync.WaitGroup
	for i, start := range rs.starts {
		wg.Go(func() {
			errs[i] = consumer.Run(ctx, consumer.Config{
				Topic: rs.run.topic, ClientID: clientID, Offsets: start, MaxBytes: fetchBytes, MaxWait: fetchWait,
				Leaders: rs.run.leaders, Dial: rs.run.cfg.Dial, Fetched: func(a consumer.Answer) error { return rs.take(i, a) },
			})
			if errs[i] != nil {
				cancel()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// take verifies a fetch response.
func (rs *readers) take(index int, a consumer.Answer) error {
	f := fetch{sent: a.Sent.Sub(rs.run.began), arrived: a.Arrived.Sub(rs.run.began)}
	for _, b := range a.Batches {
		for rec, err := range batch.Records(b.Batch) {
			if err != nil {
				return fmt.Errorf("read partition %d: %w", b.Partition, err)
			}
			if rec.Offset < b.From {
				continue
			}
			due, ours := rs.verifier.read(b.Partition, rec.Offset, rec.Key, rec.Value)
			if !ours {
				continue
			}
			f.records++
			f.bytes += len(rec.Key) + len(rec.Value)
			if rs.record != nil {
				rs.record(index, due, f.arrived)
			}
		}
		// Yield, so that producers in this process with a pending response need not wait 10 ms for
		// preemption.
		runtime.Gosched()
	}
	rs.run.read.Add(int64(f.records))
	if rs.fetched != nil && f.records > 0 {
		rs.fetched(index, f)
	}
	return nil
}

// readTo reads until every partition has been read to its end, or ctx ends.
func (rs *readers) readTo(ctx context.Context, ends map[int32]int64) error {
	stop := make(chan struct{})
	close(stop)
	return rs.readUntil(ctx, stop, func(context.Context) (map[int32]int64, error) { return ends, nil })
}

// readUntil reads until done is closed, then gets the partitions' end offsets and reads up to them.
func (rs *readers) readUntil(ctx context.Context, done <-chan struct{}, ends func(context.Context) (map[int32]int64, error)) error {
	reading, stop := context.WithCancel(ctx)
	defer stop()
	result := make(chan error, 1)
	go func() { result <- rs.read(reading) }()
	select {
	case <-done:
	case err := <-result:
		return errors.Join(err, context.Cause(ctx))
	}
	rs.run.reading.Add(1)
	defer rs.run.reading.Add(-1)
	to, err := ends(ctx)
	if err != nil {
		return err
	}
	poll := time.NewTicker(endPoll)
	defer poll.Stop()
	for !rs.verifier.reached(to) {
		select {
		case err := <-result:
			return errors.Join(err, context.Cause(ctx))
		case <-poll.C:
		}
	}
	stop()
	return <-result
}

// readBack reads everything that the run wrote and compares it.
func (r *run) readBack(ctx context.Context) error {
	r.say("reading %d records back", r.ledger.acked())
	ends, err := r.endsOfAll(ctx)
	if err != nil {
		return err
	}
	v := newVerifier(r.ledger, r.created, r.start)
	if err := r.newReaders(1, v).readTo(ctx, ends); err != nil {
		return err
	}
	return v.finish()
}

// arrival is how long the log may stop growing before missing acks=0 records count as lost.
const arrival = 5 * time.Second

// endsOfAll returns the end offsets once they can include everything that was sent. That is
// immediate for acknowledged records, but with acks=0 the broker may still be appending.
func (r *run) endsOfAll(ctx context.Context) (map[int32]int64, error) {
	ends, err := r.ends(ctx)
	if r.cfg.Acks != "0" || err != nil {
		return ends, err
	}
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	for grown, last := time.Now(), r.written(ends); last < r.ledger.acked() && time.Since(grown) < arrival; {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-poll.C:
		}
		if ends, err = r.ends(ctx); err != nil {
			return nil, err
		}
		if now := r.written(ends); now > last {
			grown, last = time.Now(), now
		}
	}
	return ends, nil
}

// written returns how many offsets the run has used up to these ends.
func (r *run) written(ends map[int32]int64) int64 {
	n := int64(0)
	for p, end := range ends {
		n += end - r.start[p]
	}
	return n
}
