//go:build integration

package kafka_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/topicconfig"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// effect shows that a key changes what a running node does.
type effect struct {
	show func(*keyTest)
	node brokertest.Option // optional
	with string            // the key whose case also shows this one
}

// A key is dynamic only if a case here shows its effect, for each resource that it can be set on.
func TestEveryDynamicKeyTakesEffect(t *testing.T) {
	t.Parallel()
	effects, cases := keyEffects(), 0
	run := func(name, key string, on ...resource) {
		e := effects[name]
		if cases++; e.with != "" {
			require.NotNil(t, effects[e.with].show)
			return
		}
		require.NotNil(t, e.show, "%s is dynamic, but no case shows its effect", name)
		for _, r := range on {
			t.Run(key+"@"+r.name, func(t *testing.T) {
				t.Parallel()
				e.show(newKeyTest(t, r, key, e.node))
			})
		}
	}
	for _, k := range topicconfig.BrokerKeys() {
		switch k.Scope {
		case topicconfig.Static:
		case topicconfig.ClusterWide:
			run(k.Name, k.Name, theCluster)
		case topicconfig.PerBroker:
			run(k.Name, k.Name, theCluster, theBroker)
		}
	}
	require.Len(t, effects, cases, "a case is for a key that is not dynamic")
	for _, k := range topicconfig.GroupKeys() {
		run(k.Synonym(), k.Name, theGroup)
	}
}

