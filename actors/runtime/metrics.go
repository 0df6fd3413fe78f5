package runtime

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// class holds the counters of all actors of one metrics class. Labels are
// classes and never actors: ten thousand partitions are one series.
type class struct {
	name     string
	shards   []classShard // per worker, so that a turn touches no shared cache line
	actors   atomic.Int64
	restarts atomic.Uint64
	failed   atomic.Uint64
	giveUps  atomic.Uint64
}

const (
	batchBuckets = 11 // 1, 2, 4 ... 1024 messages
	turnBuckets  = 13 // 1 us, 4 us ... 16.8 s
)

// classShard is what one worker has counted.
type classShard struct {
	messages atomic.Uint64
	nanos    atomic.Uint64
	batches  [batchBuckets + 1]atomic.Uint64 // the last one is +Inf
	turns    [turnBuckets + 1]atomic.Uint64
	_        [64]byte
}

func newClass(name string, workers int) *class {
	return &class{name: name, shards: make([]classShard, max(workers, 1))}
}

// observe counts one turn: n messages in nanos.
func (c *class) observe(shard, n int, nanos int64) {
	s := &c.shards[shard]
	s.messages.Add(uint64(n))
	s.nanos.Add(uint64(max(nanos, 0)))
	s.batches[min(bits.Len(uint(max(n, 1)-1)), batchBuckets)].Add(1)
	micros := uint(max(nanos, 1)-1) / 1000
	s.turns[min((bits.Len(micros)+1)/2, turnBuckets)].Add(1)
}

// metrics collects what a system counts. Depth and age are read from the
// mailboxes when the metrics are scraped.
type metrics struct {
	sys     *System
	blocked atomic.Uint64 // turns that lasted too long
	faults  [faultKinds]atomic.Uint64

	actors, depth, oldest, batch, receive         *prometheus.Desc
	restarts, failed, giveUps, blockedDesc, fault *prometheus.Desc
}

func newMetrics(s *System) *metrics {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("chronik_actor_"+name, help, labels, nil)
	}
	return &metrics{
		sys: s,
		// A gauge should not end in _count, but existing dashboards use this name.
		actors:      desc("count", "Running actors, by actor class.", "class"),
		depth:       desc("mailbox_depth", "Messages queued in actor mailboxes, by actor class.", "class"),
		oldest:      desc("mailbox_oldest_seconds", "Age of the oldest message queued in an actor mailbox, by actor class.", "class"),
		batch:       desc("batch_messages", "Number of messages that an actor processes in one batch, by actor class.", "class"),
		receive:     desc("receive_seconds", "Time that an actor takes to process one batch of messages, by actor class.", "class"),
		restarts:    desc("restarts_total", "Actor restarts after a panic or an injected fault, by actor class.", "class"),
		failed:      desc("failed_messages_total", "Messages that failed because the receiving actor stopped, panicked or was overloaded, by actor class.", "class"),
		giveUps:     desc("give_ups_total", "Actors that failed and were stopped permanently instead of restarted, by actor class.", "class"),
		blockedDesc: desc("blocked_workers_total", "Times an actor blocked its worker goroutine for 100 ms or longer."),
		fault:       desc("faults_injected_total", "Faults injected into actor mailboxes, by kind of fault.", "kind"),
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.actors, m.depth, m.oldest, m.batch, m.receive, m.restarts, m.failed, m.giveUps, m.blockedDesc, m.fault,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	now := m.sys.disp.stamp()
	depth, oldest := make(map[*class]int), make(map[*class]int64)
	m.sys.mu.RLock()
	classes := append([]*class(nil), m.sys.order...)
	for _, r := range m.sys.refs {
		depth[r.class] += r.box.depth()
		if since := r.box.oldest.Load(); since != 0 {
			oldest[r.class] = max(oldest[r.class], now-since)
		}
	}
	m.sys.mu.RUnlock()
	for _, c := range classes {
		send := func(d *prometheus.Desc, t prometheus.ValueType, v float64) {
			ch <- prometheus.MustNewConstMetric(d, t, v, c.name)
		}
		send(m.actors, prometheus.GaugeValue, float64(c.actors.Load()))
		send(m.depth, prometheus.GaugeValue, float64(depth[c]))
		send(m.oldest, prometheus.GaugeValue, time.Duration(oldest[c]).Seconds())
		send(m.restarts, prometheus.CounterValue, float64(c.restarts.Load()))
		send(m.failed, prometheus.CounterValue, float64(c.failed.Load()))
		send(m.giveUps, prometheus.CounterValue, float64(c.giveUps.Load()))
		m.histograms(ch, c)
	}
	ch <- prometheus.MustNewConstMetric(m.blockedDesc, prometheus.CounterValue, float64(m.blocked.Load()))
	for k := range m.faults {
		ch <- prometheus.MustNewConstMetric(m.fault, prometheus.CounterValue, float64(m.faults[k].Load()), FaultKind(k).String())
	}
}

// histograms adds up the workers' shards.
func (m *metrics) histograms(ch chan<- prometheus.Metric, c *class) {
	var messages, nanos, batchCount, turnCount uint64
	batches, turns := make(map[float64]uint64, batchBuckets), make(map[float64]uint64, turnBuckets)
	for b := range batchBuckets + 1 {
		for i := range c.shards {
			batchCount += c.shards[i].batches[b].Load()
		}
		if b < batchBuckets {
			batches[float64(uint(1)<<b)] = batchCount
		}
	}
	for b := range turnBuckets + 1 {
		for i := range c.shards {
			turnCount += c.shards[i].turns[b].Load()
		}
		if b < turnBuckets {
			turns[float64(uint(1)<<(2*b))*1e-6] = turnCount
		}
	}
	for i := range c.shards {
		messages += c.shards[i].messages.Load()
		nanos += c.shards[i].nanos.Load()
	}
	ch <- prometheus.MustNewConstHistogram(m.batch, batchCount, float64(messages), batches, c.name)
	ch <- prometheus.MustNewConstHistogram(m.receive, turnCount, time.Duration(nanos).Seconds(), turns, c.name)
}
