package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/bench/producer"
	"chronik/bench/report"
	"chronik/internal/machine"
)

const (
	connectTimeout = 10 * time.Second
	adminTimeout   = time.Minute
	cleanTimeout   = 30 * time.Second
	// clockStepMax is how far the wall clock may diverge from the monotonic clock during a run,
	// plus 0.1% of the run's length.
	clockStepMax = 50 * time.Millisecond
	// When measuring ends, an open loop may lag its schedule by behindMax or by behindShare of the
	// measured time, whichever is more.
	behindMax   = 250 * time.Millisecond
	behindShare = 0.05
)

// ErrRefused matches, with errors.Is, the errors of runs in which the broker behaved correctly but
// the measurement is unreliable.
var ErrRefused = errors.New("")

// refusal is the reason why a measurement is unreliable.
type refusal struct{ text string }

func (e refusal) Error() string        { return e.text }
func (e refusal) Is(target error) bool { return target == ErrRefused }

func refusef(format string, a ...any) error { return refusal{fmt.Sprintf(format, a...)} }

// Run executes the benchmark. It returns an error and no report if the configuration is invalid
// (ErrConfig), the broker is unreachable, a record failed or did not verify, or the measurement is
// unreliable (ErrRefused). It always deletes the topics that it created, unless cfg.Keep is set.
func Run(ctx context.Context, cfg Config) (*report.Report, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	t := &target{cfg: cfg}
	if err := t.connect(ctx); err != nil {
		return nil, err
	}
	defer t.client.Close()
	out := &report.Report{
		Tool: "chronik bench " + cfg.Version, Label: cfg.Label, Started: time.Now().UTC().Truncate(time.Second),
		Machine: machine.Facts(), Server: t.server, Settings: cfg.settings(),
	}
	out.Machine.SharedWithServer = len(t.server.Pids) > 0
	out.Notes = cfg.notes(out)
	for _, p := range cfg.points() {
		res, err := t.measure(ctx, p)
		if err != nil {
			return nil, err
		}
		out.Results = append(out.Results, res)
	}
	if len(out.Results) == 1 && !cfg.sweep() {
		out.Result, out.Results = &out.Results[0], nil
	}
	return out, nil
}

// notes returns the caveats that apply to the results.
func (c *Config) notes(r *report.Report) []string {
	var notes []string
	if c.Rate == 0 && c.Workload != Consume {
		notes = append(notes, "closed loop: latency includes the queueing that --concurrency causes; use --rate to measure latency at a fixed load")
	}
	if r.Machine.SharedWithServer {
		notes = append(notes, "server and client share this machine's cores")
	}
	if c.Acks == "0" {
		notes = append(notes, "acks=0: a record counts as acknowledged when it is written to the connection")
	}
	return notes
}

func (c *Config) sweep() bool {
	return c.Workload == PartitionSweep || c.Workload == SizeSweep || c.Workload == ManyClients
}

// point is one combination of parameters in a sweep.
type point struct {
	partitions, clients int
	sizes               Sizes
}

func (c *Config) points() []point {
	var all []point
	for _, partitions := range c.Partitions {
		for _, clients := range c.Clients {
			for _, sizes := range c.Sizes {
				all = append(all, point{partitions, clients, sizes})
			}
		}
	}
	return all
}

// target is the cluster that is measured.
type target struct {
	cfg    Config
	client *kgo.Client
	admin  *kadm.Client
	addrs  []string
	server report.Server
}

