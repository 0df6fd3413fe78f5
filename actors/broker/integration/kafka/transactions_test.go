package kafka_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Goal: who reads committed records gets all of a committed transaction and nothing of an
// aborted one, in the order of the log, also after a restart.
func TestCommittedTransactionsAreRead(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	mem := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(mem))
	admin := brokertest.Client(t, b)
	_, err := kadm.NewClient(admin).CreateTopic(ctx, 1, 1, nil, "t")
	require.NoError(t, err)
	producer := brokertest.Client(t, b, kgo.TransactionalID("one"), kgo.DefaultProduceTopic("t"))
	var want []string
	for i := range 6 {
		require.NoError(t, producer.BeginTransaction())
		for j := range 3 {
			value := fmt.Sprintf("%d/%d", i, j)
			require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
			if i%2 == 1 {
				want = append(want, value)
			}
		}
		begin := time.Now()
		require.NoError(t, producer.EndTransaction(ctx, kgo.TransactionEndTry(i%2 == 1)))
		t.Log("ended in", time.Since(begin))
	}
	for range 2 {
		reader := brokertest.Client(t, b, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		require.Equal(t, want, brokertest.PollValues(ctx, t, reader, len(want)))
		brokertest.Stop(t, b)
		b = brokertest.Start(t, brokertest.OnFS(mem))
	}
	brokertest.Stop(t, b)
}

// initProducer asks for a transactional id as version 5 does.
func initProducer(r *brokertest.Conn, id string, timeoutMs int32) *kmsg.InitProducerIDResponse {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis = 5, &id, timeoutMs
	req.ProducerID, req.ProducerEpoch = -1, -1
	return brokertest.Request[*kmsg.InitProducerIDResponse](r, req)
}

func endTxn(r *brokertest.Conn, version int16, id string, pid int64, epoch int16, commit bool) *kmsg.EndTxnResponse {
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = version, id, pid, epoch, commit
	return brokertest.Request[*kmsg.EndTxnResponse](r, req)
}

