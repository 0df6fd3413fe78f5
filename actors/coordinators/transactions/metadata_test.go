package transactions

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/cluster/shardfsm"
	"chronik/cluster/txnfsm"
)

// laggingNode has not applied yet that topic "t" was deleted and created again.
type laggingNode struct {
	image, current *metafsm.Image
	confirmed      int
}

func newLaggingNode(t *testing.T) *laggingNode {
	t.Helper()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n", ReplicaID: 1}}})
	apply(&metafsm.RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: metafsm.MaxLevel, ID: 1})
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Factor: 1, Nodes: []int32{1}})
	apply(&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{1}, Factor: 1, Shards: []uint64{2}})
	n := &laggingNode{image: m.Image()}
	apply(&metafsm.DeleteTopic{Name: "t"})
	apply(&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{2}, Factor: 1, Shards: []uint64{2}})
	n.current = m.Image()
	return n
}

func (n *laggingNode) metadata() Metadata {
	return Metadata{
		Image: func() *metafsm.Image { return n.image },
		Confirm: func(context.Context) error {
			n.image = n.current
			n.confirmed++
			return nil
		},
	}
}

// marksNewTopic reports whether a marker for "t" reaches the topic that exists now. The partition of
// the deleted one is still open and accepts markers.
func (n *laggingNode) marksNewTopic(ctx context.Context) (reached bool) {
	w := Writer{
		Metadata: n.metadata(), Each: func(_ int, do func(int)) { do(0) }, Pause: func(context.Context) bool { return false },
		Send: func(_ context.Context, _ uint64, markers []entry.Marker) ([]shardfsm.Code, error) {
			reached = markers[0].Partition == n.current.Topic("t").Partitions[0].ID
			return []shardfsm.Code{shardfsm.CodeOK}, nil
		},
	}
	w.Write(ctx, &txnfsm.Markers{Partitions: []txnfsm.TopicPartition{{Topic: "t"}}}, func([]txnfsm.TopicPartition) {})
	return reached
}

func TestMarkerReachesARecreatedTopic(t *testing.T) {
	t.Parallel()
	n := newLaggingNode(t)
	require.False(t, n.marksNewTopic(t.Context()))
	add := &kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{
		{Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0}}}},
	}}
	for range 2 {
		require.NoError(t, n.metadata().CatchUp(t.Context(), add, TopicIDs(n.current, add)))
	}
	require.True(t, n.marksNewTopic(t.Context()))
	require.Equal(t, 1, n.confirmed, "nodes that agree do not ask the metadata shard")
}

func TestMarkerReachesARecreatedTopicAfterAFailover(t *testing.T) {
	t.Parallel()
	n := newLaggingNode(t)
	var takeover Takeover
	for _, epoch := range []int32{0, 0, 4, 4} {
		takeover.Once(epoch, func() { require.NoError(t, n.metadata().Confirm(t.Context())) })
		require.True(t, n.marksNewTopic(t.Context()))
	}
	require.Equal(t, 2, n.confirmed, "once for each epoch")
}
