package experiment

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
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
	"chronik/chaos/scenario"
	"chronik/chaos/workload"
)

// groupName is the consumer group of a run.
const groupName = "readers"

// consumers runs the members of the consumer group and the watchers of offsets.
type consumers struct {
	target *workload.Target
	h      *history.History
	line   *timeline
	// protocol is that of [scenario.Load].
	protocol string

	configured        atomic.Bool  // the group has its timeouts
	serverSideMembers atomic.Int64 // that have started

	calm   atomic.Bool     // stops the churn
	ctx    context.Context //nolint:containedctx // the members' lifetime
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// start starts the members. With churn, members are replaced periodically until calm is set. A
// member's lifetime counts from its first assignment: a rebalance may take longer than churn, and a
// group whose members leave while joining never consumes.
func (c *consumers) start(ctx context.Context, members int, churn time.Duration, seed uint64) {
	c.ctx, c.cancel = context.WithCancel(ctx)
	for i := range members {
		rng := rand.New(rand.NewPCG(seed, 1000+uint64(i)))
		c.wg.Go(func() {
			for turn := i; c.ctx.Err() == nil; turn++ {
				life, end := context.WithCancel(c.ctx)
				m := &member{consumers: c, number: i, life: life, pollers: make(map[history.Partition]*history.Poller)}
				m.serverSide = c.protocol == scenario.Consumer || c.protocol == scenario.Mixed && turn%2 == 0
				if churn > 0 && !c.calm.Load() {
					stay := churn/2 + time.Duration(rng.Int64N(int64(churn)))
					m.settled = sync.OnceFunc(func() { time.AfterFunc(stay, end) })
				}
				m.run()
				end()
			}
		})
	}
	if members > 0 {
		c.wg.Go(func() { c.watch(200*time.Millisecond, c.lookAtCommits) })
	}
	c.wg.Go(func() { c.watch(retryPause, c.lookAtEnds) })
}

func (c *consumers) close() {
	if c.cancel != nil {
		c.cancel()
	}
	c.wg.Wait()
}

// member is one consumer of the group, for as long as it lives.
type member struct {
	*consumers
	number     int
	life       context.Context //nolint:containedctx // until it leaves
	settled    func()          // called on each assignment; may be nil
	serverSide bool            // it uses the consumer protocol if the cluster offers it

	mu      sync.Mutex
	pollers map[history.Partition]*history.Poller
	next    map[history.Partition]kgo.EpochOffset
}

// retryPause is the time between two attempts of something that should work soon.
const retryPause = 50 * time.Millisecond

const memberSession, memberHeartbeat = 6 * time.Second, 500 * time.Millisecond

// configureGroup gives members of the consumer protocol the timeouts of the classic ones. It fails
// below feature level 5, and may fail during a fault.
func (c *consumers) configureGroup() error {
	if c.configured.Load() {
		return nil
	}
	cl, err := c.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	heartbeat := setting{resource: kmsg.ConfigResourceTypeGroupConfig, name: groupName, key: "consumer.heartbeat.interval.ms"}
	session := setting{resource: kmsg.ConfigResourceTypeGroupConfig, name: groupName, key: "consumer.session.timeout.ms"}
	if err := errors.Join(heartbeat.set(c.ctx, cl, int(memberHeartbeat.Milliseconds())), session.set(c.ctx, cl, int(memberSession.Milliseconds()))); err != nil {
		return err
	}
	c.configured.Store(true)
	return nil
}

func (m *member) run() {
	m.next = make(map[history.Partition]kgo.EpochOffset)
	opts := []kgo.Opt{
		kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(m.target.Names()...), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.BlockRebalanceOnPoll(),
		kgo.SessionTimeout(memberSession), kgo.HeartbeatInterval(memberHeartbeat), kgo.RebalanceTimeout(10 * time.Second),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) { m.assigned(got) }),
		kgo.OnPartitionsRevoked(func(ctx context.Context, cl *kgo.Client, lost map[string][]int32) {
			m.commit(ctx, cl)
			m.lost(lost)
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { m.lost(lost) }),
	}
	if m.number%2 == 1 { // a static member, which its successor replaces without a rebalance
		opts = append(opts, kgo.InstanceID(fmt.Sprintf("reader-%d", m.number)))
	}
	if m.serverSide && m.configureGroup() == nil {
		opts = append(opts, kgo.ServerSideBalancer())
		m.serverSideMembers.Add(1)
	}
	cl, err := m.target.Client(opts...)
	if err != nil {
		return
	}
	defer func() {
		cl.AllowRebalance()
		leave, cancel := context.WithTimeout(context.WithoutCancel(m.life), commitTimeout)
		defer cancel()
		cl.LeaveGroupContext(leave) //nolint:errcheck // the session ends without it
		cl.Close()
	}()
	for m.life.Err() == nil {
		fetches := cl.PollFetches(m.life)
		m.take(fetches)
		m.commit(m.life, cl)
		cl.AllowRebalance()
	}
}