// writeIn produces one record within a transaction.
func writeIn(r *brokertest.Conn, version int16, id string, pid int64, epoch int16, seq int32) int16 {
	b := batch.NewBuilder(batch.Options{Transactional: true, Producer: &batch.Producer{ID: pid, Epoch: epoch, BaseSequence: seq}})
	if err := b.Append(time.Now().UnixMilli(), nil, []byte("v")); err != nil {
		panic(err)
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.TransactionID, req.Acks, req.TimeoutMillis = version, &id, -1, 5000
	topic, p := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	topic.Topic, p.Records = "t", slices.Clone(built)
	if version >= 13 {
		describe := kmsg.NewPtrMetadataRequest()
		describe.Version, describe.Topics = 12, []kmsg.MetadataRequestTopic{{Topic: &topic.Topic}}
		topic.TopicID = brokertest.Request[*kmsg.MetadataResponse](r, describe).Topics[0].TopicID
	}
	topic.Partitions = append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	return brokertest.Request[*kmsg.ProduceResponse](r, req).Topics[0].Partitions[0].ErrorCode
}

// addTo adds partition 0 of "t" to a transaction, as old clients do.
func addTo(r *brokertest.Conn, version int16, id string, pid int64, epoch int16) int16 {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = version, id, pid, epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	return brokertest.Request[*kmsg.AddPartitionsToTxnResponse](r, req).Topics[0].Partitions[0].ErrorCode
}

// commitIn commits an offset of group "g" within a transaction.
func commitIn(r *brokertest.Conn, version int16, id string, pid int64, epoch int16, offset int64) int16 {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorKeys = 4, []string{"g"}
	brokertest.Request[*kmsg.FindCoordinatorResponse](r, find)
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.Version, req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = version, id, "g", pid, epoch
	req.Generation = -1
	topic, part := kmsg.NewTxnOffsetCommitRequestTopic(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
	topic.Topic, part.Offset = "t", offset
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	return brokertest.Request[*kmsg.TxnOffsetCommitResponse](r, req).Topics[0].Partitions[0].ErrorCode
}

// ends returns the last stable offset and the end of partition 0 of "t".
func ends(r *brokertest.Conn) (stable, end int64) {
	at := func(isolation int8) int64 {
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.IsolationLevel = 5, isolation
		topic, p := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
		topic.Topic, p.Timestamp = "t", -1
		topic.Partitions = append(topic.Partitions, p)
		req.Topics = append(req.Topics, topic)
		return brokertest.Request[*kmsg.ListOffsetsResponse](r, req).Topics[0].Partitions[0].Offset
	}
	return at(1), at(0)
}

// coordinated waits until the coordinators of transactions serve.
func coordinated(t *testing.T, r *brokertest.Conn, id string) {
	t.Helper()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorType, find.CoordinatorKeys = 4, 1, []string{id}
	brokertest.Eventually(t, func() bool {
		return brokertest.Request[*kmsg.FindCoordinatorResponse](r, find).Coordinators[0].ErrorCode == 0 && initProducer(r, id, 60_000).ErrorCode == 0
	})
}

// Goal: another producer of the same id fences the first one everywhere, with the code that
// the first one's version knows, and its open transaction leaves nothing behind. Section by
// section: produce, end, of both generations of clients.
func TestSecondProducerFencesTheFirst(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	coordinated(t, r, "x")
	first := initProducer(r, "x", 60_000)
	require.Zero(t, first.ErrorCode)
	require.Zero(t, writeIn(r, 12, "x", first.ProducerID, first.ProducerEpoch, 0))
	stable, end := ends(r)
	require.Equal(t, []int64{0, 1}, []int64{stable, end})

	require.Equal(t, kerr.ConcurrentTransactions.Code, initProducer(r, "x", 60_000).ErrorCode, "its transaction is aborted first")
	var second *kmsg.InitProducerIDResponse
	brokertest.Eventually(t, func() bool {
		second = initProducer(r, "x", 60_000)
		return second.ErrorCode == 0
	})
	require.Equal(t, first.ProducerID, second.ProducerID)
	require.Greater(t, second.ProducerEpoch, first.ProducerEpoch)
	stable, end = ends(r)
	require.Equal(t, []int64{2, 2}, []int64{stable, end}, "a record and its marker")

	for _, version := range []int16{7, 10, 11, 12, 13} {
		require.Equal(t, kerr.InvalidProducerEpoch.Code, writeIn(r, version, "x", first.ProducerID, first.ProducerEpoch, 1), "produce %d", version)
	}
	require.Equal(t, kerr.ProducerFenced.Code, endTxn(r, 5, "x", first.ProducerID, first.ProducerEpoch, true).ErrorCode)
	require.Equal(t, kerr.ProducerFenced.Code, endTxn(r, 3, "x", first.ProducerID, first.ProducerEpoch, true).ErrorCode)
	require.Equal(t, kerr.InvalidProducerEpoch.Code, endTxn(r, 1, "x", first.ProducerID, first.ProducerEpoch, true).ErrorCode)
	for version, want := range map[int16]*kerr.Error{1: kerr.InvalidProducerEpoch, 3: kerr.ProducerFenced} {
		require.Equal(t, want.Code, addTo(r, version, "x", first.ProducerID, first.ProducerEpoch), "add %d", version)
	}
	for _, version := range []int16{3, 5} {
		brokertest.Eventually(t, func() bool { // its coordinator may have to be made
			return commitIn(r, version, "x", first.ProducerID, first.ProducerEpoch, 1) == kerr.InvalidProducerEpoch.Code
		}, "offsets %d", version)
	}
	_, end = ends(r)
	require.Equal(t, int64(2), end)
}

// Goal: a transaction that its producer forgets is aborted in its time; the producer is
// fenced, and the id can be used again.
func TestForgottenTransactionsAreAborted(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	coordinated(t, r, "x")
	p := initProducer(r, "x", 50)
	require.Zero(t, writeIn(r, 12, "x", p.ProducerID, p.ProducerEpoch, 0))
	brokertest.Eventually(t, func() bool {
		stable, end := ends(r)
		return stable == 2 && end == 2
	})
	require.NotZero(t, endTxn(r, 5, "x", p.ProducerID, p.ProducerEpoch, true).ErrorCode)
	require.Equal(t, kerr.InvalidProducerEpoch.Code, writeIn(r, 12, "x", p.ProducerID, p.ProducerEpoch, 1))
	again := initProducer(r, "x", 60_000)
	require.Zero(t, again.ErrorCode)
	require.Zero(t, writeIn(r, 12, "x", again.ProducerID, again.ProducerEpoch, 0))
	require.Zero(t, endTxn(r, 5, "x", again.ProducerID, again.ProducerEpoch, true).ErrorCode)
}

// Goal: a batch that arrives after the end of its transaction opens none that nobody would
// end, whatever the client's version is (KIP-890). Old clients keep their epoch, so only the
// question to the coordinator tells.
func TestLateBatchesOpenNoTransaction(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	coordinated(t, r, "x")
	for version, want := range map[int16]*kerr.Error{7: kerr.InvalidTxnState, 10: kerr.InvalidTxnState, 11: kerr.TransactionAbortable} {
		p := initProducer(r, "x", 60_000)
		require.Equal(t, want.Code, writeIn(r, version, "x", p.ProducerID, p.ProducerEpoch, 0), "nothing was added")
		require.Zero(t, addTo(r, 3, "x", p.ProducerID, p.ProducerEpoch))
		require.Zero(t, writeIn(r, version, "x", p.ProducerID, p.ProducerEpoch, 0))
		require.Zero(t, endTxn(r, 3, "x", p.ProducerID, p.ProducerEpoch, true).ErrorCode)
		brokertest.Eventually(t, func() bool {
			code := writeIn(r, version, "x", p.ProducerID, p.ProducerEpoch, 1)
			return code == want.Code
		}, "produce %d", version)
		require.Zero(t, endTxn(r, 3, "x", p.ProducerID, p.ProducerEpoch, true).ErrorCode, "asked again")
		require.Equal(t, kerr.InvalidTxnState.Code, endTxn(r, 3, "x", p.ProducerID, p.ProducerEpoch, false).ErrorCode)
		stable, end := ends(r)
		require.Equal(t, end, stable)
	}
	// A new client's epoch has risen with the end of its transaction, which is told at once.
	for _, version := range []int16{12, 13} {
		var p *kmsg.InitProducerIDResponse
		brokertest.Eventually(t, func() bool {
			p = initProducer(r, "x", 60_000)
			return p.ErrorCode == 0
		})
		require.Zero(t, writeIn(r, version, "x", p.ProducerID, p.ProducerEpoch, 0))
		require.Zero(t, endTxn(r, 5, "x", p.ProducerID, p.ProducerEpoch, false).ErrorCode)
		brokertest.Eventually(t, func() bool {
			code := writeIn(r, version, "x", p.ProducerID, p.ProducerEpoch, 1)
			return code == kerr.InvalidProducerEpoch.Code
		}, "produce %d", version)
		stable, end := ends(r)
		require.Equal(t, end, stable)
	}
}

// Goal: admins see who has transactions, what hangs and since when, and can end it.
func TestAdminsSeeAndEndTransactions(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	coordinated(t, r, "x")
	p := initProducer(r, "x", 60_000)
	require.Zero(t, writeIn(r, 12, "x", p.ProducerID, p.ProducerEpoch, 0))

	admin := kadm.NewClient(brokertest.Client(t, b))
	list, err := admin.ListTransactions(ctx, nil, []string{"Ongoing"})
	require.NoError(t, err)
	require.Equal(t, []string{"x"}, list.TransactionalIDs())
	described, err := admin.DescribeTransactions(ctx, "x", "y")
	require.NoError(t, err)
	require.Equal(t, kadm.TopicsSet{"t": {0: {}}}, described["x"].Topics)
	require.ErrorIs(t, described["y"].Err, kerr.TransactionalIDNotFound)
	producers, err := admin.DescribeProducers(ctx, kadm.TopicsSet{"t": {0: {}}})
	require.NoError(t, err)
	open := producers["t"].Partitions[0].ActiveProducers[p.ProducerID]
	require.Equal(t, int64(0), open.CurrentTxnStartOffset)
	require.Equal(t, p.ProducerEpoch, open.ProducerEpoch)

	_, err = admin.WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, CoordinatorEpoch: 0, Topics: kadm.TopicsSet{"t": {0: {}}},
	})
	require.NoError(t, err)
	stable, end := ends(r)
	require.Equal(t, []int64{2, 2}, []int64{stable, end})
}

