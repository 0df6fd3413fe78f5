package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
)

// describeProducers serves DescribeProducers for the partitions that this node leads.
func (h *Handler) describeProducers(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeProducersRequest)
	resp := q.ResponseKind().(*kmsg.DescribeProducersResponse)
	a := h.permissionsOf(r)
	for i := range q.Topics {
		out := kmsg.NewDescribeProducersResponseTopic()
		out.Topic = q.Topics[i].Topic
		allowed := a.may(toRead, aTopic, out.Topic)
		t := h.opts.Metadata.Image().Topic(out.Topic)
		for _, index := range q.Topics[i].Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = index
			if !allowed {
				p.ErrorCode, p.ErrorMessage = h.count(kerr.TopicAuthorizationFailed), new(topicDenied)
			} else if reason := metafsm.CheckTopicName(out.Topic); reason != "" {
				p.ErrorCode, p.ErrorMessage = h.count(kerr.InvalidTopicException), &reason
			} else if hd, _, _, kerror := h.find(t, index); kerror != nil {
				p.ErrorCode = h.count(kerror)
			} else {
				p.ActiveProducers = h.activeProducers(hd)
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (h *Handler) activeProducers(hd *partition.Handle) []kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
	if h.opts.Transactions == nil {
		return nil
	}
	var all []kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	for _, info := range h.opts.Transactions.Producers(hd) {
		p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		p.ProducerID, p.ProducerEpoch, p.LastSequence = info.ID, int32(info.Epoch), info.LastSequence
		p.LastTimestamp, p.CoordinatorEpoch, p.CurrentTxnStartOffset = info.LastTimestampMs, info.CoordinatorEpoch, info.TxnFirstOffset
		all = append(all, p)
	}
	return all
}
