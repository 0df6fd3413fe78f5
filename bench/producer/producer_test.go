package producer

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/protocol/batch"
)

// outcomes checks what a producer is told, and counts it.
type outcomes struct {
	t       *testing.T
	mu      sync.Mutex
	changed *sync.Cond
	records []int64 // of each partition
	bytes   int
	due     time.Duration
	refused error
}

func newOutcomes(t *testing.T, partitions int) *outcomes {
	o := &outcomes{t: t, records: make([]int64, partitions)}
	o.changed = sync.NewCond(&o.mu)
	return o
}

func (o *outcomes) take(out Outcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.changed.Broadcast()
	if out.Err != nil {
		o.refused = out.Err
		return
	}
	if out.Offset >= 0 && out.Offset != o.records[out.Partition] {
		o.t.Errorf("partition %d: offset %d after %d records", out.Partition, out.Offset, o.records[out.Partition])
	}
	o.records[out.Partition] += int64(out.Records)
	o.bytes += out.Bytes
	n := 0
	for _, d := range out.Due {
		if d.At < o.due && len(o.records) == 1 {
			o.t.Errorf("due at %v after %v", d.At, o.due)
		}
		o.due = max(o.due, d.At)
		n += d.Records
	}
	if n != out.Records {
		o.t.Errorf("%d due times for %d records", n, out.Records)
	}
}

// await waits until that many records have their outcome.
func (o *outcomes) await(records int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.sum() < records && o.refused == nil {
		o.changed.Wait()
	}
}

func (o *outcomes) sum() int {
	n := int64(0)
	for _, r := range o.records {
		n += r
	}
	return int(n)
}

func start(t *testing.T, c *cluster, o *outcomes, change func(*Config)) *Producer {
	t.Helper()
	cfg := Config{
		Topic: topic, Partitions: len(c.logs), ClientID: "test", Acks: -1, ID: 7, BatchBytes: 4000, Began: time.Now(), Leaders: c.leaders, Done: o.take,
	}
	if change != nil {
		change(&cfg)
	}
	p := New(cfg)
	t.Cleanup(p.Close)
	return p
}

func value(partition, number int) string {
	return fmt.Sprintf("%d/%d/%0*d", partition, number, number*37%3000, 0)
}

// Goal: an idempotent producer loses, repeats and reorders nothing, whatever the
// brokers do that they may. Method: connections end before and after records are
// stored, leaders move, answers are lost.
func TestFaults(t *testing.T) {
	tier.Integration(t)
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			const partitions, records = 4, 1500
			c := newCluster(t, partitions, seed, 0.01)
			o := newOutcomes(t, partitions)
			p := start(t, c, o, func(cfg *Config) { cfg.Codec = batch.Codec(seed % 5) })
			for i := range records {
				part := i % partitions
				require.NoError(t, p.Produce(int32(part), time.Since(p.cfg.Began), nil, []byte(value(part, i/partitions))))
				if i%100 == 0 {
					o.await(i - 500) // as many are under way at most
				}
			}
			o.await(records)
			require.NoError(t, o.refused)
			p.Close()
			for part := range c.logs {
				require.Len(t, c.logs[part].values, (records-part+partitions-1)/partitions)
				for i, v := range c.logs[part].values {
					require.Equal(t, value(part, i), v)
				}
			}
		})
	}
}

// Goal: records wait for others as long as they may, not when their batch is full
// or nobody will write more.
func TestLinger(t *testing.T) {
	c := newCluster(t, 1, 0, 0)
	o := newOutcomes(t, 1)
	p := start(t, c, o, func(cfg *Config) { cfg.Linger, cfg.ID = time.Hour, -1 })
	for range 2 {
		require.NoError(t, p.Produce(0, 0, []byte("key"), make([]byte, 2500)))
	}
	o.await(1)
	require.Equal(t, 1, o.sum(), "the second batch has room")
	p.Flush()
	o.await(2)
	require.Equal(t, 2*2503, o.bytes)
}

// Goal: with acks 0 what was written counts as done.
func TestNoAcks(t *testing.T) {
	c := newCluster(t, 1, 0, 0)
	o := newOutcomes(t, 1)
	p := start(t, c, o, func(cfg *Config) { cfg.Acks, cfg.ID = 0, -1 })
	for range 100 {
		require.NoError(t, p.Produce(0, 0, nil, []byte("value")))
	}
	o.await(100)
	require.Eventually(t, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.logs[0].values) == 100
	}, tier.Timeout, time.Millisecond)
}

// Goal: what the broker refuses for good is told, not repeated.
func TestRefused(t *testing.T) {
	c := newCluster(t, 1, 0, 0)
	o := newOutcomes(t, 1)
	c.logs[0].next = 5 // another producer was here: our sequence is wrong
	p := start(t, c, o, nil)
	require.NoError(t, p.Produce(0, 0, nil, []byte("value")))
	o.await(1)
	require.ErrorContains(t, o.refused, "OUT_OF_ORDER_SEQUENCE_NUMBER")
	require.Zero(t, o.sum())
}
