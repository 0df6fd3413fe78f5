package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/bench"
	"chronik/bench/report"
	"chronik/internal/machine"
)

// idleGroups is a load of groups that use the consumer protocol (KIP-848) and only send
// heartbeats. Each member has a connection and one partition. It needs a single node.
type idleGroups struct {
	groups, members int
	// rehearsal is how long members send heartbeats at rehearsalSpeed times their rate before the
	// warm-up, so that a JVM compiles the code that is measured.
	rehearsal time.Duration
}

const (
	rehearsalSpeed = 5
	// joinLimit bounds the time until all groups are stable, heartbeatLimit that of one request.
	joinLimit      = 5 * time.Minute
	heartbeatLimit = 30 * time.Second
	// connecting is how many members connect at a time. More would overflow Kafka's listen backlog.
	connecting = 16
)

// idling is a run of that load.
type idling struct {
	idleGroups
	cfg       bench.Config
	topic     string
	dials     chan struct{}
	settled   atomic.Int64 // members that own one partition and have reported it
	steady    atomic.Int64 // members that have sent a heartbeat since all were settled
	hurry     atomic.Bool
	measuring atomic.Bool

	mu   sync.Mutex // guards took
	took []time.Duration
}

// run measures the load. fsyncs returns the server's count so far; it may be nil.
func (g idleGroups) run(ctx context.Context, cfg bench.Config, fsyncs func(context.Context) (int64, error)) (res report.Result, err error) {
	r := &idling{idleGroups: g, cfg: cfg, topic: fmt.Sprintf("chronik-bench-groups-%08x", rand.Uint32()), dials: make(chan struct{}, connecting)}
	if err := r.prepare(ctx); err != nil {
		return res, err
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	for i := range g.groups * g.members {
		wg.Go(func() { abort(r.member(ctx, i)) })
	}
	for began := time.Now(); r.steady.Load() < int64(g.groups*g.members) && pause(ctx, 100*time.Millisecond); {
		if time.Since(began) > joinLimit {
			return res, fmt.Errorf("only %d members have their partition after %v", r.settled.Load(), joinLimit)
		}
	}
	r.hurry.Store(true)
	pause(ctx, g.rehearsal)
	r.hurry.Store(false)
	pause(ctx, cfg.WarmUp)
	res, err = r.measure(ctx, fsyncs)
	if ctx.Err() != nil {
		return res, context.Cause(ctx)
	}
	return res, err
}

// pause waits for d and reports whether ctx is still active.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// prepare creates the topic, and makes the server create __consumer_offsets.
func (r *idling) prepare(ctx context.Context) error {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(r.cfg.Bootstrap...)}, r.cfg.Client...)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	if _, err := admin.CreateTopic(ctx, int32(r.members), 1, nil, r.topic); err != nil {
		return err
	}
	if err := admin.FindGroupCoordinators(ctx, r.topic).Error(); !kerr.IsRetriable(err) {
		return err
	}
	return nil
}

func (r *idling) measure(ctx context.Context, fsyncs func(context.Context) (int64, error)) (res report.Result, err error) {
	res = report.Result{Workload: "idle-groups", Partitions: r.members, Clients: r.groups * r.members, Groups: &report.Groups{Groups: r.groups}}
	var before int64
	if fsyncs != nil {
		if before, err = fsyncs(ctx); err != nil {
			return res, err
		}
	}
	pids := r.cfg.Pids()
	began, cpu, written := time.Now(), machine.CPU(pids), machine.Written(pids)
	r.measuring.Store(true)
	pause(ctx, r.cfg.Duration)
	r.measuring.Store(false)
	res.Seconds, res.Groups.WrittenBytes = time.Since(began).Seconds(), machine.Written(pids)-written
	res.Server = &report.Usage{CPUSeconds: (machine.CPU(pids) - cpu).Seconds()}
	if fsyncs != nil {
		after, err := fsyncs(ctx)
		if err != nil {
			return res, err
		}
		res.Groups.Fsyncs = new(after - before)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	res.Groups.Heartbeats = int64(len(r.took))
	res.LatencyOf, res.Latency = "from a heartbeat to its response", latencyOf(r.took)
	return res, nil
}

// member joins a group and sends heartbeats until ctx ends or a request fails.
func (r *idling) member(ctx context.Context, i int) error {
	conn, err := r.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	in := bufio.NewReaderSize(conn, 256)
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID = 1, fmt.Sprint(r.topic, "-", i/r.members), fmt.Sprintf("%022d", i)
	req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = 300_000, []string{r.topic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	settled, steady, spread := false, false, false
	for wait := time.Duration(0); pause(ctx, wait); {
		began, all := time.Now(), r.settled.Load() == int64(r.groups*r.members)
		resp, err := heartbeat(conn, in, req)
		if wait = time.Second; kerr.IsRetriable(err) && !r.measuring.Load() {
			continue
		}
		if err == nil && r.measuring.Load() {
			err = r.note(req, resp, time.Since(began))
		}
		if err != nil {
			return fmt.Errorf("member %d of group %s: %w", i, req.Group, err)
		}
		if req.Topics != nil {
			count(&r.settled, &settled, len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1)
		}
		count(&r.steady, &steady, all)
		wait = time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
		switch {
		case follow(req, resp):
			wait = 0
		case r.hurry.Load():
			wait, spread = wait/rehearsalSpeed, false
		case !spread && all: // independent consumers do not send in bursts
			wait, spread = rand.N(wait+1), true
		}
	}
	return nil
}

// count keeps n equal to the number of members whose flag is set.
func count(n *atomic.Int64, flag *bool, set bool) {
	if set && !*flag {
		n.Add(1)
	} else if !set && *flag {
		n.Add(-1)
	}
	*flag = set
}

func (r *idling) dial(ctx context.Context) (net.Conn, error) {
	r.dials <- struct{}{}
	defer func() { <-r.dials }()
	if r.cfg.Dial != nil {
		return r.cfg.Dial(ctx, r.cfg.Bootstrap[0])
	}
	return new(net.Dialer).DialContext(ctx, "tcp", r.cfg.Bootstrap[0])
}

// note counts a measured heartbeat, which must have changed nothing.
func (r *idling) note(req *kmsg.ConsumerGroupHeartbeatRequest, resp *kmsg.ConsumerGroupHeartbeatResponse, took time.Duration) error {
	if resp.MemberEpoch != req.MemberEpoch {
		return errors.New("the group rebalanced during the measurement; use a longer -warm-up")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.took = append(r.took, took)
	return nil
}

// follow turns req into the next heartbeat. It reports whether that acknowledges an assignment.
func follow(req *kmsg.ConsumerGroupHeartbeatRequest, resp *kmsg.ConsumerGroupHeartbeatResponse) bool {
	req.MemberEpoch, req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = resp.MemberEpoch, -1, nil, nil
	if resp.Assignment == nil {
		return false
	}
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, t := range resp.Assignment.Topics {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
	}
	return true
}

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("idle"))

func heartbeat(conn net.Conn, in io.Reader, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	const header = 5 // the correlation ID and no tags
	if err := conn.SetDeadline(time.Now().Add(heartbeatLimit)); err != nil {
		return nil, err
	}
	if _, err := conn.Write(formatter.AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(in, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size < header || size > 1<<20 {
		return nil, fmt.Errorf("the response to a heartbeat has %d bytes", size)
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(in, frame); err != nil {
		return nil, err
	}
	resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	if err := resp.ReadFrom(frame[header:]); err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}
