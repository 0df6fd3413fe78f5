package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/bench/nodes"
	"chronik/internal/machine"
)

const (
	freshStarts    = 5 // their median counts
	manyPartitions = 10_000
	idlePartitions = 3000
	records        = 1 << 20
	recordBytes    = 1 << 10
	budgetBytes    = 512 << 20 // for the memory of a node under load
	writers        = 8
	idleTime       = 20 * time.Second
	settleTime     = 2 * time.Second
	poll           = 20 * time.Millisecond
	adminTimeout   = 2 * time.Minute
)

// measurement is one run of all figures.
type measurement struct {
	binary, dir string
	figures     figures
}

// run fills figures. An error means that they are not complete.
func (m *measurement) run(ctx context.Context) error {
	m.figures = slices.Clone(limits[:])
	for _, part := range []func(context.Context) error{m.oneNode, m.loadedNode, m.threeNodes, m.manyTopicsNode} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *measurement) note(figure int, value float64) {
	f := &m.figures[figure]
	f.Measured = value
	fmt.Fprintf(os.Stderr, "%s: %.2f %s\n", f.What, value, f.Unit)
}

func (m *measurement) oneNode(ctx context.Context) (err error) {
	var took []time.Duration
	for range freshStarts - 1 {
		c, err := m.start(ctx, 1)
		if err != nil {
			return err
		}
		took = append(took, c.Took())
		if err := c.Close(); err != nil {
			return err
		}
	}
	c, err := m.start(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	took = append(took, c.Took())
	slices.Sort(took)
	m.note(freshStart, took[freshStarts/2].Seconds()*1000)

	if err := c.settle(ctx); err != nil {
		return err
	}
	fresh := megabytes(c)
	m.note(freshMemory, fresh)
	if err := c.create(ctx, "many", manyPartitions, 1); err != nil {
		return err
	}
	if err := c.settle(ctx); err != nil {
		return err
	}
	m.note(idleMemory, megabytes(c)-fresh)
	return m.crash(ctx, c)
}

// crash kills the node right after the last acknowledgement, when the WAL has the most to replay,
// and times the restart.
func (m *measurement) crash(ctx context.Context, c *cluster) error {
	brokers, err := c.admin.ListBrokers(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "writing 1 GiB")
	if err := fill(ctx, c.client, "many", manyPartitions, records); err != nil {
		return err
	}
	if _, err := c.Kill(ctx, brokers[0].NodeID); err != nil {
		return err
	}
	if err := c.Restart(ctx); err != nil {
		return err
	}
	m.note(crashStart, c.Took().Seconds())
	ends, err := c.admin.ListEndOffsets(ctx, "many")
	if err != nil {
		return err
	}
	kept := int64(0)
	ends.Each(func(o kadm.ListedOffset) { kept += o.Offset })
	if kept != records {
		return fmt.Errorf("after kill -9 the partitions hold %d records, but %d were acknowledged", kept, records)
	}
	return nil
}

// loadedNode measures peak memory while several clients produce at full speed.
func (m *measurement) loadedNode(ctx context.Context) (err error) {
	const partitions = 16
	c, err := m.start(ctx, 1, "--memory", fmt.Sprintf("%dMiB", budgetBytes>>20))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := c.create(ctx, "busy", partitions, 1); err != nil {
		return err
	}
	outcomes := make(chan error, writers)
	for range writers {
		client, err := c.connect()
		if err != nil {
			return err
		}
		defer client.Close()
		go func() { outcomes <- fill(ctx, client, "busy", partitions, 2*records/writers) }()
	}
	for range writers {
		if err := <-outcomes; err != nil {
			return err
		}
	}
	m.note(loadMemory, float64(machine.PeakRSS(c.Pids()[0]))/(1<<20))
	return nil
}

func (m *measurement) threeNodes(ctx context.Context) (err error) {
	began := time.Now()
	c, err := m.start(ctx, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := c.create(ctx, "first", 1, 3); err != nil {
		return err
	}
	if err := c.client.ProduceSync(ctx, &kgo.Record{Topic: "first", Value: []byte("first")}).FirstErr(); err != nil {
		return err
	}
	m.note(firstWrite, time.Since(began).Seconds())

	if err := c.create(ctx, "idle", idlePartitions, 3); err != nil {
		return err
	}
	if err := c.settle(ctx); err != nil {
		return err
	}
	busiest, err := c.busiest(ctx, idleTime)
	if err != nil {
		return err
	}
	m.note(idleCPU, busiest*100)

	began = time.Now()
	if err := c.create(ctx, "many", manyPartitions, 3); err != nil {
		return err
	}
	m.note(creation, time.Since(began).Seconds())
	return nil
}

// cluster is running nodes and a client.
type cluster struct {
	*nodes.Cluster
	client *kgo.Client
	admin  *kadm.Client
}

func (m *measurement) start(ctx context.Context, n int, flags ...string) (*cluster, error) {
	c, err := nodes.Start(ctx, nodes.Options{Binary: m.binary, Nodes: n, Dir: m.dir, Flags: flags})
	if err != nil {
		return nil, err
	}
	if len(c.Pids()) != n {
		return nil, errors.Join(errors.New("cannot measure CPU and memory: the nodes' processes are not visible in /proc"), c.Close())
	}
	started := &cluster{Cluster: c}
	if started.client, err = started.connect(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	started.admin = kadm.NewClient(started.client)
	started.admin.SetTimeoutMillis(int32(adminTimeout.Milliseconds()))
	return started, nil
}

// connect returns an acks=all client. Its backoffs are short, so that timings reflect the broker.
func (c *cluster) connect() (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.MetadataMinAge(poll), kgo.RetryBackoffFn(func(int) time.Duration { return poll }),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(records/8))
}

// Close ends the client and the nodes and removes their data.
func (c *cluster) Close() error {
	c.client.Close()
	return c.Cluster.Close()
}

// create creates a topic and waits until each partition has a leader.
func (c *cluster) create(ctx context.Context, topic string, partitions int32, replicationFactor int16) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	if _, err := c.admin.CreateTopic(ctx, partitions, replicationFactor, nil, topic); err != nil {
		return fmt.Errorf("create %d partitions with replication factor %d: %w", partitions, replicationFactor, err)
	}
	for {
		topics, err := c.admin.ListTopics(ctx, topic)
		if err != nil {
			return err
		}
		led := 0
		for _, p := range topics[topic].Partitions {
			if p.Err == nil && p.Leader >= 0 {
				led++
			}
		}
		if led == int(partitions) {
			return nil
		}
		if err := pause(ctx, poll); err != nil {
			return fmt.Errorf("%d of %d partitions have a leader: %w", led, partitions, err)
		}
	}
}

// fill writes n records of 1 KiB, each to the next partition.
func fill(ctx context.Context, client *kgo.Client, topic string, partitions, n int) error {
	value := make([]byte, recordBytes)
	outcome := kgo.AbortingFirstErrPromise(client)
	for i := range n {
		client.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: value}, outcome.Promise())
	}
	return outcome.Err()
}