func (t *target) connect(ctx context.Context) error {
	// Short backoffs make failover times reflect the broker, not the client.
	const pauseMin, pauseMax = 20 * time.Millisecond, 500 * time.Millisecond
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(t.cfg.Bootstrap...), kgo.ClientID(clientID), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RetryBackoffFn(func(attempt int) time.Duration { return min(pauseMin<<min(attempt, 10), pauseMax) }),
	}, t.cfg.Client...)...)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	t.client, t.admin = c, kadm.NewClient(c)
	t.admin.SetTimeoutMillis(int32(adminTimeout.Milliseconds()))
	brokers, err := t.admin.ListBrokers(limited)
	if err != nil {
		c.Close()
		return &UnreachableError{Err: err}
	}
	for _, b := range brokers {
		t.addrs = append(t.addrs, fmt.Sprintf("%s:%d", b.Host, b.Port))
	}
	t.server = t.cfg.Server
	t.server.Bootstrap, t.server.Nodes = t.cfg.Bootstrap[0], len(brokers)
	if len(t.server.Pids) == 0 {
		t.server.Pids = machine.Listeners(t.addrs)
		if t.cfg.Workload == Failover && t.cfg.Pids == nil && len(t.server.Pids) > 0 {
			// A restored node is a new process.
			t.cfg.Pids = func() []int { return machine.Listeners(t.addrs) }
		}
	}
	return nil
}

// UnreachableError reports that no broker responded.
type UnreachableError struct{ Err error }

// Error implements error.
func (e *UnreachableError) Error() string { return "no broker can be reached: " + e.Err.Error() }

// Unwrap returns the client's error.
func (e *UnreachableError) Unwrap() error { return e.Err }

// run is the state of one point's measurement.
type run struct {
	*target
	point
	topic    string
	created  bool
	start    map[int32]int64 // offsets before the run
	began    time.Time
	rng      *rand.Rand
	clients  []*producer.Producer
	senders  []*sender
	slots    int // of each sender
	ledger   *ledger
	outcomes outcomes
	watch    *watch
	monitor  monitor
	processors
	reading atomic.Int32 // readers that wait for records
	read    atomic.Int64 // records
}

// measure runs one point of the configuration.
func (t *target) measure(parent context.Context, p point) (res report.Result, err error) {
	ctx, abort := context.WithCancelCause(parent)
	defer abort(nil)
	seed := t.cfg.Seed
	if seed == 0 {
		seed = rand.Uint64()
	}
	r := &run{target: t, point: p, rng: rand.New(rand.NewPCG(seed, 1))}
	r.outcomes.abort = abort
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.open(ctx); err != nil {
		return res, why(ctx, err)
	}
	began := time.Now()
	stop := r.monitor.run(ctx, r, abort)
	res, err = r.workload()(ctx)
	stop()
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return res, r.explain(ctx, parent, err)
	}
	ended := time.Now()
	// Without Round the difference is that of the monotonic clock.
	return res, clockStep(ended.Round(0).Sub(began.Round(0)), ended.Sub(began))
}

func (r *run) workload() func(context.Context) (report.Result, error) {
	switch r.cfg.Workload {
	case Consume:
		return r.consume
	case EndToEnd, Mixed:
		return r.endToEnd
	case CatchUp:
		return r.catchUp
	case Failover:
		return r.failover
	}
	return r.produce
}