func keyEffects() map[string]effect {
	return map[string]effect{
		"transaction.remove.expired.transaction.cleanup.interval.ms": {with: "transactional.id.expiration.ms"},
		"transactional.id.expiration.ms": {show: func(k *keyTest) {
			k.mustAlter(k.on, k.key+"=1", topicconfig.TransactionCleanup+"=1")
			coordinated(k.t, k.Conn, "x")
			k.await(func() bool {
				resp := brokertest.Request[*kmsg.DescribeTransactionsResponse](k.Conn, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}})
				return resp.TransactionStates[0].ErrorCode == kerr.TransactionalIDNotFound.Code
			})
		}},
		"transaction.max.timeout.ms": {show: func(k *keyTest) {
			k.set("60000") // A running coordinator follows within 10 s: see TestTransactionSettingsAreDynamic.
			coordinated(k.t, k.Conn, "x")
			require.Equal(k.t, kerr.InvalidTransactionTimeout.Code, initProducer(k.Conn, "x", 60_001).ErrorCode)
		}},
		"auto.create.topics.enable": {show: func(k *keyTest) {
			k.set("false")
			require.Equal(k.t, kerr.UnknownTopicOrPartition.Code, k.autoCreate("t").ErrorCode)
			k.unset()
			k.await(func() bool { return k.autoCreate("t").ErrorCode == 0 })
		}},
		"num.partitions": {show: func(k *keyTest) {
			k.set("3")
			k.await(func() bool { return len(k.autoCreate("t").Partitions) == 3 })
		}},
		"default.replication.factor":          {show: showDefaultFactor},
		"message.max.bytes":                   {show: rejects("1000", kerr.MessageTooLarge, record{value: make([]byte, 1000)})},
		"max.decompressed.message.bytes":      {show: rejects("1000", kerr.MessageTooLarge, record{value: make([]byte, 1000), codec: batch.Gzip})},
		"log.message.timestamp.before.max.ms": {show: rejects("1000", kerr.InvalidTimestamp, record{age: time.Minute})},
		"log.message.timestamp.after.max.ms":  {show: rejects("1000", kerr.InvalidTimestamp, record{age: -30 * time.Minute})},
		"compression.type":                    {show: stores("zstd", func(b batch.Batch) bool { return b.Codec() == batch.Zstd })},
		"log.message.timestamp.type":          {show: stores("LogAppendTime", func(b batch.Batch) bool { return b.TimestampType() == batch.LogAppendTime })},
		"log.cleanup.policy": {show: func(k *keyTest) {
			k.topic("old")
			k.set("compact")
			k.topic("new")
			require.Equal(k.t, kerr.InvalidRecord.Code, k.try("new", record{}), "a compacted topic needs keys")
			k.write("old", record{})
		}},
		"log.retention.ms":      {show: removes("1000")},
		"log.retention.minutes": {show: removes("1")},
		"log.retention.hours":   {show: removes("1")},
		"log.retention.bytes":   {show: removes("1", "segment.ms=1000")},
		"log.retention.check.interval.ms": {
			show: removes("10", "retention.ms=1"), node: func(cfg *broker.Config) { cfg.RetentionInterval = time.Hour },
		},
		"log.cleaner.backoff.ms": {
			show: removes("10", compacted...), node: func(cfg *broker.Config) { cfg.CleanerInterval = time.Hour },
		},
		"log.cleaner.max.compaction.lag.ms": {show: removes("1", "cleanup.policy=compact", "min.cleanable.dirty.ratio=1")},
		"log.cleaner.min.compaction.lag.ms": {show: holdsCompaction("86400000", "min.compaction.lag.ms=0")},
		"log.cleaner.min.cleanable.ratio":   {show: holdsCompaction("1", "min.cleanable.dirty.ratio=0.01")},
		"log.cleaner.delete.retention.ms": {show: func(k *keyTest) {
			k.topic("t", compacted...)
			k.set("1")
			k.write("t", record{key: "deleted", age: 5 * time.Hour})
			k.writeOld("t")
			k.await(func() bool { return !k.hasFirst("t") })
		}},
		"log.roll.ms":                         {show: rolls("1000", 0)},
		"log.roll.hours":                      {show: rolls("1", 0)},
		"log.segment.bytes":                   {show: rolls("1048576", 900_000)},
		"leader.replication.throttled.rate":   {show: showThrottle, node: twoShards},
		"follower.replication.throttled.rate": {show: showThrottle, node: twoShards},
		"producer.id.expiration.ms": {
			node: func(cfg *broker.Config) { cfg.ProducerExpiryInterval = 10 * time.Millisecond },
			show: func(k *keyTest) {
				k.topic("t")
				k.write("t", record{producer: &batch.Producer{ID: 7}})
				gap := record{producer: &batch.Producer{ID: 7, BaseSequence: 100}}
				require.Equal(k.t, kerr.OutOfOrderSequenceNumber.Code, k.try("t", gap))
				k.set("1")
				k.await(func() bool { return k.try("t", gap) == 0 })
			},
		},
		"group.consumer.heartbeat.interval.ms": {show: func(k *keyTest) {
			a := k.member("a")
			k.set("7000")
			k.await(func() bool { return k.heartbeat(a).HeartbeatIntervalMillis == 7000 })
		}},
		"group.consumer.session.timeout.ms": {
			node: func(cfg *broker.Config) {
				c := &cfg.Consumer
				c.SessionTimeout, c.MaxSessionTimeout = time.Hour, time.Hour
				c.MinSessionTimeout, c.HeartbeatInterval, c.MinHeartbeatInterval = time.Millisecond, time.Millisecond, time.Millisecond
			},
			show: func(k *keyTest) {
				a := k.member("a")
				k.set("100")
				k.heartbeat(a)
				k.await(func() bool { return k.group().State == "Empty" })
			},
		},
		"group.consumer.assignment.interval.ms": {
			node: func(cfg *broker.Config) { cfg.Consumer.AssignmentInterval = -1 },
			show: func(k *keyTest) {
				k.set("15000")
				a := k.member("a")
				k.member("b")
				require.Equal(k.t, "Assigning", k.group().State)
				k.unset()
				k.heartbeat(a)
				require.NotEqual(k.t, "Assigning", k.group().State)
			},
		},
		"group.consumer.assignors": {show: func(k *keyTest) {
			k.set("range")
			k.member("a")
			require.Equal(k.t, "range", k.group().AssignorName)
		}},
		"group.consumer.max.size": {show: func(k *keyTest) {
			k.member("a")
			k.set("1")
			require.Equal(k.t, kerr.GroupMaxSizeReached.Code, k.heartbeat(joinRequest("b")).ErrorCode)
		}},
		"group.consumer.migration.policy": {show: func(k *keyTest) {
			k.member("a")
			join := &kmsg.JoinGroupRequest{Version: 5, Group: "g", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "consumer"}
			join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}).AppendTo(nil)}}
			require.Equal(k.t, kerr.MemberIDRequired.Code, brokertest.Request[*kmsg.JoinGroupResponse](k.Conn, join).ErrorCode)
			k.set("disabled")
			require.Equal(k.t, kerr.InconsistentGroupProtocol.Code, brokertest.Request[*kmsg.JoinGroupResponse](k.Conn, join).ErrorCode)
		}},
	}
}

