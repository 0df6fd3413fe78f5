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

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
	"chronik/chaos/metadata"
	"chronik/chaos/workload"
)

// topics runs admin clients that concurrently create, grow, delete and describe the same topics
// through random nodes, and records the responses.
type topics struct {
	target  *workload.Target
	log     *metadata.Log
	refused *refusals
	prefix  string       // of the topic names; unique to the run
	asked   atomic.Int64 // requests of all administrators
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

const (
	// administrators is the number of concurrent clients, so that requests overlap.
	administrators = 3
	// asksPerTopic is the number of requests before the clients move to the next topic. It keeps
	// each history short enough for the linearizability check.
	asksPerTopic = 40
	// topicsKept is the number of finished topics kept before the oldest is deleted.
	topicsKept = 5
	// adminPause is the time between two requests of an administrator.
	adminPause = 200 * time.Millisecond
)

func (a *topics) start(ctx context.Context, seed uint64) {
	ctx, a.cancel = context.WithCancel(ctx)
	a.log, a.prefix = metadata.NewLog(), fmt.Sprintf("chaos-admin-%d-", time.Now().UnixMilli())
	for i := range administrators {
		a.wg.Go(func() { a.run(ctx, rand.New(rand.NewPCG(seed, 2000+uint64(i)))) })
	}
}

func (a *topics) close() {
	a.cancel()
	a.wg.Wait()
}

func (a *topics) run(ctx context.Context, rng *rand.Rand) {
	cl, err := a.target.Client()
	if err != nil {
		return
	}
	defer cl.Close()
	tick := time.NewTicker(adminPause)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		n := int(a.asked.Add(1) - 1)
		current, first := n/asksPerTopic, n%asksPerTopic == 0
		node := cl.SeedBrokers()[rng.IntN(len(a.target.Seeds))]
		if first && current >= topicsKept {
			a.change(ctx, node, a.name(current-topicsKept), metadata.Delete, 0)
		}
		name, partitions := a.name(current), int32(1+rng.IntN(4))
		switch rng.IntN(8) {
		case 0, 1, 2:
			a.change(ctx, node, name, metadata.Create, partitions)
		case 3:
			a.change(ctx, node, name, metadata.Grow, partitions)
		case 4, 5:
			a.change(ctx, node, name, metadata.Delete, 0)
		default:
			if told, err := fetchMetadata(ctx, node, name); err == nil {
				a.log.Saw(name, told[name])
			}
		}
	}
}

func (a *topics) name(n int) string { return fmt.Sprintf("%s%d", a.prefix, n) }

// change sends one request without retries: with retries, a response could not be attributed to one
// attempt.
func (a *topics) change(ctx context.Context, node *kgo.Broker, name string, action metadata.Action, partitions int32) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	req := a.request(name, action, partitions)
	answered := a.log.Ask(name, action, partitions)
	resp, err := node.Request(ctx, req)
	if err != nil {
		a.refused.add(err)
		return
	}
	var got metadata.Answer
	var code int16
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		code, got.ID = resp.Topics[0].ErrorCode, resp.Topics[0].TopicID
	case *kmsg.CreatePartitionsResponse:
		code = resp.Topics[0].ErrorCode
	case *kmsg.DeleteTopicsResponse:
		code, got.ID = resp.Topics[0].ErrorCode, resp.Topics[0].TopicID
	}
	switch err := kerr.ErrorForCode(code); {
	case err == nil:
		got.Outcome = metadata.Done
	case errors.Is(err, kerr.TopicAlreadyExists):
		got = metadata.Answer{Outcome: metadata.Exists}
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		got = metadata.Answer{Outcome: metadata.Missing}
	case errors.Is(err, kerr.InvalidPartitions):
		got = metadata.Answer{Outcome: metadata.NotMore}
	default:
		a.refused.add(err)
		return
	}
	answered(got)
}

func (a *topics) request(name string, action metadata.Action, partitions int32) kmsg.Request {
	timeout := int32(commitTimeout / time.Millisecond)
	switch action {
	case metadata.Create:
		req, t := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = name, partitions, a.target.Factor
		req.Topics, req.TimeoutMillis = append(req.Topics, t), timeout
		return req
	case metadata.Grow:
		req, t := kmsg.NewPtrCreatePartitionsRequest(), kmsg.NewCreatePartitionsRequestTopic()
		t.Topic, t.Count = name, partitions
		req.Topics, req.TimeoutMillis = append(req.Topics, t), timeout
		return req
	default:
		req, t := kmsg.NewPtrDeleteTopicsRequest(), kmsg.NewDeleteTopicsRequestTopic()
		t.Topic = &name
		req.TopicNames, req.Topics, req.TimeoutMillis = []string{name}, append(req.Topics, t), timeout // the request version decides which field is used
		return req
	}
}

// fetchMetadata requests the metadata of the named topics, or of all topics, from one node.
func fetchMetadata(ctx context.Context, node *kgo.Broker, names ...string) (map[string]metadata.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	resp, err := node.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	told := make(map[string]metadata.Answer)
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			told[*t.Topic] = metadata.Answer{Outcome: metadata.Missing}
		case err != nil && !errors.Is(err, kerr.LeaderNotAvailable):
			return nil, err
		default:
			told[*t.Topic] = metadata.Answer{Outcome: metadata.Done, ID: t.TopicID, Partitions: int32(len(t.Partitions))}
		}
	}
	return told, nil
}

// agreeLimit is how long the nodes may take to agree on the topics after the last change.
const agreeLimit = 2 * time.Minute

// finish stops the clients, waits until all nodes report the same topics, and checks the history.
func (a *topics) finish(ctx context.Context, nodes []string, logf func(string, ...any)) []history.Violation {
	a.close()
	bounded, cancel := context.WithTimeout(ctx, agreeLimit)
	defer cancel()
	var told map[string]metadata.Answer
	err := await(bounded, func() (err error) {
		told, err = a.agreed(bounded, nodes)
		return err
	})
	if err != nil {
		return []history.Violation{{Kind: history.Metadata, Detail: err.Error()}}
	}
	for _, name := range a.log.Topics() {
		if _, there := told[name]; !there {
			told[name] = metadata.Answer{Outcome: metadata.Missing}
		}
		a.log.Settled(name, told[name])
	}
	wrong, undecided := a.log.Check()
	logf("checked %d admin requests on %d topics", a.asked.Load(), len(a.log.Topics()))
	if len(undecided) > 0 {
		logf("the linearizability check timed out for %s", strings.Join(undecided, ", "))
	}
	return wrong
}

// agreed returns the topics that all nodes report, or an error if they differ.
func (a *topics) agreed(ctx context.Context, nodes []string) (told map[string]metadata.Answer, err error) {
	for _, seed := range nodes {
		one := *a.target
		one.Seeds = []string{seed}
		cl, err := one.Client()
		if err != nil {
			return nil, err
		}
		now, err := fetchMetadata(ctx, cl.SeedBrokers()[0])
		cl.Close()
		if err != nil {
			return nil, fmt.Errorf("node at %s: %w", seed, err)
		}
		maps.DeleteFunc(now, func(name string, _ metadata.Answer) bool { return !strings.HasPrefix(name, a.prefix) })
		if told == nil {
			told = now
		}
		if !maps.Equal(told, now) {
			return nil, fmt.Errorf("the nodes still report different topics %v after the last request: %s lists %d, %s lists %d",
				agreeLimit, nodes[0], len(told), seed, len(now))
		}
	}
	return told, nil
}
