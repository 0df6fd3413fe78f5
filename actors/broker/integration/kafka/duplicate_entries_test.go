package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/protocol"
	"chronik/wal/vfs"
)

// encoded is the size of an answer.
func encoded(resp kmsg.Response) int { return len(protocol.AppendResponseFrame(nil, 0, resp)) }

// Goal: naming a thing again and again makes no answer longer: a short request could
// take all memory otherwise. Method: what describes things is asked for one thing once,
// and for the same one a thousand times.
func TestAThingIsDescribedOnce(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopics(brokertest.NewTopic("t", 20, nil))
	name := "t"
	topicID := describeTopic(r, "t").TopicID
	findCoordinators(t, r)

	for _, c := range []struct {
		name string
		req  func(times int) kmsg.Request
	}{
		{"Metadata by name", func(times int) kmsg.Request {
			req := kmsg.NewPtrMetadataRequest()
			req.Version = 9
			for range times {
				req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
			}
			return req
		}},
		{"Metadata by id", func(times int) kmsg.Request {
			req := kmsg.NewPtrMetadataRequest()
			req.Version = 12
			for range times {
				req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{TopicID: topicID})
			}
			return req
		}},
		{"DescribeTopicPartitions", func(times int) kmsg.Request {
			req := kmsg.NewPtrDescribeTopicPartitionsRequest()
			for range times {
				req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
			}
			return req
		}},
		{"DescribeConfigs", func(times int) kmsg.Request {
			req := kmsg.NewPtrDescribeConfigsRequest()
			req.Version = 4
			for range times {
				req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
			}
			return req
		}},
		{"DescribeLogDirs", func(times int) kmsg.Request {
			req := kmsg.NewPtrDescribeLogDirsRequest()
			req.Version = 4
			for range times {
				req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: name, Partitions: []int32{1, 2, 3}})
			}
			return req
		}},
		{"FindCoordinator", func(times int) kmsg.Request {
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.Version = 4
			for range times {
				req.CoordinatorKeys = append(req.CoordinatorKeys, name)
			}
			return req
		}},
		{"DescribeGroups", func(times int) kmsg.Request {
			req := kmsg.NewPtrDescribeGroupsRequest()
			req.Version = 5
			for range times {
				req.Groups = append(req.Groups, name)
			}
			return req
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			once := encoded(brokertest.Request[kmsg.Response](r, c.req(1)))
			require.Greater(t, once, 20)
			require.Equal(t, once, encoded(brokertest.Request[kmsg.Response](r, c.req(1000))))
		})
	}
}

// Goal: what a request names twice is not changed, as in Kafka: nobody knows what was meant.
func TestWhatIsNamedTwiceIsNotChanged(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	created := brokertest.Request[*kmsg.CreateTopicsResponse](r, brokertest.CreateTopicsRequest(5, brokertest.NewTopic("twice", 1, nil), brokertest.NewTopic("twice", 2, nil), brokertest.NewTopic("t", 1, nil), brokertest.NewTopic("__cluster_metadata", 1, nil)))
	require.Len(t, created.Topics, 3)
	require.Equal(t, kerr.InvalidRequest.Code, created.Topics[0].ErrorCode)
	require.Zero(t, created.Topics[1].ErrorCode)
	require.Equal(t, kerr.InvalidRequest.Code, created.Topics[2].ErrorCode)

	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.TimeoutMillis = 30_000
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 3}, {Topic: "t", Count: 4}}
	grown := brokertest.Request[*kmsg.CreatePartitionsResponse](r, grow)
	require.Len(t, grown.Topics, 1)
	require.Equal(t, kerr.InvalidRequest.Code, grown.Topics[0].ErrorCode)
	topic := describeTopic(r, "t")
	require.Len(t, topic.Partitions, 1)

	list := kmsg.NewPtrListOffsetsRequest()
	list.Version = 5
	latest := kmsg.ListOffsetsRequestTopicPartition{Timestamp: -1, CurrentLeaderEpoch: -1}
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{latest, latest}}}
	listed := brokertest.Request[*kmsg.ListOffsetsResponse](r, list).Topics[0].Partitions
	require.Len(t, listed, 1)
	require.Equal(t, kerr.InvalidRequest.Code, listed[0].ErrorCode)

	name := "t"
	del := kmsg.NewPtrDeleteTopicsRequest()
	del.Version, del.TimeoutMillis = 6, 30_000
	for _, topics := range [][]kmsg.DeleteTopicsRequestTopic{
		{{Topic: &name}, {Topic: &name}},
		{{TopicID: topic.TopicID}, {TopicID: topic.TopicID}},
		{{Topic: &name}, {TopicID: topic.TopicID}},
		{{Topic: &name, TopicID: topic.TopicID}},
		{{}},
	} {
		del.Topics = topics
		deleted := brokertest.Request[*kmsg.DeleteTopicsResponse](r, del)
		require.Len(t, deleted.Topics, 1)
		require.Equal(t, kerr.InvalidRequest.Code, deleted.Topics[0].ErrorCode)
	}
	require.Equal(t, topic.TopicID, describeTopic(r, "t").TopicID)
}

// describeTopic returns a topic as Metadata tells of it.
func describeTopic(r *brokertest.Conn, name string) *kmsg.MetadataResponseTopic {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	return &brokertest.Request[*kmsg.MetadataResponse](r, req).Topics[0]
}