// settle waits until the nodes' CPU usage stops falling, which means that background work has
// finished.
func (c *cluster) settle(ctx context.Context) error {
	for last := math.Inf(1); ; {
		busiest, err := c.busiest(ctx, settleTime)
		if err != nil || busiest >= last {
			return err
		}
		last = busiest
	}
}

// busiest returns the CPU usage of the busiest node over an interval, as a fraction of one core.
func (c *cluster) busiest(ctx context.Context, interval time.Duration) (float64, error) {
	cpu := func() (all []time.Duration) {
		for _, pid := range c.Pids() {
			all = append(all, machine.CPU([]int{pid}))
		}
		return all
	}
	began, before := time.Now(), cpu()
	if err := pause(ctx, interval); err != nil {
		return 0, err
	}
	most := time.Duration(0)
	for i, after := range cpu() {
		most = max(most, after-before[i])
	}
	return most.Seconds() / time.Since(began).Seconds(), nil
}

func megabytes(c *cluster) float64 { return float64(machine.RSS(c.Pids())) / 1e6 }

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

const (
	manyTopics   = 10_000
	warmTopics   = 50  // before the first ones that count
	countedFirst = 300 // topics around the hundredth and behind the last one
	countedLast  = 300
)

// manyTopicsNode measures whether creating a topic costs more when many exist, as it would if every
// metadata change scanned all partitions.
func (m *measurement) manyTopicsNode(ctx context.Context) (err error) {
	c, err := m.start(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	made := 0
	// one by one: a request that makes many topics shares what a change costs.
	create := func(topics, atOnce int) (each time.Duration, err error) {
		before := machine.CPU(c.Pids())
		for end := made + topics; made < end; {
			var names []string
			for range min(atOnce, end-made) {
				names = append(names, fmt.Sprintf("topic-%d", made))
				made++
			}
			all, err := c.admin.CreateTopics(ctx, 1, 1, nil, names...)
			if err == nil {
				err = all.Error()
			}
			if err != nil {
				return 0, err
			}
		}
		return (machine.CPU(c.Pids()) - before) / time.Duration(topics), nil
	}
	if _, err := create(warmTopics, 1); err != nil {
		return err
	}
	few, err := create(countedFirst, 1)
	if err != nil {
		return err
	}
	if _, err := create(manyTopics-made-countedLast, 500); err != nil {
		return err
	}
	if err := c.settle(ctx); err != nil {
		return err
	}
	many, err := create(countedLast, 1)
	if err != nil {
		return err
	}
	m.note(topicCost, many.Seconds()/few.Seconds())
	return nil
}
