package brokertest

import (
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/batch"
)

// CreateTopic creates a topic with one partition.
func (c *Conn) CreateTopic(name string, configs map[string]string) {
	c.t.Helper()
	c.CreateTopics(NewTopic(name, 1, configs))
}

// CreateTopics creates topics. It retries after a request timeout, which a busy machine can cause.
func (c *Conn) CreateTopics(topics ...kmsg.CreateTopicsRequestTopic) {
	c.t.Helper()
	for late := false; ; late = true {
		again := false
		for _, topic := range Request[*kmsg.CreateTopicsResponse](c, CreateTopicsRequest(5, topics...)).Topics {
			switch {
			case topic.ErrorCode == kerr.RequestTimedOut.Code:
				again = true
			case !late || topic.ErrorCode != kerr.TopicAlreadyExists.Code:
				require.Zero(c.t, topic.ErrorCode, topic.ErrorMessage)
			}
		}
		if !again {
			return
		}
	}
}

// NewTopic describes a topic with the default replication factor.
func NewTopic(name string, partitions int32, configs map[string]string) kmsg.CreateTopicsRequestTopic {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, -1
	for k, v := range configs {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = k, new(v)
		topic.Configs = append(topic.Configs, c)
	}
	return topic
}

// CreateTopicsRequest returns a request that creates the topics.
func CreateTopicsRequest(version int16, topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(version)
	req.TimeoutMillis, req.Topics = 15_000, topics
	return req
}

// Batch returns a record batch with one record per value.
func Batch(values ...string) []byte {
	b := batch.NewBuilder(batch.Options{})
	for _, v := range values {
		if err := b.Append(time.Now().UnixMilli(), nil, []byte(v)); err != nil {
			panic(err)
		}
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return built
}

// ProduceRequest returns a request with acks=all and one batch per partition.
func ProduceRequest(topic string, partitions map[int32][]byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(9)
	req.Acks, req.TimeoutMillis = -1, 15_000
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = topic
	for i, b := range partitions {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = i, b
		rt.Partitions = append(rt.Partitions, p)
	}
	req.Topics = append(req.Topics, rt)
	return req
}

// ProduceResult is the response for one partition, in a form that can be compared and printed.
type ProduceResult struct {
	ErrorCode    int16
	ErrorMessage string
	BaseOffset   int64
}

// ProduceResultOf converts the response for one partition.
func ProduceResultOf(p *kmsg.ProduceResponseTopicPartition) ProduceResult {
	out := ProduceResult{ErrorCode: p.ErrorCode, BaseOffset: p.BaseOffset}
	if p.ErrorMessage != nil {
		out.ErrorMessage = *p.ErrorMessage
	}
	return out
}

// Produce sends one batch to one partition.
func (c *Conn) Produce(topic string, partition int32, b []byte) ProduceResult {
	c.t.Helper()
	resp := Request[*kmsg.ProduceResponse](c, ProduceRequest(topic, map[int32][]byte{partition: b}))
	return ProduceResultOf(&resp.Topics[0].Partitions[0])
}

// FetchRequest returns a request for one partition, without a fetch session.
func FetchRequest(topic string, partition int32, offset int64, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.SetVersion(11)
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), 1, 16<<20
	req.SessionEpoch = -1
	ft := kmsg.NewFetchRequestTopic()
	ft.Topic = topic
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.Partition, fp.FetchOffset, fp.PartitionMaxBytes, fp.CurrentLeaderEpoch = partition, offset, 1<<20, -1
	ft.Partitions = append(ft.Partitions, fp)
	req.Topics = append(req.Topics, ft)
	return req
}

// Fetch reads one partition from an offset, waiting at most wait for a record.
func (c *Conn) Fetch(topic string, partition int32, offset int64, wait time.Duration) *kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	resp := Request[*kmsg.FetchResponse](c, FetchRequest(topic, partition, offset, wait))
	require.Zero(c.t, resp.ErrorCode)
	return &resp.Topics[0].Partitions[0]
}
