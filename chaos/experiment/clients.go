package experiment

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/chaos/history"
	"chronik/chaos/scenario"
	"chronik/chaos/workload"
)

// producers are the producing clients of a run.
type producers struct {
	target  *workload.Target
	h       *history.History
	line    *timeline
	gaps    *workload.Gaps
	refused refusals
	broken  refusals    // errors of producers that retry
	limited atomic.Bool // recordsMax was reached

	clients []*kgo.Client
	ctx     context.Context //nolint:containedctx // of what is on its way
	stop    context.Context //nolint:containedctx // ends the producing
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

// sort describes one kind of producer.
type sort struct {
	n       int
	wait    bool // it waits for each acknowledgement
	once    bool // it never retries
	promise history.Promise
	opts    []kgo.Opt
}

func sorts(l *scenario.Load) []sort {
	plain := []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(1)}
	return []sort{
		{n: *l.Producers, promise: history.InOrderOnce, opts: []kgo.Opt{kgo.ProducerLinger(5 * time.Millisecond)}},
		{n: *l.Synchronous, wait: true, promise: history.InOrderOnce, opts: []kgo.Opt{kgo.ProducerLinger(0)}},
		{n: *l.Plain, promise: history.AtLeastOnce, opts: append(plain, kgo.ProducerLinger(5*time.Millisecond))},
		{n: *l.Once, wait: true, once: true, promise: history.InOrderOnce, opts: append(plain, kgo.ProducerLinger(0), kgo.RecordRetries(0))},
	}
}

// probesMax bounds the partitions that are watched for gaps.
const probesMax = 64

// start starts the producers and the probes of partitions.
func (p *producers) start(ctx context.Context, l *scenario.Load, seed uint64) error {
	p.ctx = ctx
	p.stop, p.cancel = context.WithCancel(ctx)
	n := uint64(0)
	for _, s := range sorts(l) {
		for range s.n {
			n++
			codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression(), kgo.ZstdCompression()}
			cl, err := p.client(append([]kgo.Opt{
				kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.ProducerBatchCompression(codecs[n%uint64(len(codecs))]),
			}, s.opts...)...)
			if err != nil {
				return err
			}
			w := &producer{
				producers: p, id: p.h.AddProducer(s.promise), cl: cl, names: p.target.Names(), wait: s.wait, once: s.once,
				rng: rand.New(rand.NewPCG(seed, n)), rate: l.Rate, bytes: l.RecordBytes,
			}
			p.wg.Go(w.run)
		}
	}
	cl, err := p.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	for _, at := range p.probed() {
		w := &producer{producers: p, id: p.h.AddProducer(history.InOrderOnce), cl: cl}
		p.wg.Go(func() { w.probe(at) })
	}
	return nil
}

// probed returns the partitions that are watched for gaps: all, or some of many.
func (p *producers) probed() []history.Partition {
	all := p.target.Partitions()
	step := (len(all) + probesMax - 1) / probesMax
	var out []history.Partition
	for i := 0; i < len(all); i += max(step, 1) {
		out = append(out, all[i])
	}
	return out
}

func (p *producers) client(opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := p.target.Client(append([]kgo.Opt{kgo.MaxBufferedRecords(500), kgo.StopProducerOnDataLossDetected()}, opts...)...)
	if err == nil {
		p.clients = append(p.clients, cl)
	}
	return cl, err
}

