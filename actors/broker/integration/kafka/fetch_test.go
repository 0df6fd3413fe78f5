package kafka_test

import (
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// fetchAll asks for partitions of topic "t" from their offsets on.
func fetchAll(offsets map[int32]int64) *kmsg.FetchRequest {
	req := brokertest.FetchRequest("t", 0, 0, 0)
	rt := &req.Topics[0]
	p := rt.Partitions[0]
	rt.Partitions = nil
	for index := range int32(16) {
		if offset, ok := offsets[index]; ok {
			p.Partition, p.FetchOffset = index, offset
			rt.Partitions = append(rt.Partitions, p)
		}
	}
	if len(rt.Partitions) == 0 {
		req.Topics = nil
	}
	return req
}

// answered returns the bytes of records per partition that a response names.
func answered(t *testing.T, resp *kmsg.FetchResponse) map[int32]int {
	t.Helper()
	require.Zero(t, resp.ErrorCode)
	out := make(map[int32]int)
	for i := range resp.Topics {
		for _, p := range resp.Topics[i].Partitions {
			require.Zero(t, p.ErrorCode)
			out[p.Partition] = len(p.RecordBatches)
		}
	}
	return out
}

// Goal: a fetch session (KIP-227) answers what is new of the partitions it has, and
// refuses what does not continue it. Method: one session from its first request to its
// end, with a fetch for everything that can happen to it.
func TestFetchSession(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopics(brokertest.NewTopic("t", 3, nil))
	fetch := func(id, epoch int32, offsets map[int32]int64, forgotten ...int32) *kmsg.FetchResponse {
		req := fetchAll(offsets)
		req.SessionID, req.SessionEpoch = id, epoch
		if len(forgotten) > 0 {
			req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: forgotten}}
		}
		return brokertest.Request[*kmsg.FetchResponse](r, req)
	}
	refused := func(want *kerr.Error, resp *kmsg.FetchResponse) {
		t.Helper()
		require.Equal(t, want, kerr.ErrorForCode(resp.ErrorCode))
		require.Zero(t, resp.SessionID)
		require.Empty(t, resp.Topics)
	}
	one := brokertest.Batch("x")
	produce := func(partition int32) { require.Zero(t, r.Produce("t", partition, one).ErrorCode) }

	made := fetch(0, 0, map[int32]int64{0: 0, 1: 0, 2: 0})
	require.Equal(t, map[int32]int{0: 0, 1: 0, 2: 0}, answered(t, made), "the first answer names all partitions")
	id := made.SessionID
	require.Positive(t, id)
	again := fetch(id, 1, nil)
	require.Empty(t, answered(t, again), "nothing is new")
	require.Equal(t, id, again.SessionID)
	produce(1)
	require.Equal(t, map[int32]int{1: len(one)}, answered(t, fetch(id, 2, nil)), "one partition has news")
	require.Equal(t, map[int32]int{1: len(one)}, answered(t, fetch(id, 3, nil)), "it stays where the client is")
	require.Empty(t, answered(t, fetch(id, 4, map[int32]int64{1: 1})))

	refused(kerr.InvalidFetchSessionEpoch, fetch(id, 4, nil))
	refused(kerr.InvalidFetchSessionEpoch, fetch(id, 6, nil))
	refused(kerr.FetchSessionIDNotFound, fetch(id+1, 1, nil))
	byID := fetchAll(nil)
	byID.SetVersion(13)
	byID.SessionID, byID.SessionEpoch = id, 5
	refused(kerr.FetchSessionTopicIDError, brokertest.Request[*kmsg.FetchResponse](r, byID))

	produce(1)
	produce(2)
	require.Equal(t, map[int32]int{2: len(one)}, answered(t, fetch(id, 5, nil, 1)), "one partition is forgotten")
	require.Equal(t, map[int32]int{1: len(one), 2: len(one)}, answered(t, fetch(id, 6, map[int32]int64{1: 1})), "and comes back")

	end := fetch(id, -1, map[int32]int64{0: 0})
	require.Equal(t, map[int32]int{0: 0}, answered(t, end), "the last request is answered in full")
	require.Zero(t, end.SessionID)
	refused(kerr.FetchSessionIDNotFound, fetch(id, 7, nil))
}

