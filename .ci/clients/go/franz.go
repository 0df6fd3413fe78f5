package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franz is franz-go (kgo and kadm).
type franz struct{ addr []string }

func newFranz(addr []string) *franz { return &franz{addr: addr} }

func (f *franz) Addr() []string { return f.addr }

func (*franz) Name() string     { return "franz-go" }
func (*franz) Version() string  { return moduleVersion("github.com/twmb/franz-go") }
func (*franz) Idempotent() bool { return true }
func (*franz) Codecs() []string { return []string{"none", "gzip", "snappy", "lz4", "zstd"} }

func (f *franz) admin(call func(*kadm.Client) error) error {
	cl, err := newClient(kgo.SeedBrokers(f.addr...))
	if err != nil {
		return err
	}
	defer cl.Close()
	return call(kadm.NewClient(cl))
}

func (f *franz) Create(ctx context.Context, topic string, partitions int) error {
	return f.admin(func(a *kadm.Client) error {
		_, err := a.CreateTopic(ctx, int32(partitions), int16(factor()), nil, topic)
		return err
	})
}

func (f *franz) Delete(ctx context.Context, topic string) error {
	return f.admin(func(a *kadm.Client) error {
		_, err := a.DeleteTopic(ctx, topic)
		return err
	})
}

func (f *franz) Topics(ctx context.Context) (names []string, err error) {
	err = f.admin(func(a *kadm.Client) error {
		topics, err := a.ListTopics(ctx)
		names = topics.Names()
		return err
	})
	return names, err
}

func (f *franz) Produce(ctx context.Context, topic, codec string, idempotent bool, recs []record) error {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(f.addr...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codecs[codec]),
	}
	if !idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	cl, err := newClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	out := make([]*kgo.Record, len(recs))
	for i, r := range recs {
		out[i] = &kgo.Record{Topic: topic, Partition: r.partition, Key: []byte(r.key), Value: []byte(r.value)}
	}
	return cl.ProduceSync(ctx, out...).FirstErr()
}

func (f *franz) Read(ctx context.Context, topic string, starts []int64, count int) ([]record, error) {
	at := make(map[int32]kgo.Offset)
	for p, o := range starts {
		at[int32(p)] = kgo.NewOffset().At(o)
	}
	cl, err := newClient(kgo.SeedBrokers(f.addr...), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: at}))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return readUntil(count, func(d time.Duration) ([]record, error) { return pollFranz(ctx, cl, d) })
}

// readUntil polls until count records came, and once more for any surplus.
func readUntil(count int, poll func(time.Duration) ([]record, error)) ([]record, error) {
	var got []record
	for end := time.Now().Add(stepLimit); len(got) < count; {
		recs, err := poll(time.Second)
		if err != nil {
			return got, err
		}
		got = append(got, recs...)
		if time.Now().After(end) {
			return got, fmt.Errorf("%d of %d records, then silence", len(got), count)
		}
	}
	late, err := poll(200 * time.Millisecond)
	return append(got, late...), err
}

func pollFranz(ctx context.Context, cl *kgo.Client, d time.Duration) ([]record, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	fetches := cl.PollFetches(ctx)
	for _, e := range fetches.Errors() {
		if !errors.Is(e.Err, context.DeadlineExceeded) {
			return nil, fmt.Errorf("fetch of %s/%d: %w", e.Topic, e.Partition, e.Err)
		}
	}
	var out []record
	fetches.EachRecord(func(r *kgo.Record) { out = append(out, record{r.Partition, string(r.Key), string(r.Value)}) })
	return out, nil
}

func (f *franz) OffsetAt(ctx context.Context, topic string, partition int32, at time.Time) (off int64, err error) {
	err = f.admin(func(a *kadm.Client) error {
		listed, err := a.ListOffsetsAfterMilli(ctx, at.UnixMilli(), topic)
		if err != nil {
			return err
		}
		o, ok := listed.Lookup(topic, partition)
		if !ok {
			return fmt.Errorf("no response for partition %d", partition)
		}
		off = o.Offset
		return o.Err
	})
	return off, err
}

// franzMember is one kgo group consumer.
type franzMember struct {
	cl    *kgo.Client
	mu    sync.Mutex
	owned []int32
}

func (f *franz) Join(_ context.Context, topic, group string) (member, error) {
	m := &franzMember{}
	drop := func(ctx context.Context, cl *kgo.Client, gone map[string][]int32, commit bool) {
		m.mu.Lock()
		m.owned = slices.DeleteFunc(m.owned, func(p int32) bool { return slices.Contains(gone[topic], p) })
		m.mu.Unlock()
		if commit {
			_ = cl.CommitUncommittedOffsets(ctx) // a failure shows as duplicates in the resume step
		}
	}
	cl, err := newClient(kgo.SeedBrokers(f.addr...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(500*time.Millisecond), kgo.SessionTimeout(10*time.Second),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.owned = append(m.owned, got[topic]...)
		}),
		kgo.OnPartitionsRevoked(func(ctx context.Context, cl *kgo.Client, gone map[string][]int32) { drop(ctx, cl, gone, true) }),
		kgo.OnPartitionsLost(func(ctx context.Context, cl *kgo.Client, gone map[string][]int32) { drop(ctx, cl, gone, false) }))
	m.cl = cl
	return m, err
}

func (m *franzMember) Poll(ctx context.Context, d time.Duration) ([]record, error) {
	return pollFranz(ctx, m.cl, d)
}

func (m *franzMember) Assignment() []int32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.owned)
}

func (m *franzMember) Commit(ctx context.Context) error { return m.cl.CommitUncommittedOffsets(ctx) }

func (m *franzMember) Close() error {
	m.cl.Close()
	return nil
}
