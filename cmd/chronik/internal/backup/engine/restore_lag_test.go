package engine

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/backup/archive"
)

// A restore marks each topic that it creates with a committed offset. Without the mark, a second
// run could not resume, so a coordinator that has not heard of the topic yet must be asked again.
func TestRestoreWaitsForTheCoordinatorToKnowANewTopic(t *testing.T) {
	t.Parallel()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	defer fake.Close()
	fake.ControlKey(kmsg.OffsetCommit.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		req := r.(*kmsg.OffsetCommitRequest)
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{
			Topic: req.Topics[0].Topic, TopicID: req.Topics[0].TopicID,
			Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.UnknownTopicID.Code}},
		}}
		return resp, nil, true
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...))
	require.NoError(t, err)
	defer client.Close()

	r := &restorer{cluster: newCluster(client, io.Discard), marker: "marker"}
	topic := archive.Topic{Name: "orders", Partitions: make([]archive.Partition, 1)}
	require.NoError(t, r.createTopic(t.Context(), &topic))
	r.own, err = r.admin.FetchOffsets(t.Context(), r.marker)
	require.NoError(t, err)
	require.True(t, r.created(topic))
}