// Goal: who asks for what is removed begins anew, also if it names the epoch of its last
// record: to truncate would lead it nowhere. Method: the start of a partition moves on, and
// fetches on both sides of it name an epoch that has no records, between two that have.
func TestRemovedRecordsComeBeforeDivergence(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk))
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	for range 3 {
		require.Zero(t, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
	}
	epoch := batch.Batch(r.Fetch("t", 0, 0, 0).RecordBatches).LeaderEpoch()
	cut := kmsg.NewPtrDeleteRecordsRequest()
	cut.TimeoutMillis = 15_000
	cut.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}}}
	require.Zero(t, brokertest.Request[*kmsg.DeleteRecordsResponse](r, cut).Topics[0].Partitions[0].ErrorCode)
	for range 2 { // each start is an epoch
		brokertest.Stop(t, b)
		b = brokertest.Start(t, brokertest.OnFS(disk))
	}
	defer func() { brokertest.Stop(t, b) }()
	r = brokertest.Dial(t, b)
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
	fetch := func(offset int64) *kmsg.FetchResponseTopicPartition {
		req := brokertest.FetchRequest("t", 0, offset, 0)
		req.SetVersion(12)
		req.Topics[0].Partitions[0].LastFetchedEpoch = epoch + 1
		return &brokertest.Request[*kmsg.FetchResponse](r, req).Topics[0].Partitions[0]
	}
	diverged := fetch(2)
	require.Zero(t, diverged.ErrorCode)
	require.Equal(t, epoch, diverged.DivergingEpoch.Epoch)
	require.EqualValues(t, 3, diverged.DivergingEpoch.EndOffset)
	require.Equal(t, kerr.OffsetOutOfRange.Code, fetch(1).ErrorCode)
}

// Goal: a fetch waits for min.bytes, and no longer. Method: the second of two batches
// makes them full; then a limit that no whole number of batches fills.
func TestFetchWaitsForMinBytes(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)))
	defer brokertest.Stop(t, b)
	consumer, producer := brokertest.Dial(t, b), brokertest.Dial(t, b)
	producer.CreateTopics(brokertest.NewTopic("t", 2, nil))
	one := brokertest.Batch("x")
	req := fetchAll(map[int32]int64{0: 0, 1: 0})
	req.MinBytes, req.MaxWaitMillis = int32(2*len(one)), int32(time.Hour.Milliseconds())
	consumer.Send(req)
	for partition := range int32(2) {
		require.Zero(t, producer.Produce("t", partition, one).ErrorCode)
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.SetVersion(req.Version)
	require.NoError(t, resp.ReadFrom(consumer.ReadFrame()))
	require.Equal(t, map[int32]int{0: len(one), 1: len(one)}, answered(t, resp))

	for range 3 {
		require.Zero(t, producer.Produce("t", 0, one).ErrorCode)
	}
	size := int32(len(one))
	for _, c := range []struct{ min, all, each int32 }{
		{3*size - 1, 3*size - 1, 1 << 20}, // min.bytes are all that the response may have
		{1 << 20, 3*size - 1, 1 << 20},    // and more than that
		{3*size - 1, 1 << 20, 3*size - 1}, // all that the partition may have
	} {
		req := fetchAll(map[int32]int64{0: 0})
		req.MinBytes, req.MaxBytes, req.MaxWaitMillis = c.min, c.all, int32(time.Hour.Milliseconds())
		req.Topics[0].Partitions[0].PartitionMaxBytes = c.each
		require.Equal(t, map[int32]int{0: 2 * len(one)}, answered(t, brokertest.Request[*kmsg.FetchResponse](consumer, req)), "%+v", c)
	}
}

// A response has no more bytes of records than the request allows, in all and per
// partition, unless its first batch alone is larger (KIP-74).
func TestFetchKeepsMaxBytes(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopics(brokertest.NewTopic("t", 3, nil))
	one := brokertest.Batch("x")
	size := len(one)
	for partition := range int32(3) {
		for range 3 {
			require.Zero(t, r.Produce("t", partition, one).ErrorCode)
		}
	}
	for _, c := range []struct {
		all, each int
		want      map[int32]int
	}{
		{1 << 20, 1 << 20, map[int32]int{0: 3 * size, 1: 3 * size, 2: 3 * size}},
		{5*size - 1, 1 << 20, map[int32]int{0: 3 * size, 1: size, 2: 0}},
		{1 << 20, 2*size + 1, map[int32]int{0: 2 * size, 1: 2 * size, 2: 2 * size}},
		{1, 1 << 20, map[int32]int{0: size, 1: 0, 2: 0}},
		{1 << 20, 1, map[int32]int{0: size, 1: 0, 2: 0}},
		{0, 0, map[int32]int{0: size, 1: 0, 2: 0}},
	} {
		req := fetchAll(map[int32]int64{0: 0, 1: 0, 2: 0})
		req.MaxBytes = int32(c.all)
		for i := range req.Topics[0].Partitions {
			req.Topics[0].Partitions[i].PartitionMaxBytes = int32(c.each)
		}
		resp := brokertest.Request[*kmsg.FetchResponse](r, req)
		require.Equal(t, c.want, answered(t, resp), "limits %d and %d", c.all, c.each)
		first := batch.Batch(resp.Topics[0].Partitions[0].RecordBatches)
		require.Equal(t, size, first.Size())
		require.True(t, first[:size].VerifyCRC())
	}
}

