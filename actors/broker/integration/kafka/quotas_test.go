//go:build integration

package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/protocol/batch"
)

// quotaEntry builds an entry from text such as "user=alice,client-id". A value of -2 removes.
func quotaEntry(entity, key string, value float64) (e kmsg.AlterClientQuotasRequestEntry) {
	for part := range strings.FieldsFuncSeq(entity, func(r rune) bool { return r == ',' }) {
		kind, name, named := strings.Cut(part, "=")
		if e.Entity = append(e.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind}); named {
			e.Entity[len(e.Entity)-1].Name = &name
		}
	}
	e.Ops = []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value == removeQuota}}
	return e
}

const removeQuota = -2

func alterQuotas(c *brokertest.Conn, entries ...kmsg.AlterClientQuotasRequestEntry) []kmsg.AlterClientQuotasResponseEntry {
	return brokertest.Request[*kmsg.AlterClientQuotasResponse](c, &kmsg.AlterClientQuotasRequest{Version: 1, Entries: entries}).Entries
}

func setQuota(t *testing.T, c *brokertest.Conn, entity, key string, value float64) {
	t.Helper()
	require.Zero(t, alterQuotas(c, quotaEntry(entity, key, value))[0].ErrorCode)
}

func allQuotas(t *testing.T, c *brokertest.Conn) []kmsg.DescribeClientQuotasResponseEntry {
	t.Helper()
	resp := brokertest.Request[*kmsg.DescribeClientQuotasResponse](c, &kmsg.DescribeClientQuotasRequest{Version: 1})
	require.Zero(t, resp.ErrorCode)
	return resp.Entries
}

// startWithQuota starts a node with topic "t" and a quota for the default client id.
func startWithQuota(t *testing.T, key string, value float64) (*broker.Broker, *brokertest.Conn) {
	t.Helper()
	b, c := brokertest.StartAndDial(t, brokertest.Small)
	c.CreateTopic("t", nil)
	setQuota(t, c, "client-id", key, value)
	return b, c
}

func produceBytes(n int) *kmsg.ProduceRequest {
	return brokertest.ProduceRequest("t", map[int32][]byte{0: brokertest.Batch(strings.Repeat("x", n))})
}

func TestInvalidQuotasChangeNothing(t *testing.T) {
	t.Parallel()
	_, c := brokertest.StartAndDial(t, brokertest.Small)
	const rate = "producer_byte_rate"
	twice := quotaEntry("user=twice", rate, 1)
	twice.Ops = append(twice.Ops, twice.Ops...)
	invalid := []kmsg.AlterClientQuotasRequestEntry{
		quotaEntry("", rate, 1), quotaEntry("group=g", rate, 1), quotaEntry("user,user=a", rate, 1), quotaEntry("user,ip", rate, 1),
		quotaEntry("user=a", "speed", 1), quotaEntry("user=b", rate, 0), quotaEntry("user=c", rate, 1.5), quotaEntry("ip", rate, 1),
		quotaEntry("ip=host", "connection_creation_rate", 1), quotaEntry("user="+strings.Repeat("x", 1025), rate, 1),
		quotaEntry("user=", rate, 1), quotaEntry("user=d", rate, 1), quotaEntry("user=d", rate, 2), twice,
	}
	for i, e := range alterQuotas(c, append(invalid, quotaEntry("user=valid", rate, 1))...) {
		if i < len(invalid) {
			require.Equal(t, kerr.InvalidRequest.Code, e.ErrorCode, "entry %d", i)
		}
	}
	dry := &kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{quotaEntry("user=dry", rate, 1)}}
	require.Zero(t, brokertest.Request[*kmsg.AlterClientQuotasResponse](c, dry).Entries[0].ErrorCode)
	all := allQuotas(t, c)
	require.Len(t, all, 1)
	require.Equal(t, "valid", *all[0].Entity[0].Name)
}

func TestQuotasNeedTheirFeatureLevel(t *testing.T) {
	t.Parallel()
	_, c := brokertest.StartAndDial(t, brokertest.Small, func(cfg *broker.Config) { cfg.MaxLevel = metafsm.QuotaLevel - 1 })
	e := alterQuotas(c, quotaEntry("user", "producer_byte_rate", 1))[0]
	require.Equal(t, kerr.UnsupportedVersion.Code, e.ErrorCode)
	require.Contains(t, *e.ErrorMessage, "chronik cluster features upgrade")
	require.Empty(t, allQuotas(t, c))
}

