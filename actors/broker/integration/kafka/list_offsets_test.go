package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// recordsAt returns a batch with one record per timestamp.
func recordsAt(t *testing.T, timestamps ...int64) []byte {
	t.Helper()
	b := batch.NewBuilder(batch.Options{})
	for _, ts := range timestamps {
		require.NoError(t, b.Append(ts, nil, []byte("value")))
	}
	built, err := b.Build()
	require.NoError(t, err)
	return built
}

func listOffset(r *brokertest.Conn, version int16, topic string, timestamp int64) *kmsg.ListOffsetsResponseTopicPartition {
	req := kmsg.NewPtrListOffsetsRequest()
	req.SetVersion(version)
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = topic
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	rt.Partitions = append(rt.Partitions, p)
	req.Topics = append(req.Topics, rt)
	return &brokertest.Request[*kmsg.ListOffsetsResponse](r, req).Topics[0].Partitions[0]
}

// Goal: every kind of timestamp is answered as Kafka answers it for a topic without
// tiered storage, from the version on that has it. Method: all kinds in all versions,
// on a log whose start was moved and whose largest timestamp is not the last.
func TestListOffsetsOfEveryKind(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopic("t", nil)
	r.CreateTopic("empty", nil)
	now := time.Now().UnixMilli()
	require.Zero(t, r.Produce("t", 0, recordsAt(t, now-9000, now-8000, now-1000)).ErrorCode)
	require.Zero(t, r.Produce("t", 0, recordsAt(t, now-2000)).ErrorCode)
	epoch := batch.Batch(r.Fetch("t", 0, 0, 0).RecordBatches).LeaderEpoch()
	cut := kmsg.NewPtrDeleteRecordsRequest()
	cut.TimeoutMillis = 15_000
	cut.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}
	require.Zero(t, brokertest.Request[*kmsg.DeleteRecordsResponse](r, cut).Topics[0].Partitions[0].ErrorCode)

	for _, c := range []struct {
		name                   string
		asked                  int64
		from                   int16 // the first version that has it
		offset, timestamp      int64
		epoch                  int32
		offsetIfEmpty, tsEmpty int64
	}{
		{"latest", -1, 1, 4, -1, epoch, 0, -1},
		{"earliest", -2, 1, 1, -1, epoch, 0, -1},
		{"largest timestamp", -3, 7, 2, now - 1000, epoch, -1, -1},
		{"earliest local", -4, 8, 1, -1, epoch, 0, -1},
		{"latest tiered", -5, 9, -1, -1, -1, -1, -1},
		{"earliest pending upload", -6, 11, -1, -1, -1, -1, -1},
		{"unknown", -7, 12, 0, 0, 0, 0, 0},
		{"a time before all", 0, 1, 1, now - 8000, epoch, -1, -1},
		{"a time between", now - 5000, 1, 2, now - 1000, epoch, -1, -1},
		{"a time after all", now, 1, -1, -1, -1, -1, -1},
	} {
		for v := int16(1); v <= 11; v++ {
			got := listOffset(r, v, "t", c.asked)
			if v < c.from {
				require.Equal(t, kerr.UnsupportedVersion.Code, got.ErrorCode, "%s in v%d", c.name, v)
				require.EqualValues(t, -1, got.Offset)
				continue
			}
			require.Zero(t, got.ErrorCode, "%s in v%d", c.name, v)
			require.Equal(t, c.offset, got.Offset, "%s in v%d", c.name, v)
			require.Equal(t, c.timestamp, got.Timestamp, "%s in v%d", c.name, v)
			if v >= 4 {
				require.Equal(t, c.epoch, got.LeaderEpoch, "%s in v%d", c.name, v)
			}
			got = listOffset(r, v, "empty", c.asked)
			require.Zero(t, got.ErrorCode, "%s in v%d", c.name, v)
			require.Equal(t, c.offsetIfEmpty, got.Offset, "%s in v%d, empty", c.name, v)
			require.Equal(t, c.tsEmpty, got.Timestamp, "%s in v%d, empty", c.name, v)
		}
	}
}

// Goal: a consumer finds out from OffsetForLeaderEpoch how much of what it read is
// still there (KIP-320). Method: a restart brings a second epoch, and every epoch
// around the two is asked for.
func TestOffsetForLeaderEpoch(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk))
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("a", "b")).ErrorCode)
	first := listOffset(r, 4, "t", -1).LeaderEpoch
	brokertest.Stop(t, b)
	b = brokertest.Start(t, brokertest.OnFS(disk))
	defer brokertest.Stop(t, b)
	r = brokertest.Dial(t, b)
	second := listOffset(r, 4, "t", -1).LeaderEpoch
	require.Greater(t, second, first)

	end := func(version int16, partition, current, epoch int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.SetVersion(version)
		rt := kmsg.NewOffsetForLeaderEpochRequestTopic()
		rt.Topic = "t"
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = partition, current, epoch
		rt.Partitions = append(rt.Partitions, p)
		req.Topics = append(req.Topics, rt)
		return brokertest.Request[*kmsg.OffsetForLeaderEpochResponse](r, req).Topics[0].Partitions[0]
	}
	require.EqualValues(t, 2, end(4, 0, second, second).EndOffset, "an epoch without records ends at the log's end")
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("c")).ErrorCode)
	for v := int16(2); v <= 4; v++ {
		for _, c := range []struct {
			partition, current, asked int32
			want                      *kerr.Error
			epoch                     int32
			offset                    int64
		}{
			{0, -1, first, nil, first, 2},
			{0, second, first, nil, first, 2},
			{0, second, second, nil, second, 3},
			{0, second, first - 1, nil, first - 1, 0},
			{0, second, second + 1, nil, -1, -1},
			{0, second, -1, nil, -1, -1},
			{0, first, first, kerr.FencedLeaderEpoch, -1, -1},
			{0, second + 1, first, kerr.UnknownLeaderEpoch, -1, -1},
			{1, -1, first, kerr.UnknownTopicOrPartition, -1, -1},
		} {
			got := end(v, c.partition, c.current, c.asked)
			if c.want != nil {
				require.Equal(t, c.want, kerr.ErrorForCode(got.ErrorCode), "v%d %+v", v, c)
			} else {
				require.Zero(t, got.ErrorCode, "v%d %+v", v, c)
			}
			require.Equal(t, c.epoch, got.LeaderEpoch, "v%d %+v", v, c)
			require.Equal(t, c.offset, got.EndOffset, "v%d %+v", v, c)
		}
	}
}
