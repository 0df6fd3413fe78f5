// Package quota enforces client quotas on one node. It keeps a token bucket for each budget and
// decides how long a client has to wait; the handlers and connections carry that out. It starts no
// goroutine and never sleeps.
package quota

import (
	"hash/maphash"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/cluster/quota"
)

const (
	// Burst is the unused time that a bucket saves up.
	Burst = 10 * time.Second
	// BucketsMax bounds the buckets, at less than 100 bytes each. Beyond it, the new clients of a
	// default entity share one bucket. An entity without a default part always has its own.
	BucketsMax = 100_000
	// sweepEvery is how often full buckets are dropped.
	sweepEvery = time.Second
	// debtMax keeps the arithmetic far from overflow.
	debtMax = 365 * 24 * time.Hour
	// ConnectionHold is the longest time for which a connection above its quota is held.
	ConnectionHold = time.Second
)

// Options configure a [Manager].
type Options struct {
	// Index returns the current quotas.
	Index func() *quota.Index
	// Now is a monotonic clock.
	Now        func() time.Time
	Registerer prometheus.Registerer
}

// Manager holds the buckets of a node. It is safe for concurrent use.
type Manager struct {
	opts    Options
	start   time.Time // all other times are durations since this
	seed    maphash.Seed
	history history
	// rejections varies the pauses of rejected requests.
	rejections atomic.Uint32

	mu      sync.Mutex         // guards the rest; a request whose meter has its bucket does not take it
	buckets map[uint64]*bucket // by the hash of their budget, so that long client ids cost nothing
	swept   time.Duration
	metrics *metrics
}

// budget identifies a bucket. Clients share one if they agree in the parts that their entity has.
type budget struct {
	entry *quota.Entry // changing an entity's quotas replaces its entry, which forgives its debts
	key   quota.Key
	names [quota.NumTypes]string
	// shared marks the bucket for the clients beyond BucketsMax.
	shared bool
}

// bucket is a token bucket in the form of one time: what was charged is paid for at that time. The
// bucket is full if that was Burst ago, and in debt if it is in the future.
type bucket struct {
	paid   atomic.Int64
	entry  *quota.Entry
	series *series
	shared bool
}

// dropped is the paid time of a bucket that the manager no longer has.
const dropped = math.MinInt64

// New returns a manager without buckets.
func New(opts Options) *Manager {
	m := &Manager{opts: opts, start: opts.Now(), seed: maphash.MakeSeed(), buckets: make(map[uint64]*bucket)}
	m.metrics = newMetrics(opts.Registerer, m.Buckets)
	return m
}

// Index returns the current quotas, or nil if there are none. A nil manager has none.
func (m *Manager) Index() *quota.Index {
	if m == nil {
		return nil
	}
	return m.opts.Index()
}

func (m *Manager) now() time.Duration { return m.opts.Now().Sub(m.start) }

// Buckets returns the number of buckets in memory.
func (m *Manager) Buckets() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweep(m.now())
	return len(m.buckets)
}

// bucket returns the bucket of a client under an entry, and creates it if necessary.
func (m *Manager) bucket(entry *quota.Entry, key quota.Key, names [quota.NumTypes]string, now time.Duration) *bucket {
	of := budget{entry: entry, key: key}
	for t := range names {
		if entry.Entity[t].Kind == quota.Default {
			of.names[t] = names[t]
		}
	}
	hash := maphash.Comparable(m.seed, of)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweep(now)
	if m.buckets[hash] == nil && len(m.buckets) >= BucketsMax && entry.Entity.HasDefault() {
		of = budget{entry: entry, key: key, shared: true}
		hash = maphash.Comparable(m.seed, of)
	}
	b := m.buckets[hash]
	if b == nil {
		b = &bucket{entry: entry, series: m.metrics.of(entry.Entity, key), shared: of.shared}
		b.paid.Store(int64(now - Burst))
		m.buckets[hash] = b
	}
	return b
}

// sweep drops the buckets that are full, which equal new ones, and those of changed entries. The
// caller holds mu.
func (m *Manager) sweep(now time.Duration) {
	if now-m.swept < sweepEvery {
		return
	}
	m.swept = now
	index, current := m.opts.Index(), make(map[*quota.Entry]bool)
	for hash, b := range m.buckets {
		if _, known := current[b.entry]; !known {
			current[b.entry] = index.Get(b.entry.Entity) == b.entry
		}
		if paid := b.paid.Load(); (paid <= int64(now-Burst) || !current[b.entry]) && b.paid.CompareAndSwap(paid, dropped) {
			delete(m.buckets, hash)
		}
	}
	m.metrics.forget(index)
}

// add charges a cost, which may be negative or 0, and returns the debt before and after. A debt is
// negative while the bucket has savings. It returns false if the bucket was dropped.
func (b *bucket) add(now, cost, most time.Duration) (before, after time.Duration, ok bool) {
	for {
		paid := b.paid.Load()
		if paid == dropped {
			return 0, 0, false
		}
		before = max(time.Duration(paid)-now, -Burst)
		if after = min(before+cost, most); cost == 0 || b.paid.CompareAndSwap(paid, int64(now+after)) {
			return before, after, true
		}
	}
}

// Connect accounts for a new connection. The connection is to be held for the returned time, and
// then served if ok, or else closed.
func (m *Manager) Connect(from net.Addr) (hold time.Duration, ok bool) {
	index := m.opts.Index()
	tcp, isTCP := from.(*net.TCPAddr)
	if index == nil || !isTCP {
		return 0, true
	}
	const key = quota.ConnectionCreationRate
	c := Meter{m: m}
	c.names[quota.IP] = quota.Address(tcp.AddrPort().Addr())
	if c.entries[key] = index.ForAddress(c.names[quota.IP]); c.entries[key] == nil {
		return 0, true
	}
	if c.debt(key)+c.cost(key, 1) > ConnectionHold {
		c.reject(key, ConnectionHold)
		return ConnectionHold, false
	}
	_, debt := c.charge(key, 1)
	return c.pause(key, min(debt, ConnectionHold)), true
}
