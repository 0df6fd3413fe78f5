package kafka_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
)

// What was altered is read back, takes effect, and survives a restart; what is
// refused changes nothing.
func TestAlterConfigs(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.InDir(dir))
	c := brokertest.Client(t, b, kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	a := kadm.NewClient(c)
	ms := "3600000"
	_, err := brokertest.CreateTopic(ctx, a, 1, 1, map[string]*string{"retention.ms": &ms}, "orders")
	require.NoError(t, err)

	alter := func(ops ...kadm.AlterConfig) error {
		res, err := a.AlterTopicConfigs(ctx, ops, "orders")
		require.NoError(t, err)
		require.Len(t, res, 1)
		return res[0].Err
	}
	value := func(v string) *string { return &v }
	require.NoError(t, alter(
		kadm.AlterConfig{Op: kadm.SetConfig, Name: "max.message.bytes", Value: value("1000")},
		kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "retention.ms"},
		kadm.AlterConfig{Op: kadm.AppendConfig, Name: "cleanup.policy", Value: value("compact")},
	))
	require.Equal(t, map[string]string{"max.message.bytes": "1000", "cleanup.policy": "delete,compact"}, brokertest.TopicOverrides(ctx, t, a, "orders"))
	require.ErrorIs(t, c.ProduceSync(ctx, &kgo.Record{Key: []byte("k"), Value: make([]byte, 2000)}).FirstErr(), kerr.MessageTooLarge)

	for name, ops := range map[string][]kadm.AlterConfig{
		"unknown key": {{Name: "foo", Value: value("1")}},
		"no number":   {{Name: "retention.ms", Value: value("soon")}},
		"not a list":  {{Op: kadm.AppendConfig, Name: "retention.ms", Value: value("1")}},
		"no replicas": {{Name: "min.insync.replicas", Value: value("0")}},
		"one of two":  {{Name: "retention.ms", Value: value("1")}, {Name: "foo", Value: value("1")}},
	} {
		require.ErrorIs(t, alter(ops...), kerr.InvalidConfig, name)
	}
	twice := []kadm.AlterConfig{{Name: "retention.ms", Value: value("1")}, {Name: "retention.ms", Value: value("2")}}
	require.ErrorIs(t, alter(twice...), kerr.InvalidRequest)
	validated, err := a.ValidateAlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: value("5")}}, "orders")
	require.NoError(t, err)
	require.NoError(t, validated[0].Err)
	require.NoError(t, a.FindGroupCoordinators(ctx, "g").Error()) // makes the internal topic
	for topic, want := range map[string]error{"nope": kerr.UnknownTopicOrPartition, "__consumer_offsets": kerr.InvalidRequest} {
		res, err := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: value("5")}}, topic)
		require.NoError(t, err)
		require.ErrorIs(t, res[0].Err, want)
	}
	brokers, err := a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: value("5")}}, 1)
	require.NoError(t, err)
	require.ErrorIs(t, brokers[0].Err, kerr.InvalidRequest)
	// kafka-reassign-partitions clears the throttles that it may have set.
	for _, throttle := range []string{"leader.replication.throttled.rate", "leader.replication.throttled.replicas"} {
		reset := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: throttle}}
		cleared, err := a.AlterTopicConfigs(ctx, reset, "orders", "__consumer_offsets")
		require.NoError(t, err)
		for _, res := range cleared {
			require.NoError(t, res.Err, res.Name)
		}
		brokers, err = a.AlterBrokerConfigs(ctx, reset, 1)
		require.NoError(t, err)
		require.NoError(t, brokers[0].Err)
	}
	require.Equal(t, map[string]string{"max.message.bytes": "1000", "cleanup.policy": "delete,compact"}, brokertest.TopicOverrides(ctx, t, a, "orders"))

	// AlterConfigs replaces everything.
	state, err := a.AlterTopicConfigsState(ctx, []kadm.AlterConfig{{Name: "segment.bytes", Value: value("2000000")}}, "orders")
	require.NoError(t, err)
	require.NoError(t, state[0].Err)
	require.Equal(t, map[string]string{"segment.bytes": "2000000"}, brokertest.TopicOverrides(ctx, t, a, "orders"))
	c.Close()
	require.NoError(t, b.Close(ctx))

	b = brokertest.Start(t, brokertest.InDir(dir))
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	require.Equal(t, map[string]string{"segment.bytes": "2000000"}, brokertest.TopicOverrides(ctx, t, kadm.NewClient(brokertest.Client(t, b)), "orders"))
}

