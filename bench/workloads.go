package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"chronik/bench/report"
)

// produce writes, and reads back afterwards.
func (r *run) produce(ctx context.Context) (report.Result, error) {
	p := r.plan()
	r.say("producing to %d partitions with %d clients", r.partitions, len(r.senders))
	server, client, err := r.metered(ctx, p.rec, func() error { return r.phase(ctx, p) })
	if err != nil {
		return report.Result{}, err
	}
	res, err := r.produced(p, server, client)
	if err != nil {
		return res, err
	}
	return res, r.readBack(ctx)
}

const ofProduce = "from a record's scheduled send time to its acknowledgement"

// produced returns the result of a produce phase, or why it is unreliable.
func (r *run) produced(p plan, server, client *report.Usage) (report.Result, error) {
	t := p.rec.totals()
	res := r.result(p.rec, t, server, client)
	res.LatencyOf = ofProduce
	if p.rate > 0 {
		lag := quantile(t.lag, 99)
		res.LagP99Ms = &lag
		if err := rateReached(p.rate, p.rec.window(), t.records); err != nil {
			return res, err
		}
	}
	return res, enough(t)
}

// rateReached fails if an open loop fell too far behind its schedule.
func rateReached(rate float64, window time.Duration, records int64) error {
	behind := rate*window.Seconds() - float64(records)
	if behind <= rate*max(behindMax.Seconds(), behindShare*window.Seconds()) {
		return nil
	}
	return refusef("the rate was not reached: %.0f of %.0f records/s were acknowledged, so latencies would only reflect a growing queue; lower --rate, or raise --concurrency and --clients",
		float64(records)/window.Seconds(), rate)
}

// enough fails if there are too few latency samples or too few acknowledged records. They differ in
// a short run, where records scheduled in the window may complete after it.
func enough(t totals) error {
	if n := min(t.latency.TotalCount(), t.records); n < samplesMin {
		return refusef("too few samples for percentiles: %d, at least %d are needed; run longer, or with a higher rate", n, samplesMin)
	}
	return nil
}

// result returns what every workload reports.
func (r *run) result(rec *recorder, t totals, server, client *report.Usage) report.Result {
	seconds := rec.window().Seconds()
	res := report.Result{
		Workload: r.cfg.Workload, Partitions: r.partitions, RecordSize: r.sizes.String(), Clients: len(r.senders), Concurrency: r.slots * len(r.senders),
		Seconds: seconds, Records: t.records, Bytes: t.bytes,
		RecordsPerSecond: float64(t.records) / seconds, MBPerSecond: float64(t.bytes) / 1e6 / seconds,
		Latency: latencyOf(t.latency), Percentiles: percentilesOf(t.latency),
		Server: server, Client: client, Verified: report.Verified{Records: r.ledger.acked(), Partitions: r.partitions},
	}
	r.monitor.mu.Lock()
	defer r.monitor.mu.Unlock()
	res.Series = append(res.Series, r.monitor.series...)
	share(t.records, server, client)
	if server != nil {
		server.RSSMaxMB = max(server.RSSMaxMB, float64(r.monitor.rssMax)/1e6)
	}
	return res
}

// share fills in the CPU time per million records.
func share(records int64, usages ...*report.Usage) {
	for _, u := range usages {
		if u != nil && records > 0 {
			u.CPUPerMillion = u.CPUSeconds / float64(records) * 1e6
		}
	}
}

// preload produces the backlog for the consumers. It is not measured.
func (r *run) preload(ctx context.Context) error {
	r.say("preloading %d records", r.cfg.Preload)
	return r.phase(ctx, plan{rec: newRecorder(0, 0), end: forever, records: r.cfg.Preload})
}

const ofFetches = "fetch requests that returned records, from request to response, including verification of the previous response"