// Goal: a topic that is deleted in the middle of a transaction holds up neither its end nor
// the next one.
func TestTopicIsDeletedInsideATransaction(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	r.CreateTopic("gone", nil)
	producer := brokertest.Client(t, b, kgo.TransactionalID("x"))
	for i, topics := range [][]string{{"t", "gone"}, {"t"}} {
		require.NoError(t, producer.BeginTransaction())
		for _, topic := range topics {
			require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
		}
		if i == 0 {
			_, err := kadm.NewClient(brokertest.Client(t, b)).DeleteTopic(ctx, "gone")
			require.NoError(t, err)
		}
		require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))
		brokertest.Eventually(t, func() bool {
			stable, end := ends(r)
			return stable == end && end == int64(2*i+2)
		})
	}
}

// Goal: a group's offsets are committed with the records or not at all, and who asks for
// stable ones waits for the outcome, also after a restart in between.
func TestOffsetsAreCommittedWithTheTransaction(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(mem))
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	coordinated(t, r, "x")
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.Version, find.CoordinatorKeys = 4, []string{"g"}
	fetch := func() (int64, int16) {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Version, req.RequireStable, req.Groups = 8, true, []kmsg.OffsetFetchRequestGroup{{
			Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}},
		}}
		var got kmsg.OffsetFetchResponseGroup
		brokertest.Eventually(t, func() bool {
			brokertest.Request[*kmsg.FindCoordinatorResponse](r, find)
			got = brokertest.Request[*kmsg.OffsetFetchResponse](r, req).Groups[0]
			return got.ErrorCode == 0
		})
		return got.Topics[0].Partitions[0].Offset, got.Topics[0].Partitions[0].ErrorCode
	}
	fetch()
	want := int64(-1)
	for i, commit := range []bool{false, true, false, true} {
		p := initProducer(r, "x", 60_000)
		require.Zero(t, p.ErrorCode)
		require.Zero(t, commitIn(r, 5, "x", p.ProducerID, p.ProducerEpoch, int64(100+i)))
		_, code := fetch()
		require.Equal(t, kerr.UnstableOffsetCommit.Code, code)
		if i >= 2 {
			brokertest.Stop(t, b)
			b = brokertest.Start(t, brokertest.OnFS(mem))
			r = brokertest.Dial(t, b)
			_, code = fetch()
			require.Equal(t, kerr.UnstableOffsetCommit.Code, code, "it is still open")
		}
		brokertest.Eventually(t, func() bool {
			return endTxn(r, 5, "x", p.ProducerID, p.ProducerEpoch, commit).ErrorCode == 0
		})
		if commit {
			want = int64(100 + i)
		}
		brokertest.Eventually(t, func() bool {
			got, code := fetch()
			return code == 0 && got == want
		}, "%d", i)
	}
	brokertest.Stop(t, b)
}