// Goal: a response ends with what does not fit any more, and the next one begins there:
// neither is a long batch passed over for ever, nor does the broker look through all other
// partitions for a short one. Method: a session whose second partition has a long batch.
func TestFetchBeginsWithWhatDidNotFit(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopics(brokertest.NewTopic("t", 3, nil))
	short, long := brokertest.Batch("x"), brokertest.Batch(strings.Repeat("x", 1000))
	for partition, batch := range [][]byte{short, long, short} {
		require.Zero(t, r.Produce("t", int32(partition), batch).ErrorCode)
	}
	req := fetchAll(map[int32]int64{0: 0, 1: 0, 2: 0})
	req.SessionEpoch = 0
	req.MaxBytes = int32(len(short) + len(long) - 1)
	resp := brokertest.Request[*kmsg.FetchResponse](r, req)
	require.Equal(t, map[int32]int{0: len(short), 1: 0, 2: 0}, answered(t, resp))

	req.SessionID, req.SessionEpoch = resp.SessionID, 1
	req.Topics[0].Partitions = req.Topics[0].Partitions[:1]
	req.Topics[0].Partitions[0].FetchOffset = 1
	require.Equal(t, map[int32]int{1: len(long)}, answered(t, brokertest.Request[*kmsg.FetchResponse](r, req)))
}

// Goal: partitions that always have data do not keep back one whose batch is larger than the
// client takes of a partition: it comes first some time, and then it is sent (KIP-74). Method:
// a session in which such partitions lie between others, all of them with data for ever.
func TestLongBatchIsNotPassedOverForEver(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopics(brokertest.NewTopic("t", 5, nil))
	short, long := brokertest.Batch("x"), brokertest.Batch(strings.Repeat("x", 1000))
	for partition, batch := range [][]byte{short, long, short, long, short} {
		require.Zero(t, r.Produce("t", int32(partition), batch).ErrorCode)
	}
	req := fetchAll(map[int32]int64{0: 0, 1: 0, 2: 0, 3: 0, 4: 0})
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].PartitionMaxBytes = int32(len(short))
	}
	req.SessionEpoch = 0
	sent := make(map[int32]int)
	for range 6 {
		resp := brokertest.Request[*kmsg.FetchResponse](r, req)
		for partition, bytes := range answered(t, resp) {
			if bytes > 0 {
				sent[partition]++
			}
		}
		req.SessionID, req.SessionEpoch, req.Topics = resp.SessionID, req.SessionEpoch+1, nil
	}
	for partition := range int32(5) {
		require.GreaterOrEqual(t, sent[partition], 2, "partition %d of %v", partition, sent)
	}
}

// Goal: consumers that do not take their responses, as Kafka's while they process records,
// do not fill the memory with them. Method: more of them than have room, each asking for all
// there is; a response's length is read, not the rest.
func TestUnreadResponsesAreBounded(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const memory, batches, consumers = 256 << 20, 24, 16
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(c *broker.Config) { c.MemoryBytes = memory })
	r.CreateTopic("t", nil)
	long := brokertest.Batch(strings.Repeat("x", 1<<20-100))
	for range batches {
		require.Zero(t, r.Produce("t", 0, long).ErrorCode)
	}
	req := fetchAll(map[int32]int64{0: 0})
	req.MaxBytes, req.Topics[0].Partitions[0].PartitionMaxBytes = 1<<30, 1<<30
	sum := 0
	for range consumers {
		c := brokertest.Dial(t, b)
		c.Send(req)
		var size [4]byte
		_, err := io.ReadFull(c.TCP, size[:])
		require.NoError(t, err)
		got := int(binary.BigEndian.Uint32(size[:]))
		require.Greater(t, got, len(long), "each gets something")
		sum += got
	}
	require.Less(t, sum, memory/8+consumers*2<<20)
}
