package handlers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/actors/serve/conn"
	"chronik/actors/shards/partition"
	"chronik/cluster/entry"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol/batch"
)

// Transactions is what handlers need of transactions.
type Transactions interface {
	// Handle has this node's coordinators answer a request through reply, exactly once, now
	// or later, from any goroutine.
	Handle(req kmsg.Request, reply func(kmsg.Response))
	// Ask has the coordinator of a transactional id answer, wherever it is. It blocks until
	// ctx ends.
	Ask(ctx context.Context, id string, req kmsg.Request) (kmsg.Response, error)
	// Producer tells what a partition that this node leads knows of a producer, false if it
	// cannot have transactions at the moment.
	Producer(h *partition.Handle, id int64) (shardfsm.ProducerInfo, bool)
	// Producers tells what such a partition knows of all producers.
	Producers(h *partition.Handle) []shardfsm.ProducerInfo
	// Write writes markers to partitions of one shard that this node leads. An error tells
	// that the outcome is not known.
	Write(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error)
}

// transactional tells if transactions are served: the cluster's level decides.
func (h *Handler) transactional() bool {
	return h.opts.Transactions != nil && h.opts.Metadata.Image().Level() >= shardfsm.TxnLevel
}

// coordinate serves what a transaction's coordinator answers: InitProducerId 0-5,
// AddPartitionsToTxn 0-5, AddOffsetsToTxn 0-4, EndTxn 0-5, DescribeTransactions 0 and
// ListTransactions 0-2.
func (h *Handler) coordinate(r *conn.Request, req kmsg.Request) {
	a := h.rightsOf(r)
	rest := h.restrictTransaction(&a, req)
	if h.finished(r, rest) {
		return
	}
	if !h.transactional() {
		h.answerCoordinated(r, rest, txnfsm.ErrorResponse(req, kerr.ClusterAuthorizationFailed.Code))
		return
	}
	h.opts.Transactions.Handle(req, h.byCoordinator(r, req, rest))
}

// Versions from which the broker adds partitions to transactions itself (KIP-890), and from
// which clients know TRANSACTION_ABORTABLE.
const (
	produceAddsFrom     = 12
	produceAbortsFrom   = 11
	offsetsAddFrom      = 5
	offsetsAbortFrom    = 4
	addPartitionsByNode = 5 // version of AddPartitionsToTxn
)

// verifyTimeout bounds how long the coordinator may take.
const verifyTimeout = 5 * time.Second

// verifyPause is the time between two questions to a coordinator that moves.
const verifyPause = 20 * time.Millisecond

// joins asks the coordinator to add partitions to a transaction, or if they are part of it
// already. It returns a Kafka code. Like other answers that need a leader it waits for the
// next coordinator up to settleLimit.
func (h *Handler) joins(ctx context.Context, id string, pid int64, epoch int16, add bool, topics []kmsg.AddPartitionsToTxnRequestTransactionTopic) int16 {
	for until := time.Now().Add(settleLimit); ; {
		code := h.askToJoin(ctx, id, pid, epoch, add, topics)
		switch kerr.TypedErrorForCode(code) {
		case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		default:
			return code
		}
		if time.Now().After(until) {
			return code
		}
		if runtime.Sleep(ctx, verifyPause) != nil {
			return code
		}
	}
}

func (h *Handler) askToJoin(ctx context.Context, id string, pid int64, epoch int16, add bool, topics []kmsg.AddPartitionsToTxnRequestTransactionTopic) int16 {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	txn := kmsg.NewAddPartitionsToTxnRequestTransaction()
	txn.TransactionalID, txn.ProducerID, txn.ProducerEpoch, txn.VerifyOnly, txn.Topics = id, pid, epoch, !add, topics
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.Transactions = addPartitionsByNode, append(req.Transactions, txn)
	resp, err := h.opts.Transactions.Ask(ctx, id, req)
	if err != nil {
		return kerr.CoordinatorNotAvailable.Code
	}
	out := resp.(*kmsg.AddPartitionsToTxnResponse)
	switch {
	case out.ErrorCode != 0:
		return out.ErrorCode
	case len(out.Transactions) != 1:
		return kerr.UnknownServerError.Code
	}
	for _, t := range out.Transactions[0].Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}

