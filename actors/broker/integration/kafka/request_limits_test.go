package kafka_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// leastMemory gives a node no more memory than it needs.
func leastMemory(c *broker.Config) { c.MemoryBytes, c.OffsetsPartitions = broker.MinMemoryBytes, 1 }

// Goal: no client keeps others waiting, whatever it leaves undone, and at the end nothing of
// it is held. Method: requests in part, consumers of many partitions, members of a group that
// does not meet and unread answers, more than there is memory for; then somebody else, with
// all of them still there at the end.
func TestNobodyWaitsForOthersClients(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	b, good := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), leastMemory)
	const wide = 3000
	good.CreateTopics(brokertest.NewTopic("wide", wide, nil), brokertest.NewTopic("t", 1, nil))
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group, beat.MemberID = "g", "nobody"
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "g"
	brokertest.Eventually(t, func() bool {
		return brokertest.Request[*kmsg.FindCoordinatorResponse](good, find).ErrorCode == 0 &&
			brokertest.Request[*kmsg.HeartbeatResponse](good, beat).ErrorCode == kerr.UnknownMemberID.Code
	})

	for range 40 {
		part := brokertest.Dial(t, b)
		part.Write(binary.BigEndian.AppendUint32(nil, 1<<20))
		part.Write(make([]byte, 50_000))
	}
	fetch := brokertest.FetchRequest("wide", 0, 0, time.Hour)
	for i := int32(1); i < wide; i++ {
		p := fetch.Topics[0].Partitions[0]
		p.Partition = i
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, p)
	}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "g", "consumer", 60_000, 60_000
	protocol := kmsg.NewJoinGroupRequestProtocol()
	protocol.Name, protocol.Metadata = "range", make([]byte, 100_000)
	join.Protocols = append(join.Protocols, protocol)
	metadata := kmsg.NewPtrMetadataRequest()
	for range 60 {
		brokertest.Dial(t, b).Send(fetch)
		brokertest.Dial(t, b).Send(join)
		brokertest.Dial(t, b).Send(metadata)
	}
	for range 3 {
		for _, size := range []int{10, 500_000} {
			require.Zero(t, good.Produce("t", 0, brokertest.Batch(string(make([]byte, size)))).ErrorCode)
		}
		require.NotEmpty(t, good.Fetch("t", 0, 0, 0).RecordBatches)
	}
	require.Positive(t, brokertest.Inspect(b).HeldRequestBytes())
}

// Goal: a producer is told that its request is longer than the node takes. Method: a batch
// that its topic allows; the connection goes on.
func TestTooLongRequestIsAnswered(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), leastMemory)
	r.CreateTopic("films", map[string]string{"max.message.bytes": "60000000"})
	got := r.Produce("films", 0, make([]byte, 40_000_000))
	require.Equal(t, kerr.MessageTooLarge.Code, got.ErrorCode)
	require.Zero(t, r.Produce("films", 0, brokertest.Batch("x")).ErrorCode)
}