// consume reads what was written before, again and again until the time is up.
// The first pass is always whole, and every whole pass is verified.
func (r *run) consume(ctx context.Context) (report.Result, error) {
	if err := r.preload(ctx); err != nil {
		return report.Result{}, err
	}
	ends, err := r.ends(ctx)
	if err != nil {
		return report.Result{}, err
	}
	from := time.Since(r.began) + r.cfg.WarmUp
	rec := newRecorder(from, from+r.cfg.Duration)
	r.monitor.phase(rec)
	r.say("consuming with %d readers", min(r.cfg.Consumers, r.partitions))
	passes := 0
	server, client, err := r.metered(ctx, rec, func() error {
		for ; passes == 0 || time.Since(r.began) < rec.to(); passes++ {
			if err := r.pass(ctx, rec, ends, passes == 0); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return report.Result{}, err
	}
	t := rec.totals()
	res := r.result(rec, t, server, client)
	res.LatencyOf = ofFetches
	return res, enough(t)
}

// pass reads the topic once. Unless whole is set, it stops when the measured window ends.
func (r *run) pass(ctx context.Context, rec *recorder, ends map[int32]int64, whole bool) error {
	limited := ctx
	if !whole {
		var cancel context.CancelFunc
		limited, cancel = context.WithDeadline(ctx, r.began.Add(rec.to()))
		defer cancel()
	}
	v := newVerifier(r.ledger, r.created, r.start)
	rs := r.newReaders(r.cfg.Consumers, v)
	rs.fetched = rec.fetched
	if err := rs.readTo(limited, ends); err != nil && (ctx.Err() != nil || limited.Err() == nil) {
		return err
	}
	if limited.Err() != nil {
		return nil // the time is up amid a pass
	}
	return v.finish()
}

const ofEndToEnd = "from a record's scheduled send time to its arrival at a consumer"

// endToEnd writes at a rate and reads at the tail. The readers verify.
func (r *run) endToEnd(ctx context.Context) (report.Result, error) {
	p := r.plan()
	tail := newRecorder(p.rec.from, p.rec.to())
	done := make(chan struct{})
	errs := make([]error, r.cfg.Consumers)
	var wg sync.WaitGroup
	server, client, err := r.metered(ctx, p.rec, func() error {
		for i := range r.cfg.Consumers {
			wg.Go(func() {
				if errs[i] = r.follow(ctx, i, tail, done); errs[i] != nil {
					r.outcomes.abort(errs[i])
				}
			})
		}
		defer close(done)
		return r.phase(ctx, p)
	})
	wg.Wait()
	if err := errors.Join(append(errs, err)...); err != nil {
		return report.Result{}, err
	}
	res, err := r.produced(p, server, client)
	if err != nil {
		return res, err
	}
	tail.cut(time.Since(r.began))
	t, window := tail.totals(), tail.window().Seconds()
	latency := latencyOf(t.latency)
	reads := &report.Reads{
		Consumers: r.cfg.Consumers, Records: t.records, RecordsPerSecond: float64(t.records) / window, MBPerSecond: float64(t.bytes) / 1e6 / window,
		LatencyOf: ofEndToEnd, Latency: &latency, Percentiles: percentilesOf(t.latency),
	}
	res.Reads = reads
	if r.cfg.Workload == EndToEnd {
		// End-to-end latency is this workload's main result.
		produce := res.Latency
		reads.Latency, reads.LatencyOf, reads.Percentiles = nil, "", nil
		res.Latency, res.LatencyOf, res.Percentiles, res.Acknowledged = latency, ofEndToEnd, percentilesOf(t.latency), &produce
	}
	return res, enough(t)
}

// follow reads everything at the tail until it has all that the producers
// wrote.
func (r *run) follow(ctx context.Context, index int, tail *recorder, done <-chan struct{}) error {
	v := newVerifier(r.ledger, r.created, r.start)
	rs := r.newReaders(1, v)
	rs.record = func(_ int, due, now time.Duration) { tail.took(index, due, now) }
	rs.fetched = func(_ int, f fetch) { tail.batch(index, f) }
	if err := rs.readUntil(ctx, done, r.ends); err != nil {
		return err
	}
	return v.finish()
}

// catchUp compares produce latency without and with a lagging consumer.
func (r *run) catchUp(ctx context.Context) (report.Result, error) {
	if err := r.preload(ctx); err != nil {
		return report.Result{}, err
	}
	r.say("producing alone, then with a consumer that is %d records behind", r.cfg.Preload)
	half := r.cfg.Duration / 2
	now := time.Since(r.began)
	before := newRecorder(now+r.cfg.WarmUp, now+r.cfg.WarmUp+half)
	alone := plan{rec: before, rate: r.cfg.Rate, first: now, end: before.to()}
	if err := r.phase(ctx, alone); err != nil {
		return report.Result{}, err
	}
	baseline, err := r.produced(alone, nil, nil)
	if err != nil {
		return baseline, fmt.Errorf("producers alone: %w", err)
	}
	now = time.Since(r.began)
	during := newRecorder(now, now+half)
	beside := plan{rec: during, rate: r.cfg.Rate, first: now, end: during.to()}
	reads := newRecorder(now, now+half)
	var behind time.Duration // when the reader had caught up
	server, client, err := r.metered(ctx, during, func() (err error) {
		behind, err = r.chase(ctx, beside, reads)
		return err
	})
	if err != nil {
		return report.Result{}, err
	}
	res, err := r.produced(beside, server, client)
	if err != nil {
		return res, fmt.Errorf("measure producers during catch-up, which ended after %v (raise --preload to prolong it): %w", (behind - reads.from).Round(time.Millisecond), err)
	}
	t, seconds := reads.totals(), reads.window().Seconds()
	latency := latencyOf(t.latency)
	res.Reads = &report.Reads{
		Consumers: r.cfg.Consumers, Records: t.records, RecordsPerSecond: float64(t.records) / seconds, MBPerSecond: float64(t.bytes) / 1e6 / seconds,
		LatencyOf: ofFetches, Latency: &latency,
	}
	share(res.Records+t.records, server, client) // the reader takes most of it
	res.CatchUp = &report.CatchUp{Before: baseline.Latency, During: res.Latency, P99Ratio: res.Latency.P99 / baseline.Latency.P99, Done: behind < beside.end}
	return res, nil
}

// chase executes the producers' plan while readers consume from the start. It returns the time at
// which they had read the preloaded records.
func (r *run) chase(ctx context.Context, p plan, reads *recorder) (time.Duration, error) {
	v := newVerifier(r.ledger, r.created, r.start)
	rs := r.newReaders(r.cfg.Consumers, v)
	var mu sync.Mutex
	got, behind := int64(0), time.Duration(0)
	rs.fetched = func(index int, f fetch) {
		reads.fetched(index, f)
		mu.Lock()
		defer mu.Unlock()
		if got += int64(f.records); got >= r.cfg.Preload && behind == 0 {
			behind = f.arrived
			p.rec.cut(behind) // later records do not overlap the catch-up
			reads.cut(behind)
		}
	}
	done, result := make(chan struct{}), make(chan error, 1)
	go func() {
		err := rs.readUntil(ctx, done, r.ends)
		if err != nil {
			r.outcomes.abort(err)
		}
		result <- err
	}()
	err := r.phase(ctx, p)
	close(done)
	if err := errors.Join(err, <-result); err != nil {
		return 0, err
	}
	return behind, v.finish()
}

// failover makes the leader of partition 0 fail after a third of the time, and restores it after
// two thirds.
func (r *run) failover(ctx context.Context) (report.Result, error) {
	p := r.plan()
	var fault string
	var broken error
	var wg sync.WaitGroup
	wg.Go(func() {
		if fault, broken = r.breakAndMend(ctx, p.rec); broken != nil {
			r.outcomes.abort(broken)
		}
	})
	r.say("producing while a node fails")
	server, client, err := r.metered(ctx, p.rec, func() error { return r.phase(ctx, p) })
	wg.Wait()
	if err := errors.Join(broken, err); err != nil {
		return report.Result{}, err
	}
	res, err := r.produced(p, server, client)
	if err != nil {
		return res, err
	}
	res.Failover = r.watch.failover(fault)
	return res, r.readBack(ctx)
}

func (r *run) breakAndMend(ctx context.Context, rec *recorder) (string, error) {
	third := (rec.to() - rec.from) / 3
	if !r.sleepUntil(ctx, rec.from+third) {
		return "", nil
	}
	t, err := r.detail(ctx)
	if err != nil {
		return "", err
	}
	r.used(r.pids()) // a process's CPU time cannot be read after it exits
	r.watch.strike(time.Since(r.began))
	fault, err := r.cfg.Fault(ctx, t.Partitions[0].Leader)
	if err != nil {
		return "", fmt.Errorf("make a node fail: %w", err)
	}
	r.say("%s", fault)
	if r.cfg.Heal == nil || !r.sleepUntil(ctx, rec.from+2*third) {
		return fault, nil
	}
	if err := r.cfg.Heal(ctx); err != nil {
		return "", fmt.Errorf("restore the node: %w", err)
	}
	return fault, nil
}

// sleepUntil waits for a moment of the run. It returns false if ctx ends.
func (r *run) sleepUntil(ctx context.Context, at time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(at - time.Since(r.began)):
		return true
	}
}