func (m *member) assigned(got map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	each(got, func(p history.Partition) { m.pollers[p] = m.h.Assigned(groupName, p) })
	if m.settled != nil {
		m.settled()
	}
}

func (m *member) lost(lost map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	each(lost, func(p history.Partition) {
		delete(m.pollers, p)
		delete(m.next, p)
	})
}

func each(partitions map[string][]int32, f func(history.Partition)) {
	for topic, indexes := range partitions {
		for _, i := range indexes {
			f(history.Partition{Topic: topic, Index: i})
		}
	}
}

func (m *member) take(fetches kgo.Fetches) {
	m.mu.Lock()
	defer m.mu.Unlock()
	observer := fmt.Sprintf("consumer %d", m.number)
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if f.Err == nil {
			m.h.Watermark(observer, history.Partition{Topic: f.Topic, Index: f.Partition}, f.HighWatermark)
		}
	})
	n := 0
	for _, rec := range fetches.Records() {
		p := history.Partition{Topic: rec.Topic, Index: rec.Partition}
		v, err := history.ParseValue(string(rec.Value))
		poller := m.pollers[p]
		if err != nil || poller == nil {
			continue // the log check reports malformed values
		}
		poller.Polled(rec.Offset, v)
		m.next[p] = kgo.EpochOffset{Epoch: rec.LeaderEpoch, Offset: rec.Offset + 1}
		n++
	}
	m.line.delivered(n)
}

// commitTimeout bounds a commit, which the next one supersedes, and leaving the group, which the
// session timeout completes.
const commitTimeout = 5 * time.Second

func (m *member) commit(ctx context.Context, cl *kgo.Client) {
	m.mu.Lock()
	offsets := make(map[string]map[int32]kgo.EpochOffset)
	for p, o := range m.next {
		m.h.TryCommit(groupName, p, o.Offset)
		if offsets[p.Topic] == nil {
			offsets[p.Topic] = make(map[int32]kgo.EpochOffset)
		}
		offsets[p.Topic][p.Index] = o
	}
	clear(m.next)
	m.mu.Unlock()
	if len(offsets) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	cl.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if err != nil {
			return
		}
		for _, t := range resp.Topics {
			topic := workload.CommittedTopic(req, &t)
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					m.h.CommitAcked(groupName, history.Partition{Topic: topic, Index: p.Partition}, offsets[topic][p.Partition].Offset)
				}
			}
		}
	})
}

// watch calls look with a client of its own at each interval, until the consumers stop.
func (c *consumers) watch(interval time.Duration, look func(*kgo.Client)) {
	cl, err := c.target.Client()
	if err != nil {
		return
	}
	defer cl.Close()
	every(c.ctx, interval, func() { look(cl) })
}

// lookAtCommits records the group's committed offsets, which must never decrease.
func (c *consumers) lookAtCommits(cl *kgo.Client) {
	floors := make(map[history.Partition]int64)
	for _, p := range c.target.Partitions() {
		floors[p] = c.h.CommitFloor(groupName, p)
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitTimeout)
	defer cancel()
	fetched, err := kadm.NewClient(cl).FetchOffsets(ctx, groupName)
	if err != nil || fetched.Error() != nil {
		return
	}
	for p, floor := range floors {
		at := int64(0)
		if o, ok := fetched.Lookup(p.Topic, p.Index); ok && o.At > 0 {
			at = o.At
		}
		c.h.CommitFetched(groupName, p, floor, at)
	}
}

// lookAtEnds records the high watermarks, which must never decrease.
func (c *consumers) lookAtEnds(cl *kgo.Client) {
	ctx, cancel := context.WithTimeout(c.ctx, commitTimeout)
	defer cancel()
	if ends, err := c.target.Ends(ctx, cl); err == nil {
		for p, end := range ends {
			c.h.Watermark("watcher", p, end)
		}
	}
}