func TestQuotasSurviveRestartsAndReachNewNodes(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 1)
	conn := brokertest.Dial(t, c.Nodes[0])
	setQuota(t, conn, "user=<default>,client-id", "request_percentage", 0.5)
	setQuota(t, conn, "ip=::1", "connection_creation_rate", 7)
	want := allQuotas(t, conn)
	require.Len(t, want, 2)
	c.Restart(0)
	require.Equal(t, want, allQuotas(t, brokertest.Dial(t, c.Nodes[0])))
	require.Equal(t, want, allQuotas(t, brokertest.Dial(t, brokertest.StartConfig(t, c.JoinConfig()))))
}

// A client that ignores the throttle time waits anyway: on the same connection, with acks=0, and
// on a new connection. A slow machine only makes it wait longer.
func TestProduceQuotaIsEnforced(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"same", "silent", "new"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			b, c := startWithQuota(t, "producer_byte_rate", 1000)
			start, first, second := time.Now(), produceBytes(12_000), produceBytes(1)
			if how == "silent" {
				first.Acks, second.Acks = 0, 0
				c.Send(first)
				c.Send(second)
				require.NoError(t, c.TCP.Close()) // what it has sent still counts
				c = brokertest.Dial(t, b)
				brokertest.Eventually(t, func() bool { return c.Fetch("t", 0, 0, 0).HighWatermark == 2 })
			} else {
				resp := brokertest.Request[*kmsg.ProduceResponse](c, first)
				require.GreaterOrEqual(t, time.Since(start).Milliseconds()+int64(resp.ThrottleMillis), int64(2000))
				if how == "new" {
					c = brokertest.Dial(t, b)
					second = produceBytes(1)
				}
				require.Zero(t, brokertest.Request[*kmsg.ProduceResponse](c, second).Topics[0].Partitions[0].ErrorCode)
			}
			require.GreaterOrEqual(t, time.Since(start), time.Second)
			require.Contains(t, brokertest.Get(t, b, "/metrics"), `chronik_quota_throttled_seconds_total{entity="client-id=<default>",quota="producer_byte_rate"}`)
		})
	}
}

// A rejected batch is not appended, and neither is the batch behind it before the retry.
func TestIdempotentProducerInDebtLosesNothing(t *testing.T) {
	t.Parallel()
	b, admin := startWithQuota(t, "producer_byte_rate", 1)
	id := brokertest.Request[*kmsg.InitProducerIDResponse](admin, kmsg.NewPtrInitProducerIDRequest()).ProducerID
	send := func(sequence int32) brokertest.ProduceResult {
		builder := batch.NewBuilder(batch.Options{Producer: &batch.Producer{ID: id, BaseSequence: sequence}})
		require.NoError(t, builder.Append(time.Now().UnixMilli(), nil, []byte("v")))
		records, err := builder.Build()
		require.NoError(t, err)
		return brokertest.Dial(t, b).Produce("t", 0, records)
	}
	require.Zero(t, brokertest.Dial(t, b).Produce("t", 0, brokertest.Batch(strings.Repeat("x", 1000))).ErrorCode, "a batch above the burst")
	require.Equal(t, kerr.RequestTimedOut.Code, send(0).ErrorCode)
	setQuota(t, admin, "client-id", "producer_byte_rate", removeQuota)
	require.True(t, kerr.IsRetriable(kerr.ErrorForCode(send(1).ErrorCode)))
	for _, sequence := range []int32{0, 1, 1} {
		res := send(sequence)
		require.Equal(t, []int64{0, int64(sequence) + 1}, []int64{int64(res.ErrorCode), res.BaseOffset})
	}
	require.NotRegexp(t, `(?m)^chronik_\w*failed\w*\{api="Produce"\} 2`, brokertest.Get(t, b, "/metrics"), "a quota is no fault of the cluster")
}

// A response has one second's worth, or one batch however large. In deep debt it has no records.
func TestFetchQuotaLimitsResponses(t *testing.T) {
	t.Parallel()
	b, c := startWithQuota(t, "consumer_byte_rate", 1000)
	small, huge := brokertest.Batch(strings.Repeat("x", 400)), brokertest.Batch(strings.Repeat("x", 900_000))
	for _, records := range [][]byte{small, small, small, huge} {
		require.Zero(t, c.Produce("t", 0, records).ErrorCode)
	}
	req := brokertest.FetchRequest("t", 0, 0, time.Hour)
	req.MinBytes = 1 << 20
	require.Len(t, brokertest.Request[*kmsg.FetchResponse](c, req).Topics[0].Partitions[0].RecordBatches, 2*len(small))
	require.Len(t, c.Fetch("t", 0, 3, 0).RecordBatches, len(huge))
	resp := brokertest.Request[*kmsg.FetchResponse](brokertest.Dial(t, b), req)
	require.Positive(t, resp.ThrottleMillis)
	p := resp.Topics[0].Partitions[0]
	require.True(t, p.ErrorCode == 0 && p.HighWatermark == 4 && len(p.RecordBatches) == 0, "%+v", p)
}

