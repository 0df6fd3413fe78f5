package quota

import (
	"cmp"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"chronik/cluster/quota"
	"chronik/internal/tier"
)

var (
	eachUser   = quota.Entity{quota.User: {Kind: quota.Default}}
	eachClient = quota.Entity{quota.ClientID: {Kind: quota.Default}}
)

// node is a manager whose quotas and clock a test sets.
type node struct {
	*Manager
	quotas *quota.Index
	clock  time.Duration
}

func newNode(e quota.Entity, key quota.Key, limit float64) *node {
	n := &node{}
	n.Manager = New(Options{
		Index: func() *quota.Index { return n.quotas }, Now: func() time.Time { return time.Unix(0, int64(n.clock)) }, Registerer: prometheus.NewRegistry(),
	})
	n.set(e, key, limit)
	return n
}

func (n *node) set(e quota.Entity, key quota.Key, limit float64) {
	c := quota.Change{Entry: quota.Entry{Entity: e}}
	c.Limits[key], c.Remove[key] = limit, limit == 0
	n.quotas = n.quotas.With([]quota.Change{c})
}

func (n *node) connect(user, clientID string) *Meter {
	c := new(Meter)
	c.Bind(n.Manager, n.quotas, user, []byte(clientID))
	return c
}

// series returns the values of a counter.
func (n *node) series(t *testing.T, name string) (values []float64) {
	t.Helper()
	families, err := n.opts.Registerer.(prometheus.Gatherer).Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "chronik_quota_"+name {
				values = append(values, m.GetCounter().GetValue())
			}
		}
	}
	return values
}

// load is a number of greedy connections that share a budget.
type load struct {
	conns, batch              int
	fetch, silent, reconnects bool
}

// request sends one request. It returns the bytes that pass, and the decision.
func (l load) request(c *Meter) (bytes int, v Verdict) {
	if !l.fetch {
		if v = c.Produce(l.batch, l.silent); v.Rejected {
			return 0, v
		}
		return l.batch, v
	}
	v, most := c.Fetch()
	if !v.Rejected {
		bytes = max(int(most)/l.batch, 1) * l.batch
		v.Pause = max(c.Fetched(bytes)-v.Hold, 0)
	}
	return bytes, v
}

// Whatever its connections do, a budget passes its rate after the burst, and each of them gets a
// part. Batches above the burst are measured over a time that holds 30 of them.
func TestByteRatesHold(t *testing.T) {
	t.Parallel()
	const rate, roundTrip = 100_000, 20 * time.Millisecond
	var loads []load
	for _, conns := range []int{1, 3, 20} {
		for _, batch := range []int{10_000, rate, 25 * rate} {
			for _, again := range []bool{false, true} {
				loads = append(loads, load{conns, batch, false, false, again}, load{conns, batch, false, true, again}, load{conns, batch, true, false, again})
			}
		}
	}
	for _, l := range loads {
		n := newNode(eachUser, quota.ProducerByteRate, rate)
		n.set(eachUser, quota.ConsumerByteRate, rate)
		type connection struct {
			meter *Meter
			next  time.Duration
			got   int
		}
		conns := make([]*connection, l.conns)
		for i := range conns {
			conns[i] = &connection{meter: n.connect("u", strconv.Itoa(i))}
		}
		span, passed := 30*time.Second*time.Duration(max(l.batch/rate, 1)), 0
		starved := func(c *connection) bool { return c.got == 0 }
		// Rejected connections return at random times, so they get their turn only eventually.
		for n.clock < 2*span || !l.reconnects && n.clock < 1000*span && slices.ContainsFunc(conns, starved) {
			c := slices.MinFunc(conns, func(a, b *connection) int { return cmp.Compare(a.next, b.next) })
			n.clock = c.next
			bytes, v := l.request(c.meter)
			if at := n.clock + v.Hold; at >= span {
				if c.got += bytes; at < 2*span {
					passed += bytes
				}
			}
			if c.next += v.Hold + v.Pause + roundTrip; l.reconnects {
				c.meter, c.next = n.connect("u", "new"), n.clock+v.Hold+max(roundTrip, time.Second*time.Duration(l.batch)/rate/10)
			}
		}
		require.InEpsilon(t, rate*span.Seconds(), passed, 0.1+Burst.Seconds()/span.Seconds()*min(float64(l.conns-1), 1)/2, "%+v", l)
		require.False(t, !l.reconnects && slices.ContainsFunc(conns, starved), "%+v", l)
	}
}

func TestBudgetsFollowTheEntity(t *testing.T) {
	t.Parallel()
	const key = quota.ProducerByteRate
	n := newNode(eachUser, key, 100)
	c := n.connect("alice", "a")
	require.Equal(t, Verdict{}, c.Produce(1000, false), "the burst")
	require.Equal(t, Verdict{Pause: 5 * time.Second}, c.Produce(500, false))
	require.Equal(t, Verdict{Hold: 5 * time.Second, Pause: 10 * time.Second}, n.connect("alice", "b").Produce(1000, false))
	require.True(t, c.Produce(1, false).Rejected)
	require.Equal(t, Verdict{}, n.connect("bob", "a").Produce(1000, false))

	alice := quota.Entity{{Kind: quota.Named, Name: "alice"}}
	n.set(alice, key, 200)
	require.False(t, c.Held(key, time.Second), "a change ends a hold")
	c.Bind(n.Manager, n.quotas, "alice", []byte("a"))
	require.Equal(t, Verdict{}, c.Produce(2000, false))
	n.set(alice, key, 0)
	c.Bind(n.Manager, n.quotas, "alice", []byte("a"))
	require.True(t, c.Produce(1, false).Rejected, "the default applies again")
	n.clock += time.Minute
	require.Zero(t, n.Buckets())
}