// finish stops producing and waits until every record has an outcome.
func (p *producers) finish(ctx context.Context) error {
	p.cancel()
	done := make(chan struct{})
	go func() {
		p.wg.Wait()
		close(done)
	}()
	for _, cl := range p.clients {
		if err := cl.Flush(ctx); err != nil {
			return fmt.Errorf("a producer still has %d records without a response: %w", cl.BufferedProduceRecords(), err)
		}
	}
	select {
	case <-done:
	case <-ctx.Done():
		return fmt.Errorf("a producer did not stop: %w", ctx.Err())
	}
	for _, cl := range p.clients {
		if err := cl.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// close stops the clients immediately.
func (p *producers) close() {
	if p.cancel != nil {
		p.cancel()
	}
	for _, cl := range p.clients {
		cl.Close()
	}
	p.wg.Wait()
}

// producer is one producing goroutine.
type producer struct {
	*producers
	id    int32
	cl    *kgo.Client
	names []string
	wait  bool
	once  bool
	rng   *rand.Rand
	rate  int
	bytes int
}

// recordsMax stops the producers, but not the probes. The checker keeps about 50 bytes per record
// in memory.
const recordsMax = 20_000_000

// longBytes bounds the few records that are much longer than the others.
const longBytes = 40_000

// pace is how often a producer sends the records that are due.
const pace = 10 * time.Millisecond

func (p *producer) run() {
	tick := time.NewTicker(pace)
	defer tick.Stop()
	began, sent := time.Now(), 0
	for {
		if p.h.Acks() >= recordsMax {
			p.limited.Store(true)
			return
		}
		due := int(time.Since(began).Seconds() * float64(p.rate))
		if due-sent > p.rate { // after a stall, do not send the backlog in a burst
			began, sent, due = time.Now(), 0, 1
		}
		for ; sent < due && p.stop.Err() == nil; sent++ {
			p.send(p.record())
		}
		select {
		case <-tick.C:
		case <-p.stop.Done():
			return
		}
	}
}

func (p *producer) record() (*kgo.Record, history.Value) {
	v := p.h.Sent(p.id)
	text := v.String()
	pad := max(0, p.rng.IntN(2*p.bytes)-len(text))
	if p.rng.IntN(200) == 0 {
		pad = p.rng.IntN(longBytes)
	}
	return &kgo.Record{
		Topic: p.names[p.rng.IntN(len(p.names))], Key: []byte(text), Value: []byte(text + " " + strings.Repeat("x", pad)),
	}, v
}

func (p *producer) send(rec *kgo.Record, v history.Value) {
	began := time.Now()
	done := make(chan struct{})
	p.cl.Produce(p.ctx, rec, func(rec *kgo.Record, err error) {
		defer close(done)
		p.answered(rec, v, time.Since(began), err)
	})
	if p.wait {
		<-done
	}
}

func (p *producer) answered(rec *kgo.Record, v history.Value, took time.Duration, err error) {
	if err != nil {
		p.h.Failed(v)
		p.refused.add(err)
		if !p.once {
			p.broken.add(err)
		}
		p.line.failed()
		return
	}
	at := history.Partition{Topic: rec.Topic, Index: rec.Partition}
	p.h.Acked(at, rec.Offset, v)
	p.line.acked(took)
}

// probeInterval is the pause between two records of a probe: the resolution of
// the gaps.
const probeInterval = 20 * time.Millisecond

// probe writes to one partition all the time, one record after the other.
func (p *producer) probe(at history.Partition) {
	every(p.stop, probeInterval, func() {
		v, began := p.h.Sent(p.id), time.Now()
		rec := &kgo.Record{Topic: at.Topic, Partition: at.Index, Value: []byte(v.String())}
		err := p.cl.ProduceSync(p.ctx, rec).FirstErr()
		p.answered(rec, v, time.Since(began), err)
		if err == nil {
			p.gaps.Acked(at, time.Now())
		}
	})
}

// refusals counts the errors that clients received, by message.
type refusals struct {
	mu     sync.Mutex
	counts map[string]int
}

// refusalsMax bounds the number of distinct messages.
const refusalsMax = 100

func (r *refusals) add(err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts == nil {
		r.counts = make(map[string]int)
	}
	text := err.Error()
	if _, known := r.counts[text]; !known && len(r.counts) >= refusalsMax {
		text = "others"
	}
	r.counts[text]++
}

func (r *refusals) take() map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.counts)
}