// A broker's rates are set while it runs, shown, kept over a restart and cleared, and
// what holds for a broker is found under Kafka's names.
func TestConfigureBroker(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.InDir(dir))
	a := kadm.NewClient(brokertest.Client(t, b))
	const rate = "leader.replication.throttled.rate"
	alter := func(op kadm.AlterConfig) error {
		res, err := a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{op}, 1)
		require.NoError(t, err)
		return res[0].Err
	}
	configs := func() map[string]*kadm.Config {
		all, err := a.DescribeBrokerConfigs(ctx, 1)
		require.NoError(t, err)
		require.NoError(t, all[0].Err)
		out := make(map[string]*kadm.Config)
		for _, c := range all[0].Configs {
			out[c.Key] = &c
		}
		return out
	}
	value := func(v string) *string { return &v }
	require.NoError(t, alter(kadm.AlterConfig{Name: rate, Value: value("5000")}))
	require.ErrorIs(t, alter(kadm.AlterConfig{Name: rate, Value: value("-1")}), kerr.InvalidRequest)
	require.ErrorIs(t, alter(kadm.AlterConfig{Name: "listeners", Value: value("PLAINTEXT://:1")}), kerr.InvalidRequest)
	require.NoError(t, b.Close(ctx))

	b = brokertest.Start(t, brokertest.InDir(dir))
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	a = kadm.NewClient(brokertest.Client(t, b))
	now := configs()
	require.Equal(t, "5000", now[rate].MaybeValue())
	require.Equal(t, kmsg.ConfigSourceDynamicBrokerConfig, now[rate].Source)
	require.Equal(t, "PLAINTEXT://"+b.Addrs().Kafka, now["advertised.listeners"].MaybeValue())
	require.Equal(t, dir, now["log.dirs"].MaybeValue())
	require.Equal(t, kmsg.ConfigSourceDefaultConfig, now["group.initial.rebalance.delay.ms"].Source, "that is how groups are served")
	without := []string{
		"broker.rack", "log.retention.minutes", "leader.replication.throttled.replicas", "authorizer.class.name", "super.users",
		"sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience",
	}
	for key, c := range now {
		require.Equal(t, slices.Contains(without, key), c.MaybeValue() == "", key)
	}
	require.NoError(t, alter(kadm.AlterConfig{Op: kadm.DeleteConfig, Name: rate}))
	require.Equal(t, kmsg.ConfigSourceDefaultConfig, configs()[rate].Source)
}

// Deleted records are gone for readers, also after a restart, and appends go
// on behind them; impossible requests change nothing.
func TestDeleteRecords(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.InDir(dir))
	c := brokertest.Client(t, b, kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	a := kadm.NewClient(c)
	brokertest.MustCreateTopic(ctx, t, c, 2, 1, "orders")
	compact := "compact"
	_, err := brokertest.CreateTopic(ctx, a, 1, 1, map[string]*string{"cleanup.policy": &compact}, "compacted")
	require.NoError(t, err)
	for i := range 20 {
		require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Partition: int32(i % 2), Value: []byte{byte(i)}}).FirstErr())
	}
	trim := func(topic string, partition int32, offset int64) (int64, error) { // by hand: clients check some of it themselves
		q := kmsg.NewPtrDeleteRecordsRequest()
		q.TimeoutMillis = 30_000
		q.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}}}}
		res, err := c.Broker(1).Request(ctx, q)
		require.NoError(t, err)
		got := res.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
		return got.LowWatermark, kerr.ErrorForCode(got.ErrorCode)
	}
	low, err := trim("orders", 0, 4)
	require.NoError(t, err)
	require.EqualValues(t, 4, low)
	low, err = trim("orders", 0, 2)
	require.NoError(t, err, "what is gone already")
	require.EqualValues(t, 4, low)
	low, err = trim("orders", 1, -1)
	require.NoError(t, err)
	require.EqualValues(t, 10, low)
	for _, bad := range []struct {
		topic     string
		partition int32
		offset    int64
		want      error
	}{
		{"orders", 0, 11, kerr.OffsetOutOfRange},
		{"orders", 0, -2, kerr.OffsetOutOfRange},
		{"orders", 2, 0, kerr.UnknownTopicOrPartition},
		{"nope", 0, 0, kerr.UnknownTopicOrPartition},
		{"__consumer_offsets", 0, 0, kerr.InvalidTopicException},
		{"compacted", 0, 0, kerr.PolicyViolation},
	} {
		_, err := trim(bad.topic, bad.partition, bad.offset)
		require.ErrorIs(t, err, bad.want, "%+v", bad)
	}
	c.Close()
	require.NoError(t, b.Close(ctx))

	b = brokertest.Start(t, brokertest.InDir(dir))
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	c = brokertest.Client(t, b, kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	next := &kgo.Record{Partition: 1, Value: []byte{99}}
	require.NoError(t, c.ProduceSync(ctx, next).FirstErr())
	require.EqualValues(t, 10, next.Offset)
	got := make(map[int32][]int64)
	for len(got[0]) < 6 || len(got[1]) < 1 {
		fs := c.PollFetches(ctx)
		require.NoError(t, fs.Err())
		fs.EachRecord(func(r *kgo.Record) { got[r.Partition] = append(got[r.Partition], r.Offset) })
	}
	require.Equal(t, map[int32][]int64{0: {4, 5, 6, 7, 8, 9}, 1: {10}}, got)
}