// compacted configures a topic whose records from writeOld are compacted.
var compacted = []string{"cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01"}

func twoShards(cfg *broker.Config) { cfg.DataShardsPerNode = 2 }

// rejects shows that an existing topic rejects a record while the key is set.
func rejects(value string, want *kerr.Error, r record) func(*keyTest) {
	return func(k *keyTest) {
		k.topic("t")
		k.write("t", r)
		k.set(value)
		require.ErrorIs(k.t, kerr.ErrorForCode(k.try("t", r)), want)
		k.unset()
		k.write("t", r)
	}
}

// stores shows that an existing topic stores batches differently.
func stores(value string, changed func(batch.Batch) bool) func(*keyTest) {
	return func(k *keyTest) {
		k.topic("t")
		k.write("t", record{})
		require.False(k.t, changed(k.Fetch("t", 0, 0, 0).RecordBatches))
		k.set(value)
		k.write("t", record{})
		require.True(k.t, changed(k.Fetch("t", 0, 1, 0).RecordBatches))
	}
}

// removes shows that an existing topic loses its oldest record.
func removes(value string, configs ...string) func(*keyTest) {
	return func(k *keyTest) {
		k.topic("t", configs...)
		k.writeOld("t")
		require.True(k.t, k.hasFirst("t"))
		k.set(value)
		k.await(func() bool { return !k.hasFirst("t") })
	}
}

// holdsCompaction shows that a topic is not compacted while one that overrides the value is.
func holdsCompaction(value, override string) func(*keyTest) {
	return func(k *keyTest) {
		k.set(value)
		k.topic("t", "cleanup.policy=compact", "segment.ms=1000")
		k.writeOld("t")
		for _, control := range []string{"a", "b"} { // The second shows that the first pass has ended.
			k.topic(control, append([]string{override}, compacted...)...)
			k.writeOld(control)
			k.await(func() bool { return !k.hasFirst(control) })
		}
		require.True(k.t, k.hasFirst("t"))
		k.set("0")
		k.await(func() bool { return !k.hasFirst("t") })
	}
}

// rolls shows that a segment ends: retention removes an old record although a new one follows it.
func rolls(value string, size int) func(*keyTest) {
	return func(k *keyTest) {
		k.topic("t")
		k.set(value)
		for _, age := range []time.Duration{3 * time.Hour, 3 * time.Hour, 0, 0} {
			k.write("t", record{age: age, value: make([]byte, size)})
		}
		// Once a later record has expired, a checkpoint has the ones above too.
		k.topic("control", "retention.ms=1")
		k.writeOld("control")
		k.await(func() bool { return !k.hasFirst("control") })
		k.mustAlter(resource{kmsg.ConfigResourceTypeTopic, "t"}, "retention.ms=3600000")
		k.await(func() bool { return !k.hasFirst("t") })
	}
}

// showThrottle shows that a move waits while one that began later completes.
func showThrottle(k *keyTest) {
	ctx, in := brokertest.Context(k.t), brokertest.Inspect(k.b)
	k.set("1")
	k.topic("t", strings.Replace(k.key, ".rate", ".replicas=*", 1))
	k.topic("control")
	to := make(map[string]uint64)
	for _, topic := range []string{"t", "control"} {
		for range 15 {
			k.write(topic, record{value: make([]byte, 100_000)})
		}
		to[topic] = in.OtherShard(topic)
		require.NoError(k.t, in.BeginMove(ctx, topic, to[topic]))
	}
	k.await(func() bool { return in.ShardOf("control") == to["control"] })
	require.NotEqual(k.t, to["t"], in.ShardOf("t"))
	k.unset()
	k.await(func() bool { return in.ShardOf("t") == to["t"] })
}