// verify asks the coordinator about batches that begin a transaction in their partitions:
// all of the request with one question. It waits on the connection's goroutine, so that what
// comes behind keeps its order. A marker that passes meanwhile makes apply refuse the batch
// (rule R23). image is the one on which the topics were resolved and authorized.
func (c *produceCall) verify(image *metafsm.Image) {
	h, add := c.h, c.req.Version >= produceAddsFrom
	var first batch.Batch
	var ask []*producePart
	var topics []kmsg.AddPartitionsToTxnRequestTransactionTopic
	at := 0
	for i := range c.req.Topics {
		for range c.req.Topics[i].Partitions {
			p := &c.parts[at]
			at++
			b := batch.Batch(p.Batch)
			if p.handle == nil || !b.IsTransactional() {
				continue
			}
			known, ok := h.opts.Transactions.Producer(p.handle, b.ProducerID())
			switch {
			case first != nil && first.ProducerID() != b.ProducerID():
				p.drop(kerr.InvalidProducerIDMapping)
				continue
			case !ok:
				p.drop(kerr.NotEnoughReplicas)
				continue
			}
			first = b
			if p.Flags, p.Guard = entry.FlagGuard, uint64(known.LastMarkerEnd); add {
				p.Flags |= entry.FlagStrictSequence
			}
			if b.ProducerEpoch() < known.Epoch || b.ProducerEpoch() == known.Epoch && known.TxnFirstOffset >= 0 {
				continue // apply refuses it, or it goes on
			}
			ask = append(ask, p)
			topics = addPartition(topics, topicOf(image, c.req.Topics[i].Name, c.req.Topics[i].ID), p.resp.Index)
		}
	}
	if len(ask) == 0 {
		return
	}
	for passed := true; passed; {
		code := h.joins(c.r.Conn.Context(), string(c.req.TransactionalID), first.ProducerID(), first.ProducerEpoch(), add, topics)
		if code != 0 {
			for _, p := range ask {
				p.drop(produceRefusal(code, c.req.Version))
			}
			return
		}
		passed = false
		for _, p := range ask {
			passed = h.markerPassed(p.handle, first.ProducerID(), &p.Guard) || passed
		}
	}
}

// markerPassed tells if a marker has come since guard was read, and reads it again. A producer that
// goes on at once may ask while those of its last transaction are on their way: the coordinator has
// waited for them, and is asked once more.
func (h *Handler) markerPassed(hd *partition.Handle, pid int64, guard *uint64) bool {
	known, ok := h.opts.Transactions.Producer(hd, pid)
	if !ok || uint64(known.LastMarkerEnd) == *guard {
		return false
	}
	*guard = uint64(known.LastMarkerEnd)
	return true
}

func addPartition(topics []kmsg.AddPartitionsToTxnRequestTransactionTopic, t *metafsm.Topic, index int32) []kmsg.AddPartitionsToTxnRequestTransactionTopic {
	if n := len(topics); n == 0 || topics[n-1].Topic != t.Name {
		out := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
		out.Topic = t.Name
		topics = append(topics, out)
	}
	last := &topics[len(topics)-1]
	last.Partitions = append(last.Partitions, index)
	return topics
}

// drop refuses a batch that was ready to be sent on.
func (p *producePart) drop(e *kerr.Error) {
	if e.Retriable {
		p.Missed.Note(p.Origin, p.Batch)
	}
	p.refuse(p.call.h, e, "")
	p.handle, p.Batch = nil, nil
}

// produceRefusal is what a producer is told for what the coordinator said, as in Kafka.
func produceRefusal(code, version int16) *kerr.Error {
	switch e := kerr.TypedErrorForCode(code); e {
	case kerr.ProducerFenced:
		return kerr.InvalidProducerEpoch
	case kerr.TransactionAbortable:
		if version < produceAbortsFrom {
			return kerr.InvalidTxnState
		}
		return e
	case kerr.ConcurrentTransactions:
		if version < produceAddsFrom {
			return kerr.NotEnoughReplicas
		}
		return e
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		return kerr.NotEnoughReplicas
	default:
		return e
	}
}

// txnOffsetCommit serves TxnOffsetCommit 0-6: the partition that holds the group's offsets
// becomes part of the transaction like any other.
//
// Version notes: v3 names the member (KIP-447), v5 needs no AddOffsetsToTxn before (KIP-890).
func (h *Handler) txnOffsetCommit(r *conn.Request, req kmsg.Request) {
	q := req.(*kmsg.TxnOffsetCommitRequest)
	a := h.rightsOf(r)
	rest := h.restrictTxnCommit(&a, q)
	if h.finished(r, rest) {
		return
	}
	client := clientOf(r)
	code := kerr.ClusterAuthorizationFailed.Code
	switch {
	case !h.transactional():
	case q.Group == "":
		code = kerr.InvalidGroupID.Code
	default:
		client.Guard, code = h.verifyOffsets(r.Conn.Context(), q)
	}
	if code != 0 {
		h.answerCoordinated(r, rest, groupfsm.ErrorResponse(q, code))
		return
	}
	h.opts.Coordinators.Handle(q, client, h.byCoordinator(r, q, rest))
}

