package txnfsm

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// The internal topics. Clients can add partitions of the first only through AddOffsetsToTxn.
const (
	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
)

// brokersVersion is the first version of AddPartitionsToTxn that only brokers send. They already
// hold the producer's records and know that the partitions exist.
const brokersVersion = 4

func (c *Coordinator) addPartitions(call Call, r *kmsg.AddPartitionsToTxnRequest) {
	switch {
	case r.Version < brokersVersion:
		var partitions []TopicPartition
		for i := range r.Topics {
			partitions = appendTopic(partitions, r.Topics[i].Topic, r.Topics[i].Partitions)
		}
		if codes := c.unwritable(partitions); codes != nil {
			c.reply(call.Token, addPartitionsResponse(r, func(tp TopicPartition) int16 {
				if code, ok := codes[tp]; ok {
					return code
				}
				return codeOperationNotAttempted
			}))
			return
		}
		c.add(call, r, r.TransactionalID, Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}, partitions, oldClient)
	case len(r.Transactions) != 1: // see Split
		c.refuse(call, r, codeInvalidRequest)
	default:
		txn := &r.Transactions[0]
		var partitions []TopicPartition
		for i := range txn.Topics {
			partitions = appendTopic(partitions, txn.Topics[i].Topic, txn.Topics[i].Partitions)
		}
		p := Producer{ID: txn.ProducerID, Epoch: txn.ProducerEpoch}
		if txn.VerifyOnly {
			c.verify(call, r, txn.TransactionalID, p)
			return
		}
		c.add(call, r, txn.TransactionalID, p, partitions, newClient)
	}
}

func appendTopic(dst []TopicPartition, topic string, partitions []int32) []TopicPartition {
	for _, partition := range partitions {
		dst = append(dst, TopicPartition{Topic: topic, Partition: partition})
	}
	return dst
}

// unwritable returns an error code for each partition that no client can write to, or nil.
func (c *Coordinator) unwritable(partitions []TopicPartition) map[TopicPartition]int16 {
	var codes map[TopicPartition]int16
	for _, tp := range partitions {
		code := codeNone
		if tp.Topic == offsetsTopic || tp.Topic == transactionsTopic {
			code = codeTopicAuthorizationFailed
		} else if _, n, ok := c.topics.Topic(tp.Topic); !ok || tp.Partition < 0 || tp.Partition >= n {
			code = codeUnknownTopicOrPartition
		}
		if code != codeNone {
			if codes == nil {
				codes = map[TopicPartition]int16{}
			}
			codes[tp] = code
		}
	}
	return codes
}

// addOffsets adds the partition to which a group's offsets are committed.
func (c *Coordinator) addOffsets(call Call, r *kmsg.AddOffsetsToTxnRequest) {
	_, n, ok := c.topics.Topic(offsetsTopic)
	if !ok {
		c.refuse(call, r, codeCoordinatorNotAvailable)
		return
	}
	tp := TopicPartition{Topic: offsetsTopic, Partition: groupfsm.PartitionFor(r.Group, n)}
	c.add(call, r, r.TransactionalID, Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}, []TopicPartition{tp}, oldClient)
}

// add adds partitions to the producer's transaction. It checks for an ending transaction before it
// checks the producer, which may know its next ID before the record shows it.
func (c *Coordinator) add(call Call, r kmsg.Request, id string, p Producer, partitions []TopicPartition, clientVersion int16) {
	t := c.current(id, call.NowMs)
	switch {
	case !isID(id):
		c.refuse(call, r, codeInvalidRequest)
	case t == nil:
		c.refuse(call, r, codeInvalidProducerIDMapping)
	case t.ending():
		c.activate(id).beginRejected = t.Producer == p && clientVersion == oldClient
		c.refuse(call, r, codeConcurrentTransactions)
	case t.Producer.ID != p.ID:
		c.refuse(call, r, codeInvalidProducerIDMapping)
	case t.Producer != p:
		c.refuse(call, r, codeProducerFenced)
	case t.has(partitions...):
		c.refuse(call, r, codeNone)
	default:
		c.change(call, id, r, t.joinedBy(partitions, clientVersion, c.stampMs(call.NowMs)), ErrorResponse(r, codeNone))
	}
}

// verify reports to a partition leader which partitions are part of the producer's transaction.
func (c *Coordinator) verify(call Call, r *kmsg.AddPartitionsToTxnRequest, id string, p Producer) {
	t := c.state.txns[id]
	switch {
	case !isID(id):
		c.refuse(call, r, codeInvalidRequest)
	case t == nil || t.Producer.ID != p.ID:
		c.refuse(call, r, codeInvalidProducerIDMapping)
	case t.Producer != p:
		c.refuse(call, r, codeProducerFenced)
	case t.ending():
		c.refuse(call, r, codeConcurrentTransactions)
	default:
		c.reply(call.Token, addPartitionsResponse(r, func(tp TopicPartition) int16 {
			if t.has(tp) {
				return codeNone
			}
			return codeTransactionAbortable
		}))
	}
}