// Goal (R22): however many partitions of a shard a transaction has written to, its markers take
// one entry and one sync.
func TestMarkersOfAShardTakeOneEntry(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.DataShardsPerNode = 1 })
	const partitions = 50
	r.CreateTopics(brokertest.NewTopic("t", partitions, nil))
	coordinated(t, r, "x")
	producer := brokertest.Client(t, b, kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, producer.BeginTransaction())
	var all []*kgo.Record
	for p := range int32(partitions) {
		all = append(all, &kgo.Record{Partition: p, Value: []byte("v")})
	}
	require.NoError(t, producer.ProduceSync(ctx, all...).FirstErr())
	before := brokertest.Inspect(b).Entries()
	require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))
	brokertest.Eventually(t, func() bool {
		stable, end := ends(r)
		return stable == end
	})
	require.Less(t, brokertest.Inspect(b).Entries()-before, uint64(10), "the decision, the markers, the end, and what the node does by itself")
}

// Goal: a partition that moves to another shard while its transactions end gets each marker once,
// and consumers see what was committed.
func TestPartitionMovesWhileTransactionsEnd(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.DataShardsPerNode = 2 })
	r.CreateTopic("t", nil)
	coordinated(t, r, "x")
	producer := brokertest.Client(t, b, kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	var want []string
	from := brokertest.Inspect(b).ShardOf("t")
	for i := 0; i < 6 || brokertest.Inspect(b).ShardOf("t") == from; i++ {
		require.NoError(t, producer.BeginTransaction())
		value := fmt.Sprint(i)
		require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
		if i == 2 {
			require.NoError(t, brokertest.Inspect(b).BeginMove(ctx, "t", brokertest.Inspect(b).OtherShard("t")))
		}
		require.NoError(t, producer.EndTransaction(ctx, kgo.TransactionEndTry(i%3 > 0)))
		if i%3 > 0 {
			want = append(want, value)
		}
	}
	reader := brokertest.Client(t, b, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	require.Equal(t, want, brokertest.PollValues(ctx, t, reader, len(want)))
	brokertest.Eventually(t, func() bool {
		stable, end := ends(r)
		return stable == end
	})
}

// Goal: the settings of transactions can be changed while a broker runs, and hold from then on.
func TestTransactionSettingsAreDynamic(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	coordinated(t, r, "x")
	admin := kadm.NewClient(brokertest.Client(t, b))
	set := func(value string) error {
		resp, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "transaction.max.timeout.ms", Value: &value}}, b.NodeID())
		require.NoError(t, err)
		return resp[0].Err
	}
	require.ErrorIs(t, set("0"), kerr.InvalidRequest)
	require.NoError(t, set("5000"))
	brokertest.Eventually(t, func() bool { return initProducer(r, "x", 60_000).ErrorCode == kerr.InvalidTransactionTimeout.Code })
	require.Zero(t, initProducer(r, "x", 5000).ErrorCode)
	configs, err := admin.DescribeBrokerConfigs(ctx, b.NodeID())
	require.NoError(t, err)
	for _, c := range configs[0].Configs {
		if c.Key == "transaction.max.timeout.ms" {
			require.Equal(t, "5000", c.MaybeValue())
		}
	}
}