func (h *Handler) verifyOffsets(ctx context.Context, q *kmsg.TxnOffsetCommitRequest) (guard uint64, code int16) {
	t := h.opts.Metadata.Image().Topic(OffsetsTopic)
	if t == nil {
		return 0, kerr.NotCoordinator.Code
	}
	index := coordinatorPartition(t, q.Group).Index
	hd, _, _, kerror := h.find(t, index)
	if kerror != nil {
		return 0, kerr.NotCoordinator.Code
	}
	known, ok := h.opts.Transactions.Producer(hd, q.ProducerID)
	switch {
	case !ok:
		return 0, kerr.CoordinatorLoadInProgress.Code
	case q.ProducerEpoch < known.Epoch:
		return 0, kerr.InvalidProducerEpoch.Code
	case q.ProducerEpoch == known.Epoch && known.TxnFirstOffset >= 0:
		return uint64(known.LastMarkerEnd), 0
	}
	guard = uint64(known.LastMarkerEnd)
	for passed := true; passed; {
		code = h.joins(ctx, q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Version >= offsetsAddFrom, addPartition(nil, t, index))
		passed = code == 0 && h.markerPassed(hd, q.ProducerID, &guard)
	}
	switch kerr.TypedErrorForCode(code) {
	case kerr.ProducerFenced:
		code = kerr.InvalidProducerEpoch.Code
	case kerr.TransactionAbortable:
		if q.Version < offsetsAbortFrom {
			code = kerr.InvalidTxnState.Code
		}
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable: // the group's coordinator is the right one
		code = kerr.CoordinatorLoadInProgress.Code
	}
	return guard, code
}

// describeProducers serves DescribeProducers 0 for the partitions that this node leads.
func (h *Handler) describeProducers(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.DescribeProducersRequest)
	resp := q.ResponseKind().(*kmsg.DescribeProducersResponse)
	a := h.rightsOf(r)
	for i := range q.Topics {
		out := kmsg.NewDescribeProducersResponseTopic()
		out.Topic = q.Topics[i].Topic
		allowed := a.may(toRead, aTopic, out.Topic)
		t := h.opts.Metadata.Image().Topic(out.Topic)
		for _, index := range q.Topics[i].Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = index
			if !allowed {
				p.ErrorCode, p.ErrorMessage = h.count(kerr.TopicAuthorizationFailed), new(topicRefusal)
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
	return resp, nil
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

// writeTxnMarkers serves WriteTxnMarkers 1-2, by which admins end transactions that hang. The
// coordinators here write markers on their own way.
func (h *Handler) writeTxnMarkers(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.WriteTxnMarkersRequest)
	resp := q.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	for i := range q.Markers {
		m := &q.Markers[i]
		out := kmsg.NewWriteTxnMarkersResponseMarker()
		out.ProducerID = m.ProducerID
		for j := range m.Topics {
			ot := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
			ot.Topic = m.Topics[j].Topic
			t := h.opts.Metadata.Image().Topic(ot.Topic)
			for _, index := range m.Topics[j].Partitions {
				p := kmsg.NewWriteTxnMarkersResponseMarkerTopicPartition()
				p.Partition, p.ErrorCode = index, h.count(h.writeMarker(ctx, t, index, m))
				ot.Partitions = append(ot.Partitions, p)
			}
			out.Topics = append(out.Topics, ot)
		}
		resp.Markers = append(resp.Markers, out)
	}
	return resp, nil
}

func (h *Handler) writeMarker(ctx context.Context, t *metafsm.Topic, index int32, m *kmsg.WriteTxnMarkersRequestMarker) *kerr.Error {
	hd, _, _, kerror := h.find(t, index)
	switch {
	case !h.transactional():
		return kerr.ClusterAuthorizationFailed
	case kerror != nil:
		return kerror
	case m.ProducerID < 0 || m.ProducerEpoch < 0 || m.CoordinatorEpoch < 0:
		return kerr.InvalidRequest
	}
	codes, err := h.opts.Transactions.Write(ctx, hd.Shard, []entry.Marker{{
		Partition: hd.ID, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Committed,
	}})
	if err != nil {
		return kerr.NotLeaderForPartition
	}
	return codeOfResult(codes[0])
}
