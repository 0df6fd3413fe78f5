package bench

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"chronik/bench/report"
	"chronik/internal/machine"
)

// tickEvery is the length of an interval of the series.
const tickEvery = time.Second

// monitor samples the current phase and the processes' resource usage, and aborts a run that makes
// no progress.
type monitor struct {
	recorder atomic.Pointer[recorder]

	mu     sync.Mutex
	series []report.Tick
	rssMax int64
}

// processors sums the CPU time of the server's processes, including those that exit or start during
// the run.
type processors struct {
	mu   sync.Mutex
	seen map[int]time.Duration
	sum  time.Duration
}

// used returns the total so far. It misses what a process used between the last call and its exit.
func (p *processors) used(pids []int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen == nil {
		p.seen = make(map[int]time.Duration)
	}
	for _, pid := range pids {
		if now := machine.CPU([]int{pid}); now > p.seen[pid] {
			p.sum += now - p.seen[pid]
			p.seen[pid] = now
		}
	}
	return p.sum
}

// phase makes ticks come from a recorder.
func (m *monitor) phase(rec *recorder) { m.recorder.Store(rec) }

// run starts watching. stop must be called.
func (m *monitor) run(ctx context.Context, r *run, abort context.CancelCauseFunc) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { m.watch(ctx, r, abort) })
	return func() {
		cancel()
		wg.Wait()
	}
}

func (m *monitor) watch(ctx context.Context, r *run, abort context.CancelCauseFunc) {
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	last, cpu := time.Now(), r.used(r.pids())
	progress, since := int64(-1), time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now, pids := time.Now(), r.pids()
		used := r.used(pids)
		m.tick(r, now.Sub(last), used-cpu, machine.RSS(pids))
		last, cpu = now, used
		done := r.outcomes.acked.Load() + r.read.Load()
		waiting := r.outcomes.sent.Load()-r.outcomes.acked.Load()-r.outcomes.failed.Load() > 0 || r.reading.Load() > 0
		if done != progress || !waiting {
			progress, since = done, now
		}
		if idle := now.Sub(since); idle >= r.cfg.Timeout {
			abort(fmt.Errorf("nothing was acknowledged or read for %v while %d records were in flight; is the server at %s alive?",
				idle.Round(time.Second), r.outcomes.sent.Load()-r.outcomes.acked.Load(), r.server.Bootstrap))
			return
		}
	}
}

func (m *monitor) tick(r *run, took, cpu time.Duration, rss int64) {
	rec := m.recorder.Load()
	if rec == nil {
		return
	}
	h, records, bytes := rec.takeTick()
	at := time.Since(r.began)
	t := report.Tick{
		Second: at.Seconds(), Measured: at-took >= rec.from-tickEvery/2 && at-tickEvery/2 <= rec.to(), RecordsPerSecond: float64(records) / took.Seconds(), MBPerSecond: float64(bytes) / 1e6 / took.Seconds(),
		P50: quantile(h, 50), P99: quantile(h, 99), P999: quantile(h, 99.9), ServerCores: cpu.Seconds() / took.Seconds(), ServerRSSMB: float64(rss) / 1e6,
	}
	m.mu.Lock()
	m.series = append(m.series, t)
	if t.Measured {
		m.rssMax = max(m.rssMax, rss)
	}
	m.mu.Unlock()
	if r.cfg.Progress != nil {
		r.cfg.Progress(t)
	}
}

// pids returns the server's processes on this machine.
func (r *run) pids() []int {
	if r.cfg.Pids != nil {
		return r.cfg.Pids()
	}
	return r.server.Pids
}

// meter measures the resource usage of server and client over an interval.
type meter struct {
	run            *run
	server, client time.Duration
	began          time.Time
}

func (r *run) startMeter() *meter {
	return &meter{run: r, server: r.used(r.pids()), client: machine.OwnCPU(), began: time.Now()}
}

// metered calls do and returns the resource usage from rec.from until rec.to(), which may be cut
// meanwhile, or until do returns.
func (r *run) metered(ctx context.Context, rec *recorder, do func() error) (server, client *report.Usage, err error) {
	over, done := context.WithCancel(ctx)
	defer done()
	var wg sync.WaitGroup
	wg.Go(func() {
		r.sleepUntil(over, rec.from)
		m := r.startMeter()
		select {
		case <-over.Done():
		case <-rec.early:
		case <-time.After(rec.to() - time.Since(r.began)):
		}
		server, client = m.stop()
	})
	err = do()
	done()
	wg.Wait()
	return server, client, err
}

func (m *meter) stop() (server, client *report.Usage) {
	took := time.Since(m.began).Seconds()
	usage := func(cpu time.Duration) *report.Usage {
		return &report.Usage{CPUSeconds: cpu.Seconds(), Cores: cpu.Seconds() / took}
	}
	client = usage(machine.OwnCPU() - m.client)
	if pids := m.run.pids(); len(pids) > 0 {
		server = usage(m.run.used(pids) - m.server)
		server.RSSMaxMB = float64(machine.RSS(pids)) / 1e6 // a short run has no tick
	}
	return server, client
}