// showDefaultFactor needs a cluster of its own, in which the default is not 1 already.
func showDefaultFactor(k *keyTest) {
	c := brokertest.StartCluster(k.t, 3)
	k.Conn = brokertest.Dial(k.t, c.Nodes[0])
	k.set("1")
	k.await(func() bool { return len(k.autoCreate("one").Partitions) > 0 })
	require.Len(k.t, k.autoCreate("one").Partitions[0].Replicas, 1)
	k.unset()
	k.await(func() bool { p := k.autoCreate("three").Partitions; return len(p) > 0 && len(p[0].Replicas) == 3 })
}

// keyTest is a node on which one key is set.
type keyTest struct {
	configClient
	b   *broker.Broker
	on  resource
	key string
}

func newKeyTest(t *testing.T, on resource, key string, option brokertest.Option) *keyTest {
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)), brokertest.Small, func(cfg *broker.Config) {
		const soon = 20 * time.Millisecond
		cfg.RetentionInterval, cfg.CleanerInterval, cfg.CheckpointInterval, cfg.OffsetsPartitions = soon, soon, soon, 1
		if option != nil {
			option(cfg)
		}
	})
	return &keyTest{dialConfigs(t, b), b, on, key}
}

func (k *keyTest) set(value string)            { k.mustAlter(k.on, k.key+"="+value) }
func (k *keyTest) unset()                      { k.mustAlter(k.on, k.key) }
func (k *keyTest) await(condition func() bool) { k.t.Helper(); brokertest.Eventually(k.t, condition) }

func (k *keyTest) topic(name string, configs ...string) {
	values := make(map[string]string)
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		values[key] = value
	}
	k.CreateTopic(name, values)
}

func (k *keyTest) autoCreate(topic string) kmsg.MetadataResponseTopic {
	req := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true}
	return brokertest.Request[*kmsg.MetadataResponse](k.Conn, req).Topics[0]
}

type record struct {
	key      string // empty: none
	value    []byte
	age      time.Duration
	codec    batch.Codec
	producer *batch.Producer
}

func (k *keyTest) try(topic string, r record) int16 {
	b, key := batch.NewBuilder(batch.Options{Codec: r.codec, Producer: r.producer}), []byte(nil)
	if r.key != "" {
		key = []byte(r.key)
	}
	require.NoError(k.t, b.Append(time.Now().Add(-r.age).UnixMilli(), key, r.value))
	built, err := b.Build()
	require.NoError(k.t, err)
	return k.Produce(topic, 0, built).ErrorCode
}

func (k *keyTest) write(topic string, r record) {
	k.t.Helper()
	require.NoError(k.t, kerr.ErrorForCode(k.try(topic, r)))
}

// writeOld writes three records with one key, which are hours old and an hour apart.
func (k *keyTest) writeOld(topic string) {
	for _, age := range []time.Duration{4 * time.Hour, 3 * time.Hour, 2 * time.Hour} {
		k.write(topic, record{key: "k", value: []byte("v"), age: age})
	}
}

// offsets returns the offsets of the records that a fetch from offset 0 gets.
func (k *keyTest) offsets(topic string) (all []int64) {
	for rest := k.Fetch(topic, 0, 0, 0).RecordBatches; len(rest) > 0; {
		var b kmsg.RecordBatch
		require.NoError(k.t, b.ReadFrom(rest))
		if rest = rest[12+b.Length:]; b.NumRecords > 0 {
			all = append(all, b.FirstOffset)
		}
	}
	return all
}

func (k *keyTest) hasFirst(topic string) bool { return slices.Contains(k.offsets(topic), 0) }

func joinRequest(member string) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: member, RebalanceTimeoutMillis: 300_000,
		SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

// member joins group g and returns its next heartbeat.
func (k *keyTest) member(id string) *kmsg.ConsumerGroupHeartbeatRequest {
	req := joinRequest(id)
	brokertest.Request[kmsg.Response](k.Conn, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g"}})
	k.await(func() bool { return k.heartbeat(req).ErrorCode == 0 })
	return req
}

func (k *keyTest) heartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := brokertest.Request[*kmsg.ConsumerGroupHeartbeatResponse](k.Conn, req)
	req.MemberEpoch = max(req.MemberEpoch, resp.MemberEpoch)
	return resp
}

func (k *keyTest) group() kmsg.ConsumerGroupDescribeResponseGroup {
	return brokertest.Request[*kmsg.ConsumerGroupDescribeResponse](k.Conn, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).Groups[0]
}
