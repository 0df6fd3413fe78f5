package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
)

// Timeouts after which a run counts as stuck.
const (
	createLimit = time.Minute
	readLimit   = 5 * time.Minute
)

// Target is a cluster and the topics that a workload uses on it.
type Target struct {
	// Seeds are the addresses that clients are given.
	Seeds []string
	// Topics and their numbers of partitions.
	Topics map[string]int32
	// Configs are the configurations of the topics that do not use the defaults.
	Configs map[string]map[string]string
	// Factor is the topics' replication factor.
	Factor int16
	// Patient keeps the clients' default retry backoff. Otherwise clients retry quickly, because
	// runs are short.
	Patient bool
	// Access holds the client options for a secured cluster.
	Access []kgo.Opt
}

// Client returns a new client.
func (t *Target) Client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(t.Options(opts...)...)
}

// Options returns the options of a client, and others behind them.
func (t *Target) Options(opts ...kgo.Opt) []kgo.Opt {
	all := append([]kgo.Opt{kgo.SeedBrokers(t.Seeds...)}, t.Access...)
	if !t.Patient {
		// A partition whose records failed waits for new metadata.
		all = append(all, kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
	}
	return append(all, opts...)
}

// Names returns the topics' names, sorted.
func (t *Target) Names() []string { return slices.Sorted(maps.Keys(t.Topics)) }

// Partitions returns all partitions, by topic and index.
func (t *Target) Partitions() []history.Partition {
	var all []history.Partition
	for _, topic := range t.Names() {
		for i := range t.Topics[topic] {
			all = append(all, history.Partition{Topic: topic, Index: i})
		}
	}
	return all
}

// Create creates the topics.
func (t *Target) Create(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, createLimit)
	defer cancel()
	cl, err := t.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, topic := range t.Names() {
		configs := make(map[string]*string)
		for key, value := range t.Configs[topic] {
			configs[key] = &value
		}
		if _, err := kadm.NewClient(cl).CreateTopic(ctx, t.Topics[topic], t.Factor, configs, topic); err != nil {
			return fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	return nil
}

// Ends returns the high watermark of each partition.
func (t *Target) Ends(ctx context.Context, cl *kgo.Client) (map[history.Partition]int64, error) {
	listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, t.Names()...)
	if err = errors.Join(err, listed.Error()); err != nil {
		return nil, err
	}
	ends := make(map[history.Partition]int64)
	listed.Each(func(o kadm.ListedOffset) {
		ends[history.Partition{Topic: o.Topic, Index: o.Partition}] = o.Offset
	})
	if len(ends) != len(t.Partitions()) {
		return nil, fmt.Errorf("got the end offsets of %d partitions, expected %d", len(ends), len(t.Partitions()))
	}
	return ends, nil
}

// Leaders returns the broker id that leads each partition as one node sees it;
// partitions without a leader are left out.
func (t *Target) Leaders(ctx context.Context, node string) (map[history.Partition]int32, error) {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(node)}, t.Access...)...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range t.Names() {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(name)
		req.Topics = append(req.Topics, topic)
	}
	resp, err := cl.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return nil, err
	}
	leaders := make(map[history.Partition]int32)
	for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode == 0 && p.Leader >= 0 {
				leaders[history.Partition{Topic: *topic.Topic, Index: p.Partition}] = p.Leader
			}
		}
	}
	return leaders, nil
}

// Read reads every partition from its first offset to its end.
func (t *Target) Read(ctx context.Context) (map[history.Partition][]history.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	from := make(map[string]map[int32]kgo.Offset)
	for _, p := range t.Partitions() {
		if from[p.Topic] == nil {
			from[p.Topic] = make(map[int32]kgo.Offset)
		}
		from[p.Topic][p.Index] = kgo.NewOffset().AtStart()
	}
	cl, err := t.Client(kgo.ConsumePartitions(from))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ends, err := t.awaitEnds(ctx, cl)
	if err != nil {
		return nil, err
	}
	logs := make(map[history.Partition][]history.Entry)
	missing := int64(0)
	for p, end := range ends {
		logs[p] = nil
		missing += end
	}
	for missing > 0 {
		fetches := cl.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetches.Err()); err != nil {
			return nil, fmt.Errorf("%d records are missing (%s): %w", missing, behind(ends, logs), err)
		}
		for _, rec := range fetches.Records() {
			v, err := history.ParseValue(string(rec.Value))
			if err != nil {
				return nil, fmt.Errorf("%s/%d offset %d: %w", rec.Topic, rec.Partition, rec.Offset, err)
			}
			p := history.Partition{Topic: rec.Topic, Index: rec.Partition}
			logs[p] = append(logs[p], history.Entry{Offset: rec.Offset, Value: v})
			missing--
		}
	}
	return logs, nil
}