// Goal: a producer that begins its next transaction at once is not refused while the markers of the
// last one are on their way to many partitions. Method: a client that never repeats a record. Only
// markers that take longer than a request is held back for them, as on a busy machine, excuse a refusal.
func TestNextTransactionOfManyPartitionsIsNotRefused(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	b := brokertest.Start(t)
	defer brokertest.Stop(t, b)
	ctx := brokertest.Context(t)
	opts := []kgo.Opt{kgo.TransactionalID("t"), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(), kgo.RecordRetries(0)}
	cl := brokertest.Client(t, b, opts...)
	const partitions, heldBack = 50, 100 * time.Millisecond
	brokertest.MustCreateTopic(ctx, t, cl, partitions, 1, "t")
	var ended time.Time
	for committed := 0; committed < 100; {
		require.NoError(t, cl.BeginTransaction())
		var refused atomic.Pointer[error]
		for p := range int32(partitions) {
			cl.Produce(ctx, &kgo.Record{Partition: p, Value: []byte("v")}, func(_ *kgo.Record, err error) {
				if err != nil {
					refused.Store(&err)
				}
			})
		}
		require.NoError(t, cl.Flush(ctx))
		if err := refused.Load(); err != nil {
			require.Greater(t, time.Since(ended), heldBack, "refused: %v", *err)
			t.Logf("refused after %s", time.Since(ended))
			cl = brokertest.Client(t, b, opts...)
			continue
		}
		ended = time.Now()
		require.NoError(t, cl.EndTransaction(ctx, kgo.TryCommit))
		committed++
	}
}