func TestRequestTimeHolds(t *testing.T) {
	t.Parallel()
	n := newNode(eachUser, quota.RequestPercentage, 10)
	c, spent := n.connect("u", ""), time.Duration(0)
	for n.clock < 100*time.Second {
		pause := c.Request()
		require.LessOrEqual(t, pause, time.Second)
		c.Spent(time.Millisecond)
		n.clock, spent = n.clock+max(pause, time.Millisecond), spent+time.Millisecond+requestCost
	}
	require.InEpsilon(t, (n.clock+Burst).Seconds()/10, spent.Seconds(), 0.01)
}

func TestConnectionRateHolds(t *testing.T) {
	t.Parallel()
	n := newNode(quota.Entity{quota.IP: {Kind: quota.Default}}, quota.ConnectionCreationRate, 5)
	accepted := 0
	for ; n.clock < 100*time.Second; n.clock += 10 * time.Millisecond {
		hold, ok := n.Connect(&net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: accepted})
		if require.LessOrEqual(t, hold, ConnectionHold); ok {
			accepted++
		}
	}
	require.InDelta(t, 5*111, accepted, 2)
	hold, ok := n.Connect(&net.TCPAddr{IP: net.IPv4(10, 0, 0, 2)})
	require.True(t, ok && hold == 0)
	require.Equal(t, "10.0.0.1", n.Throttled()[0].Address)
}

func TestThrottledReportsTheLastMinute(t *testing.T) {
	t.Parallel()
	const key = quota.ConsumerByteRate
	n := newNode(eachUser, key, 100)
	c := n.connect("alice", "app")
	c.Fetched(1000)
	for ; n.clock < 3*time.Minute; n.clock += 20 * time.Second {
		pause := c.Fetched(int(-c.debt(key).Seconds()*100) + 500)
		require.Equal(t, 5*time.Second, pause)
	}
	require.Equal(t, []Throttling{{User: "alice", ClientID: "app", Key: key, Entity: eachUser, Limit: 100, Share: 0.25, Since: time.Unix(0, 0)}}, n.Throttled())
	require.InDelta(t, 45, n.series(t, "throttled_seconds_total")[0], 0.01)
	n.clock += time.Minute
	require.Empty(t, n.Throttled())
	c.Fetched(2000)
	require.Len(t, n.Throttled(), 1)
	n.set(eachUser, key, 0)
	require.Empty(t, n.Throttled())
	n.clock += sweepEvery
	require.Zero(t, n.Buckets())
	require.Empty(t, n.series(t, "throttled_seconds_total"), "a deleted quota has no series")
}

func TestSeriesAreBounded(t *testing.T) {
	t.Parallel()
	n := newNode(eachUser, quota.ProducerByteRate, 1)
	for i := range 2 * seriesMax {
		n.set(quota.Entity{{Kind: quota.Named, Name: strconv.Itoa(i)}}, quota.ProducerByteRate, 1)
		n.connect(strconv.Itoa(i), "").Produce(1, false)
	}
	require.Len(t, n.series(t, "bytes_total"), seriesMax+1)
}

func TestConcurrentChargesAddUp(t *testing.T) {
	t.Parallel()
	n := newNode(eachUser, quota.ConsumerByteRate, 1000)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			c := n.connect("u", "")
			for range 2000 {
				c.Fetched(1)
			}
		})
	}
	wg.Wait()
	require.Equal(t, 16*time.Second-Burst, n.connect("u", "").debt(quota.ConsumerByteRate))
}

// Each id stays in debt, so no bucket can be dropped. The test is not parallel, because it measures
// the heap.
func TestAMillionClientIDsStayWithinTheBudget(t *testing.T) {
	tier.Integration(t)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	n := newNode(eachClient, quota.ProducerByteRate, 1)
	vip := quota.Entity{quota.ClientID: {Kind: quota.Named, Name: "vip"}}
	n.set(vip, quota.ProducerByteRate, 1)
	before, c, id, accepted := heap(), new(Meter), make([]byte, 300), 0
	for i := range int64(1_000_000) {
		strconv.AppendInt(id[:0], i, 10)
		c.Bind(n.Manager, n.quotas, "u", id)
		if v := c.Produce(100, false); !v.Rejected {
			c.Paused(v)
			accepted++
		}
	}
	used := heap() - before
	t.Logf("%.1f MiB", float64(used)/(1<<20))
	require.Less(t, used, int64(16<<20))
	require.Equal(t, BucketsMax+1, accepted, "the other ids share one budget")
	require.False(t, n.connect("u", "vip").Produce(100, false).Rejected)
	n.clock += 2 * time.Minute
	require.Zero(t, n.Buckets())
}