// awaitEnds returns the high watermark of each partition as soon as all have a
// leader.
func (t *Target) awaitEnds(ctx context.Context, cl *kgo.Client) (map[history.Partition]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, createLimit)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		ends, err := t.Ends(ctx, cl)
		if err == nil {
			return ends, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, err
		}
	}
}

// behind says which partitions were not read to their end.
func behind(ends map[history.Partition]int64, logs map[history.Partition][]history.Entry) string {
	var parts []string
	for p, end := range ends {
		if n := int64(len(logs[p])); n < end {
			parts = append(parts, fmt.Sprintf("%v: %d of %d", p, n, end))
		}
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

// Unstable returns the partitions whose last stable offset is below the given end offset, or below
// the high watermark if ends has none.
func Unstable(ctx context.Context, cl *kgo.Client, ends map[history.Partition]int64, topics ...string) ([]history.Partition, error) {
	admin := kadm.NewClient(cl)
	now, err := admin.ListEndOffsets(ctx, topics...)
	if err = errors.Join(err, now.Error()); err != nil {
		return nil, err
	}
	stable, err := admin.ListCommittedOffsets(ctx, topics...)
	if err = errors.Join(err, stable.Error()); err != nil {
		return nil, err
	}
	var open []history.Partition
	now.Each(func(o kadm.ListedOffset) {
		p := history.Partition{Topic: o.Topic, Index: o.Partition}
		end, given := ends[p]
		if !given {
			end = o.Offset
		}
		if s, ok := stable.Lookup(p.Topic, p.Index); !ok || s.Offset < end {
			open = append(open, p)
		}
	})
	return open, nil
}

// ReadCommitted reads the committed records of every partition. All of them must have been
// written in transactions that have ended, so that each log ends with a marker.
func (t *Target) ReadCommitted(ctx context.Context) (map[history.Partition][]history.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	cl, err := t.Client(kgo.ConsumeTopics(t.Names()...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ends, err := t.awaitEnds(ctx, cl)
	if err != nil {
		return nil, err
	}
	logs := make(map[history.Partition][]history.Entry)
	left := 0
	for p, end := range ends {
		if logs[p] = nil; end > 0 {
			left++
		}
	}
	for left > 0 {
		fetches := cl.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), fetches.Err()); err != nil {
			return nil, fmt.Errorf("the committed records of %d partitions were not fully read: %w", left, err)
		}
		for _, rec := range fetches.Records() {
			p := history.Partition{Topic: rec.Topic, Index: rec.Partition}
			if rec.Offset == ends[p]-1 {
				left--
			}
			if rec.Attrs.IsControl() {
				continue
			}
			v, err := history.ParseValue(string(rec.Value))
			if err != nil {
				return nil, fmt.Errorf("%v offset %d: %w", p, rec.Offset, err)
			}
			logs[p] = append(logs[p], history.Entry{Offset: rec.Offset, Value: v})
		}
	}
	return logs, nil
}

// CommittedTopic returns the name of a topic in an OffsetCommit response. From version 10,
// responses carry only the topic ID, which the client does not always resolve.
func CommittedTopic(req *kmsg.OffsetCommitRequest, t *kmsg.OffsetCommitResponseTopic) string {
	for i := range req.Topics {
		if t.Topic == "" && req.Topics[i].TopicID == t.TopicID {
			return req.Topics[i].Topic
		}
	}
	return t.Topic
}