// why returns the cause of ctx's cancellation, or err if ctx is not done.
func why(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// explain returns the most useful error for a failed run.
func (r *run) explain(ctx, parent context.Context, err error) error {
	switch failed := r.outcomes.failed.Load(); {
	case parent.Err() != nil:
		return fmt.Errorf("interrupted: %w", context.Cause(parent))
	case failed > 0:
		return fmt.Errorf("%d of %d records failed, the first with: %w", failed, r.outcomes.sent.Load(), r.outcomes.failure())
	}
	return why(ctx, err)
}

// clockStep fails if the wall clock was set during a run. wall and took are the run's length by the
// wall clock and by the monotonic clock.
func clockStep(wall, took time.Duration) error {
	step := (wall - took).Abs()
	if step > clockStepMax+took/1000 {
		return refusef("the machine's clock stepped by %v during the run, so the results are unreliable", step.Round(time.Millisecond))
	}
	return nil
}

// open makes the topic and the clients.
func (r *run) open(ctx context.Context) error {
	if err := r.openTopic(ctx); err != nil {
		return err
	}
	pattern, err := parseKeys(r.cfg.Keys)
	if err != nil {
		return err
	}
	each := max(1, r.cfg.Concurrency/r.point.clients)
	r.slots = max(1, min(each, underWayMax/r.sizes.Max()/r.point.clients))
	r.ledger = newLedger(r.rng.Uint32(), r.point.clients, r.partitions, r.cfg.Acks != "0")
	r.ledger.retries = !r.cfg.idempotent()
	r.watch = newWatch(r.partitions)
	r.began = time.Now()
	for i := range r.point.clients {
		rng := rand.New(rand.NewPCG(r.rng.Uint64(), uint64(i)))
		s := &sender{
			client: i, ledger: r.ledger, outcomes: &r.outcomes, watch: r.watch, began: r.began,
			picker: newPicker(pattern, r.partitions, r.cfg.BatchBytes, i, rng), sizes: r.sizes, rng: rng,
		}
		if err := s.prepare(r.slots, r.point.clients, r.cfg.Payload); err != nil {
			return err
		}
		r.senders = append(r.senders, s)
	}
	return r.connectSenders(ctx)
}

// connectSenders gives each sender its client.
func (r *run) connectSenders(ctx context.Context) error {
	const together = 32
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	tokens := make(chan struct{}, together)
	r.clients = make([]*producer.Producer, len(r.senders))
	errs := make([]error, len(r.senders))
	var wg sync.WaitGroup
	for i, s := range r.senders {
		tokens <- struct{}{}
		wg.Go(func() {
			defer func() { <-tokens }()
			cfg := producer.Config{
				Topic: r.topic, Partitions: r.partitions, ClientID: clientID, Acks: acks[r.cfg.Acks], ID: -1, Codec: codecs[r.cfg.Compression],
				Linger: r.cfg.Linger, BatchBytes: r.cfg.BatchBytes, Began: r.began, Leaders: r.leaders, Dial: r.cfg.Dial, Done: s.done,
			}
			if r.cfg.idempotent() {
				if cfg.ID, cfg.Epoch, errs[i] = r.producerID(ctx); errs[i] != nil {
					return
				}
			}
			r.clients[i] = producer.New(cfg)
			s.writer = r.clients[i]
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

const clientID = "chronik-bench"

// close ends the clients and deletes the topic if the run created it.
func (r *run) close() error {
	var wg sync.WaitGroup
	for _, c := range r.clients {
		if c != nil {
			wg.Go(c.Close)
		}
	}
	wg.Wait()
	if !r.created || r.cfg.Keep {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), cleanTimeout)
	defer cancel()
	res, err := r.admin.DeleteTopic(ctx, r.topic)
	if err == nil {
		err = res.Err
	}
	if err != nil {
		return fmt.Errorf("topic %s could not be deleted: %w", r.topic, err)
	}
	return nil
}

func (r *run) say(format string, a ...any) {
	if r.cfg.Log != nil {
		r.cfg.Log(fmt.Sprintf(format, a...))
	}
}

// phase executes a plan and waits for all outcomes. Measuring ends when it returns.
func (r *run) phase(ctx context.Context, p plan) error {
	r.monitor.phase(p.rec)
	p.clients = len(r.senders)
	var wg sync.WaitGroup
	for i, s := range r.senders {
		mine := p
		if p.records > 0 {
			mine.records = (p.records + int64(i)) / int64(len(r.senders))
			if mine.records == 0 {
				continue
			}
		}
		wg.Go(func() { s.run(ctx, mine) })
	}
	wg.Wait()
	for _, s := range r.senders {
		if !s.room.drain(ctx) {
			return context.Cause(ctx)
		}
	}
	p.rec.cut(time.Since(r.began))
	return context.Cause(ctx)
}

// plan returns the plan and the recorder of the workload's one phase.
func (r *run) plan() plan {
	from := time.Since(r.began) + r.cfg.WarmUp
	to := forever
	if r.cfg.Duration > 0 {
		to = from + r.cfg.Duration
	}
	measured := to
	if r.cfg.Records > 0 {
		measured = forever
	}
	return plan{rec: newRecorder(from, measured), rate: r.cfg.Rate, first: from - r.cfg.WarmUp, end: to, records: r.cfg.Records}
}
