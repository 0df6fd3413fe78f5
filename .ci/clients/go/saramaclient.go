package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// saramaClient is sarama.
type saramaClient struct {
	addr  []string
	admin sarama.ClusterAdmin
}

func newSarama(addr []string) (*saramaClient, error) {
	admin, err := sarama.NewClusterAdmin(addr, saramaConfig())
	return &saramaClient{addr: addr, admin: admin}, err
}

func saramaConfig() *sarama.Config {
	c := sarama.NewConfig()
	c.Version = sarama.MaxVersion
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Consumer.Offsets.AutoCommit.Enable = false
	c.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	c.Producer.Return.Successes = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Partitioner = sarama.NewManualPartitioner
	c.Net.MaxOpenRequests = 1
	secureSarama(c)
	return c
}

func (s *saramaClient) Addr() []string { return s.addr }

func (*saramaClient) Name() string     { return "sarama" }
func (*saramaClient) Version() string  { return moduleVersion("github.com/IBM/sarama") }
func (*saramaClient) Idempotent() bool { return true }
func (*saramaClient) Codecs() []string { return []string{"none", "gzip", "snappy", "lz4", "zstd"} }

func (s *saramaClient) Create(_ context.Context, topic string, partitions int) error {
	return s.admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: int32(partitions), ReplicationFactor: int16(factor())}, false)
}

func (s *saramaClient) Delete(_ context.Context, topic string) error {
	return s.admin.DeleteTopic(topic)
}

func (s *saramaClient) Topics(context.Context) ([]string, error) {
	topics, err := s.admin.ListTopics()
	names := make([]string, 0, len(topics))
	for name := range topics {
		names = append(names, name)
	}
	return names, err
}

func (s *saramaClient) Produce(_ context.Context, topic, codec string, idempotent bool, recs []record) error {
	cfg := saramaConfig()
	cfg.Producer.Idempotent = idempotent
	cfg.Producer.Compression = map[string]sarama.CompressionCodec{
		"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy,
		"lz4": sarama.CompressionLZ4, "zstd": sarama.CompressionZSTD,
	}[codec]
	c, err := sarama.NewClient(s.addr, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	// If the goroutines of several partitions open a connection concurrently, sarama can treat it
	// as broken, close it and resend. Without idempotence that may write records twice.
	for partition := range int32(partitions) {
		_, _ = c.Leader(topic, partition) // opens it; the producer asks again if there is none yet
	}
	p, err := sarama.NewSyncProducerFromClient(c)
	if err != nil {
		return err
	}
	msgs := make([]*sarama.ProducerMessage, len(recs))
	for i, r := range recs {
		msgs[i] = &sarama.ProducerMessage{
			Topic: topic, Partition: r.partition,
			Key: sarama.StringEncoder(r.key), Value: sarama.StringEncoder(r.value),
		}
	}
	return errors.Join(p.SendMessages(msgs), p.Close())
}

func (s *saramaClient) Read(ctx context.Context, topic string, starts []int64, count int) ([]record, error) {
	c, err := sarama.NewConsumer(s.addr, saramaConfig())
	if err != nil {
		return nil, err
	}
	in := make(chan record)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for p, start := range starts {
		pc, err := c.ConsumePartition(topic, int32(p), start)
		if err != nil {
			return nil, err
		}
		go forward(ctx, pc.Messages(), in)
		defer pc.AsyncClose()
	}
	return readUntil(count, func(d time.Duration) ([]record, error) { return drain(in, d), nil })
}

func forward(ctx context.Context, from <-chan *sarama.ConsumerMessage, to chan<- record) {
	for m := range from {
		select {
		case to <- record{m.Partition, string(m.Key), string(m.Value)}:
		case <-ctx.Done():
			return
		}
	}
}

// drain gathers what arrives within d.
func drain(in <-chan record, d time.Duration) []record {
	var out []record
	timeout := time.After(d)
	for {
		select {
		case r := <-in:
			out = append(out, r)
			if len(out) >= 100 {
				return out
			}
		case <-timeout:
			return out
		}
	}
}

func (s *saramaClient) OffsetAt(_ context.Context, topic string, partition int32, at time.Time) (int64, error) {
	c, err := sarama.NewClient(s.addr, saramaConfig())
	if err != nil {
		return 0, err
	}
	off, err := c.GetOffset(topic, partition, at.UnixMilli())
	return off, errors.Join(err, c.Close())
}

// saramaMember is one ConsumerGroup with its handler.
type saramaMember struct {
	group  sarama.ConsumerGroup
	addr   []string
	name   string // of the group
	topic  string
	in     chan record
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex
	session sarama.ConsumerGroupSession
	id      string // of the last session's member
	err     error
}

func (s *saramaClient) Join(ctx context.Context, topic, group string) (member, error) {
	g, err := sarama.NewConsumerGroup(s.addr, group, saramaConfig())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	m := &saramaMember{group: g, addr: s.addr, name: group, topic: topic, in: make(chan record), cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(m.done)
		for ctx.Err() == nil {
			if err := g.Consume(ctx, []string{topic}, m); err != nil && ctx.Err() == nil {
				m.mu.Lock()
				m.err = err
				m.mu.Unlock()
				return
			}
		}
	}()
	return m, nil
}

// Setup is sarama's callback at the start of a generation.
func (m *saramaMember) Setup(s sarama.ConsumerGroupSession) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.session, m.id = s, s.MemberID()
	return nil
}

// Cleanup is sarama's callback at the end of a generation.
func (m *saramaMember) Cleanup(s sarama.ConsumerGroupSession) error {
	s.Commit()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.session = nil
	return nil
}

// ConsumeClaim is sarama's loop of one partition.
func (m *saramaMember) ConsumeClaim(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
	for {
		select {
		case msg, ok := <-c.Messages():
			if !ok {
				return nil
			}
			select {
			case m.in <- record{msg.Partition, string(msg.Key), string(msg.Value)}:
				s.MarkMessage(msg, "")
			case <-s.Context().Done():
				return nil
			}
		case <-s.Context().Done():
			return nil
		}
	}
}

func (m *saramaMember) Poll(_ context.Context, d time.Duration) ([]record, error) {
	out := drain(m.in, d)
	m.mu.Lock()
	defer m.mu.Unlock()
	return out, m.err
}

func (m *saramaMember) Assignment() []int32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.session == nil {
		return nil
	}
	return m.session.Claims()[m.topic]
}

func (m *saramaMember) Commit(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.session != nil {
		m.session.Commit()
	}
	return m.err
}

func (m *saramaMember) Close() error {
	m.cancel()
	<-m.done
	err := m.group.Close()
	if errors.Is(err, sarama.ErrNotCoordinatorForConsumer) {
		return m.leave()
	}
	return err
}

// leave sends LeaveGroup to the current coordinator. sarama fails to do so if the coordinator has
// moved since its last lookup.
func (m *saramaMember) leave() error {
	c, err := sarama.NewClient(m.addr, saramaConfig())
	if err != nil {
		return err
	}
	defer c.Close()
	coordinator, err := c.Coordinator(m.name)
	if err != nil {
		return err
	}
	resp, err := coordinator.LeaveGroup(&sarama.LeaveGroupRequest{Version: 1, GroupId: m.name, MemberId: m.id})
	if err != nil {
		return err
	}
	if resp.Err != sarama.ErrNoError {
		return resp.Err
	}
	return nil
}