// A member whose connection is muted for longer than its session timeout stays in its group.
func TestThrottledMemberKeepsItsPlace(t *testing.T) {
	t.Parallel()
	_, c := startWithQuota(t, "producer_byte_rate", 1)
	join := &kmsg.JoinGroupRequest{Version: 3, Group: "g", SessionTimeoutMillis: 6000, RebalanceTimeoutMillis: 6000, ProtocolType: "p", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}}}
	var member *kmsg.JoinGroupResponse
	brokertest.Eventually(t, func() bool {
		brokertest.Request[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		member = brokertest.Request[*kmsg.JoinGroupResponse](c, join)
		return member.ErrorCode == 0
	})
	require.Zero(t, brokertest.Request[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{Group: "g", Generation: member.Generation, MemberID: member.MemberID}).ErrorCode)
	require.Greater(t, brokertest.Request[*kmsg.ProduceResponse](c, produceBytes(100)).ThrottleMillis, join.SessionTimeoutMillis)
	beat := brokertest.Request[*kmsg.HeartbeatResponse](c, &kmsg.HeartbeatRequest{Version: 3, Group: "g", Generation: member.Generation, MemberID: member.MemberID})
	require.Zero(t, beat.ErrorCode)
	require.Zero(t, beat.ThrottleMillis)
}

func TestMutationQuota(t *testing.T) {
	t.Parallel()
	b, admin := startWithQuota(t, "controller_mutation_rate", 0.001)
	create := func(version int16, name string) *kmsg.CreateTopicsResponse {
		return brokertest.Request[*kmsg.CreateTopicsResponse](brokertest.Dial(t, b), brokertest.CreateTopicsRequest(version, brokertest.NewTopic(name, 1, nil)))
	}
	grow := &kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}}
	drop := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}
	for i, charged := range []kmsg.Request{brokertest.CreateTopicsRequest(6, brokertest.NewTopic("a", 1, nil)), grow, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"a"}}} {
		setQuota(t, admin, "client-id", "controller_mutation_rate", 0.002+float64(i)/1000) // forgives the debt
		ms, _ := brokertest.Request[kmsg.Response](brokertest.Dial(t, b), charged).(kmsg.ThrottleResponse).Throttle()
		require.Positive(t, ms, "%T", charged)
		require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, create(6, "b").Topics[0].ErrorCode)
	}
	require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, brokertest.Request[*kmsg.CreatePartitionsResponse](brokertest.Dial(t, b), grow).Topics[0].ErrorCode)
	require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, brokertest.Request[*kmsg.DeleteTopicsResponse](brokertest.Dial(t, b), drop).Topics[0].ErrorCode)
	auto := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, brokertest.Request[*kmsg.MetadataResponse](brokertest.Dial(t, b), auto).Topics[0].ErrorCode)
	old := create(5, "b")
	require.True(t, old.Topics[0].ErrorCode == 0 && old.ThrottleMillis > 0, "an old version is only delayed")
}

func TestRequestTimeQuota(t *testing.T) {
	t.Parallel()
	_, c := startWithQuota(t, "request_percentage", 0.00001)
	start, req := time.Now(), &kmsg.MetadataRequest{Version: 9}
	require.LessOrEqual(t, brokertest.Request[*kmsg.MetadataResponse](c, req).ThrottleMillis, int32(1000))
	brokertest.Request[*kmsg.MetadataResponse](c, req)
	require.GreaterOrEqual(t, time.Since(start), time.Second)
}

func TestConnectionQuota(t *testing.T) {
	t.Parallel()
	b, admin := brokertest.StartAndDial(t, brokertest.Small)
	setQuota(t, admin, "ip=127.0.0.1", "connection_creation_rate", 1)
	start, conns, served := time.Now(), make([]*brokertest.Conn, 50), 0
	for i := range conns {
		conns[i] = brokertest.Dial(t, b)
		conns[i].Send(kmsg.NewPtrApiVersionsRequest())
	}
	for _, c := range conns {
		if _, err := c.TryReadFrame(); err == nil {
			served++
		}
	}
	require.GreaterOrEqual(t, served, 11)
	require.LessOrEqual(t, float64(served), 11+time.Since(start).Seconds())
	setQuota(t, admin, "ip=127.0.0.1", "connection_creation_rate", removeQuota) // open connections are not affected
	require.Empty(t, allQuotas(t, brokertest.Dial(t, b)))
}
