package brokertest

import (
	"context"
	"errors"
	"math"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/internal/tier"
)

// NewClient returns a Kafka client that retries quickly and until tier.Timeout. The default retries
// are too few for a busy machine and too slow for an idle one. The caller closes the client.
func NewClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.RequestRetries(math.MaxInt32), kgo.RetryTimeout(tier.Timeout), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.MetadataMinAge(20 * time.Millisecond),
	}, opts...)...)
}

// Client returns a [NewClient] for one node. It is closed when the test ends.
func Client(t testing.TB, b *broker.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return seededClient(t, kgo.SeedBrokers(b.Addrs().Kafka), opts)
}

func seededClient(t testing.TB, seeds kgo.Opt, opts []kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := NewClient(append([]kgo.Opt{seeds}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// CreateTopic creates a topic. It retries after a request timeout, which a busy machine can cause.
func CreateTopic(ctx context.Context, a *kadm.Client, partitions int32, factor int16, configs map[string]*string, name string) (kadm.CreateTopicResponse, error) {
	for late := false; ; late = true {
		res, err := a.CreateTopic(ctx, partitions, factor, configs, name)
		if late && errors.Is(err, kerr.TopicAlreadyExists) {
			topics, err := a.ListTopics(ctx, name)
			res.ID, res.Err = topics[name].ID, nil
			return res, err
		}
		if ctx.Err() != nil || !errors.Is(err, kerr.RequestTimedOut) {
			return res, err
		}
	}
}

// MustCreateTopic requires that [CreateTopic] succeeds for a topic with the default configuration.
func MustCreateTopic(ctx context.Context, t testing.TB, cl *kgo.Client, partitions int32, factor int16, name string) {
	t.Helper()
	_, err := CreateTopic(ctx, kadm.NewClient(cl), partitions, factor, nil, name)
	require.NoError(t, err)
}

// RequestTo sends a request to the node with the given id. It refreshes the client's metadata if
// the connection is refused, because a restarted node has a new port.
func RequestTo[R kmsg.Response](ctx context.Context, t testing.TB, c *kgo.Client, node int32, req kmsg.Request) R {
	t.Helper()
	resp, err := c.Broker(int(node)).RetriableRequest(ctx, req)
	for errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil {
		c.ForceMetadataRefresh()
		resp, err = c.Broker(int(node)).RetriableRequest(ctx, req)
	}
	require.NoError(t, err)
	return resp.(R)
}

// PartitionsAt returns a topic's partitions as the node with the given id reports them.
func PartitionsAt(ctx context.Context, t testing.TB, cl *kgo.Client, node int32, topic string) []kmsg.MetadataResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	rt := kmsg.NewMetadataRequestTopic()
	rt.Topic = new(topic)
	req.Topics = append(req.Topics, rt)
	return RequestTo[*kmsg.MetadataResponse](ctx, t, cl, node, req).Topics[0].Partitions
}

// TopicOverrides returns the settings that are set on the topic itself.
func TopicOverrides(ctx context.Context, t testing.TB, a *kadm.Client, topic string) map[string]string {
	t.Helper()
	all, err := a.DescribeTopicConfigs(ctx, topic)
	require.NoError(t, err)
	got, err := all.On(topic, nil)
	require.NoError(t, err)
	out := make(map[string]string)
	for _, c := range got.Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			out[c.Key] = c.MaybeValue()
		}
	}
	return out
}
