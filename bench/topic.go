package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// leaderPoll is how often to check whether all partitions have a leader.
const leaderPoll = 50 * time.Millisecond

// openTopic creates the run's topic or looks up the configured one, and records its end offsets.
func (r *run) openTopic(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	if r.topic = r.cfg.Topic; r.topic == "" {
		r.topic = fmt.Sprintf("chronik-bench-%s-%08x", r.cfg.Workload, r.rng.Uint32())
		configs := make(map[string]*string, len(r.cfg.TopicConfig))
		for k, v := range r.cfg.TopicConfig {
			configs[k] = &v
		}
		res, err := r.admin.CreateTopic(ctx, int32(r.partitions), int16(r.cfg.ReplicationFactor), configs, r.topic)
		// The topic may exist even if the response was lost.
		r.created = err == nil || !errors.As(err, new(*kerr.Error))
		if err != nil {
			return fmt.Errorf("create a topic with %d partitions: %w %s", r.partitions, err, res.ErrMessage)
		}
	}
	if err := r.awaitLeaders(ctx); err != nil {
		return err
	}
	r.start, err = r.ends(ctx)
	return err
}

// awaitLeaders waits until each partition of the topic has a leader.
func (r *run) awaitLeaders(ctx context.Context) error {
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	for {
		t, err := r.detail(ctx)
		if err == nil && r.cfg.Topic != "" {
			r.partitions = len(t.Partitions)
		}
		if err == nil && len(t.Partitions) == r.partitions && !slices.ContainsFunc(slices.Collect(maps.Values(t.Partitions)), leaderless) {
			return nil
		}
		if err != nil && r.cfg.Topic != "" {
			return fmt.Errorf("topic %s: %w", r.topic, err)
		}
		select {
		case <-ctx.Done():
			if err == nil {
				err = errors.New("not every partition has a leader")
			}
			return fmt.Errorf("topic %s is not ready after %v: %w", r.topic, adminTimeout, err)
		case <-poll.C:
		}
	}
}

func leaderless(p kadm.PartitionDetail) bool { return p.Err != nil || p.Leader < 0 }

func (r *run) detail(ctx context.Context) (kadm.TopicDetail, error) {
	topics, err := r.admin.ListTopics(ctx, r.topic)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	return topics[r.topic], topics[r.topic].Err
}

// leaders returns the addresses of the partitions' leaders, for producers and consumers.
func (r *run) leaders(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	m, err := r.admin.Metadata(ctx, r.topic)
	if err != nil {
		return nil, err
	}
	brokers := make(map[int32]string, len(m.Brokers))
	for _, b := range m.Brokers {
		brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	addrs := make([]string, r.partitions)
	for _, p := range m.Topics[r.topic].Partitions {
		if int(p.Partition) < len(addrs) {
			addrs[p.Partition] = brokers[p.Leader]
		}
	}
	return addrs, nil
}

// producerID requests the ID and epoch of an idempotent producer.
func (r *run) producerID(ctx context.Context) (id int64, epoch int16, err error) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.ProducerID, req.ProducerEpoch = -1, -1
	resp, err := req.RequestWith(ctx, r.client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("get a producer ID: %w", err)
	}
	return resp.ProducerID, resp.ProducerEpoch, nil
}

// ends returns the offsets at which the partitions end.
func (r *run) ends(ctx context.Context) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	for {
		listed, err := r.admin.ListEndOffsets(ctx, r.topic)
		if err == nil {
			err = listed.Error()
		}
		if err == nil {
			ends := make(map[int32]int64, r.partitions)
			listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
			if len(ends) == r.partitions {
				return ends, nil
			}
			err = fmt.Errorf("only %d of %d partitions are in the response", len(ends), r.partitions)
		}
		if code := (*kerr.Error)(nil); ctx.Err() != nil || (errors.As(err, &code) && !code.Retriable) {
			return nil, fmt.Errorf("latest offsets of %s: %w", r.topic, err)
		}
		select {
		case <-ctx.Done():
		case <-poll.C:
		}
	}
}
