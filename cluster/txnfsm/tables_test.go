package txnfsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const codeNotCoordinator int16 = 16

var (
	a0 = TopicPartition{Topic: "a"}
	a1 = TopicPartition{Topic: "a", Partition: 1}
	b0 = TopicPartition{Topic: "b"}
)

// at returns what the log says of an id whose last request came from producer 7, here with
// an epoch, in a state that its transaction with a0 has.
func at(state kmsg.TransactionState, epoch int16, last Producer) *Transaction {
	t := initialized(Producer{7, epoch}, last, 60_000, 1)
	t.State = state
	if state != empty {
		t.StartMs = 1_000_000_000_000
	}
	if !t.resting() {
		t.Partitions = []TopicPartition{a0}
	}
	return t
}

func initRequest(version int16, named Producer) *kmsg.InitProducerIDRequest {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version, r.TransactionalID, r.TransactionTimeoutMillis = version, new("t"), 30_000
	r.ProducerID, r.ProducerEpoch = named.ID, named.Epoch
	return r
}

// addRequest is a client's up to v3, a broker's from v4 on.
func addRequest(version int16, p Producer, partitions ...TopicPartition) *kmsg.AddPartitionsToTxnRequest {
	r := kmsg.NewPtrAddPartitionsToTxnRequest()
	r.Version = version
	if version < brokersVersion {
		r.TransactionalID, r.ProducerID, r.ProducerEpoch = "t", p.ID, p.Epoch
		for _, tp := range partitions {
			r.Topics = append(r.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
		}
		return r
	}
	txn := kmsg.NewAddPartitionsToTxnRequestTransaction()
	txn.TransactionalID, txn.ProducerID, txn.ProducerEpoch = "t", p.ID, p.Epoch
	for _, tp := range partitions {
		txn.Topics = append(txn.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
	}
	r.Transactions = append(r.Transactions, txn)
	return r
}

func verifyRequest(p Producer, partitions ...TopicPartition) *kmsg.AddPartitionsToTxnRequest {
	r := addRequest(5, p, partitions...)
	r.Transactions[0].VerifyOnly = true
	return r
}

func offsetsRequest(version int16, p Producer) *kmsg.AddOffsetsToTxnRequest {
	r := kmsg.NewPtrAddOffsetsToTxnRequest()
	r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Group = version, "t", p.ID, p.Epoch, "g"
	return r
}

func endRequest(version int16, p Producer, commit bool) *kmsg.EndTxnRequest {
	r := kmsg.NewPtrEndTxnRequest()
	r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Commit = version, "t", p.ID, p.Epoch, commit
	return r
}

// result returns an answer's code, that of its first partition if it has one for each, and
// the producer that it names.
func result(resp kmsg.Response) (code int16, p Producer) {
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		return r.ErrorCode, Producer{r.ProducerID, r.ProducerEpoch}
	case *kmsg.AddPartitionsToTxnResponse:
		if r.Version < brokersVersion {
			return r.Topics[0].Partitions[0].ErrorCode, unsetProducer
		}
		return r.Transactions[0].Topics[0].Partitions[0].ErrorCode, unsetProducer
	case *kmsg.AddOffsetsToTxnResponse:
		return r.ErrorCode, unsetProducer
	case *kmsg.EndTxnResponse:
		if r.Version < 5 {
			return r.ErrorCode, unsetProducer
		}
		return r.ErrorCode, Producer{r.ProducerID, r.ProducerEpoch}
	}
	panic(fmt.Sprintf("%T", resp))
}

// row is a line of a table: what a request does to an id in a state. Without "to" nothing may
// be written.
type row struct {
	name   string
	from   *Transaction // nil: the id is unknown
	req    kmsg.Request
	code   int16
	answer Producer // nobody if the zero value
	to     kmsg.TransactionState
	now    Producer // after that; zero: nothing is written
}

func (r *row) run(t *testing.T) {
	w := newWorld(t, Config{})
	if r.from != nil {
		w.write(record("t", r.from))
		w.failover(false)
	}
	before := len(w.log)
	token := w.ask(r.req)
	if r.from != nil && r.from.ending() && w.answers[token] == nil {
		w.advance(w.cfg.MarkerPatience)
	}
	require.Contains(t, w.answers, token)
	code, answer := result(w.answers[token])
	require.Equal(t, r.code, code)
	if r.answer == (Producer{}) {
		r.answer = unsetProducer
	}
	require.Equal(t, r.answer, answer)
	if r.now == (Producer{}) {
		require.Len(t, w.log, before, "nothing is written")
		return
	}
	require.Greater(t, len(w.log), before)
	require.Equal(t, r.to, w.state.Transaction("t").State)
	require.Equal(t, r.now, w.state.Transaction("t").Producer)
	w.checkReplay()
}

func runRows(t *testing.T, rows []row) {
	for _, r := range rows {
		t.Run(r.name, r.run)
	}
}

// The rows of "InitProducerId".
func TestInitProducerID(t *testing.T) {
	last := Producer{7, 4}
	rows := []row{
		{name: "unknown id", req: initRequest(4, unsetProducer), answer: Producer{1001, 0}, to: empty, now: Producer{1001, 0}},
		{name: "unknown id, names a producer", req: initRequest(4, Producer{7, 3}), answer: Producer{1001, 0}, to: empty, now: Producer{1001, 0}},
		{name: "only an id is named", req: initRequest(4, Producer{7, -1}), code: codeInvalidRequest},
		{name: "only an epoch is named", req: initRequest(4, Producer{-1, 7}), code: codeInvalidRequest},
		{name: "PrepareCommit", from: at(prepareCommit, 5, last), req: initRequest(4, unsetProducer), code: codeConcurrentTransactions},
		{name: "PrepareAbort", from: at(prepareAbort, 5, last), req: initRequest(4, Producer{7, 5}), code: codeConcurrentTransactions},
		{name: "Ongoing fences", from: at(ongoing, 5, unsetProducer), req: initRequest(4, unsetProducer), code: codeConcurrentTransactions, to: prepareAbort, now: Producer{7, 6}},
		{name: "Ongoing, by its owner", from: at(ongoing, 5, unsetProducer), req: initRequest(4, Producer{7, 5}), code: codeConcurrentTransactions, to: prepareAbort, now: Producer{7, 6}},
		{name: "Ongoing, by a fenced one", from: at(ongoing, 5, last), req: initRequest(4, last), code: codeProducerFenced},
		{name: "Ongoing, exhausted", from: at(ongoing, 32766, unsetProducer), req: initRequest(4, unsetProducer), code: codeConcurrentTransactions, to: prepareAbort, now: Producer{7, 32767}},
	}
	for _, state := range []kmsg.TransactionState{empty, completeCommit, completeAbort} {
		s := state.String()
		rows = append(rows, []row{
			{name: s, from: at(state, 5, last), req: initRequest(4, unsetProducer), answer: Producer{7, 6}, to: empty, now: Producer{7, 6}},
			{name: s + ", version without names", from: at(state, 5, last), req: initRequest(2, Producer{9, 9}), answer: Producer{7, 6}, to: empty, now: Producer{7, 6}},
			{name: s + ", names the present epoch", from: at(state, 5, last), req: initRequest(4, Producer{7, 5}), answer: Producer{7, 6}, to: empty, now: Producer{7, 6}},
			{name: s + ", names the last epoch", from: at(state, 5, last), req: initRequest(4, last), answer: Producer{7, 5}, to: empty, now: Producer{7, 5}},
			{name: s + ", last epoch of another owner", from: at(state, 5, unsetProducer), req: initRequest(4, last), code: codeProducerFenced},
			{name: s + ", names an older epoch", from: at(state, 5, last), req: initRequest(4, Producer{7, 3}), code: codeProducerFenced},
			{name: s + ", names a future epoch", from: at(state, 5, last), req: initRequest(4, Producer{7, 6}), code: codeProducerFenced},
			{name: s + ", names another id", from: at(state, 5, last), req: initRequest(4, Producer{8, 5}), code: codeProducerFenced},
			{name: s + ", fenced, old version", from: at(state, 5, last), req: initRequest(3, Producer{8, 5}), code: codeInvalidProducerEpoch},
			{name: s + ", exhausted", from: at(state, 32766, unsetProducer), req: initRequest(4, unsetProducer), answer: Producer{1001, 0}, to: empty, now: Producer{1001, 0}},
			{name: s + ", exhausted, names itself", from: at(state, 32766, unsetProducer), req: initRequest(4, Producer{7, 32766}), answer: Producer{1001, 0}, to: empty, now: Producer{1001, 0}},
			{name: s + ", names the id before", from: at(state, 0, Producer{6, 32766}), req: initRequest(4, Producer{6, 32766}), answer: Producer{7, 0}, to: empty, now: Producer{7, 0}},
			{name: s + ", last one", from: at(state, 32765, unsetProducer), req: initRequest(4, unsetProducer), answer: Producer{7, 32766}, to: empty, now: Producer{7, 32766}},
		}...)
	}
	for _, timeout := range []int32{-1, 0, 15*60*1000 + 1} {
		r := initRequest(4, unsetProducer)
		r.TransactionTimeoutMillis = timeout
		rows = append(rows, row{name: fmt.Sprintf("timeout %d", timeout), req: r, code: codeInvalidTransactionTimeout})
	}
	none := initRequest(4, unsetProducer)
	none.TransactionalID = new("")
	rows = append(rows, row{name: "empty id", req: none, code: codeInvalidRequest})
	plain := initRequest(4, unsetProducer)
	plain.TransactionalID, plain.TransactionTimeoutMillis = nil, -1
	rows = append(rows, row{name: "no id", req: plain, answer: Producer{1001, 0}})
	long := initRequest(4, unsetProducer)
	long.TransactionalID = new(string(make([]byte, 40_000)))
	rows = append(rows, row{name: "id too long for the log", req: long, code: codeInvalidRequest})
	runRows(t, rows)
}

// The rows of "AddPartitionsToTxn, AddOffsetsToTxn, implicit add".
func TestAddPartitions(t *testing.T) {
	p, old := Producer{7, 5}, Producer{7, 4}
	for name, req := range map[string]func(p Producer) kmsg.Request{
		"client":  func(p Producer) kmsg.Request { return addRequest(3, p, a1) },
		"broker":  func(p Producer) kmsg.Request { return addRequest(5, p, a1) },
		"offsets": func(p Producer) kmsg.Request { return offsetsRequest(4, p) },
	} {
		rows := []row{
			{name: "unknown id", req: req(p), code: codeInvalidProducerIDMapping},
			{name: "PrepareCommit", from: at(prepareCommit, 5, unsetProducer), req: req(old), code: codeConcurrentTransactions},
			{name: "PrepareAbort", from: at(prepareAbort, 5, unsetProducer), req: req(Producer{8, 0}), code: codeConcurrentTransactions},
			{name: "Ongoing", from: at(ongoing, 5, unsetProducer), req: req(p), to: ongoing, now: p},
		}
		for _, state := range []kmsg.TransactionState{empty, ongoing, completeCommit, completeAbort} {
			rows = append(rows, []row{
				{name: state.String() + ", other id", from: at(state, 5, unsetProducer), req: req(Producer{8, 5}), code: codeInvalidProducerIDMapping},
				{name: state.String() + ", lower epoch", from: at(state, 5, unsetProducer), req: req(old), code: codeProducerFenced},
				{name: state.String() + ", higher epoch", from: at(state, 5, unsetProducer), req: req(Producer{7, 6}), code: codeProducerFenced},
				{name: state.String() + ", owner", from: at(state, 5, unsetProducer), req: req(p), to: ongoing, now: p},
			}...)
		}
		t.Run(name, func(t *testing.T) { runRows(t, rows) })
	}
	runRows(t, []row{
		{name: "there already", from: at(ongoing, 5, unsetProducer), req: addRequest(3, p, a0)},
		{name: "there already, broker", from: at(ongoing, 5, unsetProducer), req: addRequest(4, p, a0)},
		{name: "old client is fenced", from: at(ongoing, 5, unsetProducer), req: addRequest(1, old, a0), code: codeInvalidProducerEpoch},
		{name: "old client is fenced, offsets", from: at(ongoing, 5, unsetProducer), req: offsetsRequest(1, old), code: codeInvalidProducerEpoch},
		{name: "unknown topic", from: at(ongoing, 5, unsetProducer), req: addRequest(3, p, TopicPartition{Topic: "c"}, a1), code: codeUnknownTopicOrPartition},
		{name: "unknown partition", from: at(ongoing, 5, unsetProducer), req: addRequest(3, p, TopicPartition{Topic: "a", Partition: 3}, a1), code: codeUnknownTopicOrPartition},
		{name: "internal topic", from: at(ongoing, 5, unsetProducer), req: addRequest(3, p, TopicPartition{Topic: offsetsTopic}, a1), code: codeTopicAuthorizationFailed},
		{name: "beside an unknown one", from: at(ongoing, 5, unsetProducer), req: addRequest(3, p, a1, TopicPartition{Topic: "c"}), code: codeOperationNotAttempted},
	})
}

// The rows of "VerifyOnly".
func TestVerify(t *testing.T) {
	p := Producer{7, 5}
	rows := []row{
		{name: "unknown id", req: verifyRequest(p, a0), code: codeInvalidProducerIDMapping},
		{name: "other id", from: at(ongoing, 5, unsetProducer), req: verifyRequest(Producer{8, 5}, a0), code: codeInvalidProducerIDMapping},
		{name: "other epoch", from: at(ongoing, 5, unsetProducer), req: verifyRequest(Producer{7, 4}, a0), code: codeProducerFenced},
		{name: "PrepareCommit", from: at(prepareCommit, 5, unsetProducer), req: verifyRequest(p, a0), code: codeConcurrentTransactions},
		{name: "PrepareAbort", from: at(prepareAbort, 5, unsetProducer), req: verifyRequest(p, a0), code: codeConcurrentTransactions},
		{name: "part of it", from: at(ongoing, 5, unsetProducer), req: verifyRequest(p, a0)},
		{name: "not part of it", from: at(ongoing, 5, unsetProducer), req: verifyRequest(p, a1), code: codeTransactionAbortable},
	}
	for _, state := range []kmsg.TransactionState{empty, completeCommit, completeAbort} {
		rows = append(rows, row{name: state.String(), from: at(state, 5, unsetProducer), req: verifyRequest(p, a0), code: codeTransactionAbortable})
	}
	runRows(t, rows)
}

// The table "EndTxn v5", with both kinds of repeated requests.
func TestEndTxn(t *testing.T) {
	p, last := Producer{7, 5}, Producer{7, 4}
	next := Producer{7, 6}
	const commit, abort = true, false
	rows := []row{
		{name: "unknown id", req: endRequest(5, p, commit), code: codeInvalidProducerIDMapping},
		{name: "PrepareCommit", from: at(prepareCommit, 5, last), req: endRequest(5, last, commit), code: codeConcurrentTransactions},
		{name: "PrepareAbort, foreign id", from: at(prepareAbort, 5, last), req: endRequest(5, Producer{8, 0}, abort), code: codeConcurrentTransactions},
		{name: "Ongoing, commit", from: at(ongoing, 5, last), req: endRequest(5, p, commit), answer: next, to: prepareCommit, now: next},
		{name: "Ongoing, abort", from: at(ongoing, 5, last), req: endRequest(5, p, abort), answer: next, to: prepareAbort, now: next},
		{name: "Ongoing, exhausted", from: at(ongoing, 32766, last), req: endRequest(5, Producer{7, 32766}, commit), answer: Producer{1001, 0}, to: prepareCommit, now: Producer{7, 32767}},
		{name: "CompleteAbort, exhausted", from: at(completeAbort, 32766, last), req: endRequest(5, Producer{7, 32766}, abort), answer: Producer{1001, 0}, to: completeAbort, now: Producer{1001, 0}},
		{name: "no producer", from: at(completeCommit, 5, unsetProducer), req: endRequest(5, unsetProducer, commit), code: codeInvalidProducerIDMapping},
		{name: "taken over", from: at(completeAbort, 5, unsetProducer), req: endRequest(5, last, abort), code: codeProducerFenced},
	}
	for _, state := range []kmsg.TransactionState{empty, completeCommit, completeAbort} {
		rows = append(rows,
			row{name: state.String() + ", commit", from: at(state, 5, last), req: endRequest(5, p, commit), code: codeInvalidTxnState},
			row{name: state.String() + ", abort", from: at(state, 5, last), req: endRequest(5, p, abort), answer: next, to: completeAbort, now: next})
	}
	for _, state := range []kmsg.TransactionState{empty, ongoing, completeCommit, completeAbort} {
		rows = append(rows,
			row{name: state.String() + ", other id", from: at(state, 5, last), req: endRequest(5, Producer{8, 5}, abort), code: codeInvalidProducerIDMapping},
			row{name: state.String() + ", older epoch", from: at(state, 5, last), req: endRequest(5, Producer{7, 3}, abort), code: codeProducerFenced},
			row{name: state.String() + ", future epoch", from: at(state, 5, last), req: endRequest(5, Producer{7, 6}, abort), code: codeProducerFenced})
	}
	for _, again := range []struct {
		now, last Producer
	}{{p, last}, {Producer{7, 0}, Producer{6, 32766}}} {
		for _, c := range []struct {
			state         kmsg.TransactionState
			commit, abort int16
		}{
			{empty, codeProducerFenced, codeProducerFenced},
			{ongoing, codeProducerFenced, codeProducerFenced},
			{completeCommit, codeNone, codeInvalidTxnState},
			{completeAbort, codeInvalidTxnState, codeNone},
		} {
			for do, code := range map[bool]int16{commit: c.commit, abort: c.abort} {
				r := row{name: fmt.Sprintf("%s, again as %v, commit %v", c.state, again.last, do), from: at(c.state, again.now.Epoch, again.last), req: endRequest(5, again.last, do), code: code}
				if code == codeNone {
					r.answer = again.now
				}
				rows = append(rows, r)
			}
		}
	}
	runRows(t, rows)
}

// The table "EndTxn up to v4".
func TestEndTxnOfOldClients(t *testing.T) {
	p := Producer{7, 5}
	const commit, abort = true, false
	rows := []row{
		{name: "unknown id", req: endRequest(4, p, commit), code: codeInvalidProducerIDMapping},
		{name: "Ongoing, commit", from: at(ongoing, 5, unsetProducer), req: endRequest(4, p, commit), to: prepareCommit, now: p},
		{name: "Ongoing, abort", from: at(ongoing, 5, unsetProducer), req: endRequest(0, p, abort), to: prepareAbort, now: p},
		{name: "Ongoing, exhausted", from: at(ongoing, 32766, unsetProducer), req: endRequest(4, Producer{7, 32766}, commit), to: prepareCommit, now: Producer{7, 32766}},
		{name: "PrepareCommit", from: at(prepareCommit, 5, unsetProducer), req: endRequest(4, p, commit), code: codeConcurrentTransactions},
		{name: "PrepareAbort", from: at(prepareAbort, 5, unsetProducer), req: endRequest(4, p, commit), code: codeConcurrentTransactions},
		{name: "Empty, commit", from: at(empty, 5, unsetProducer), req: endRequest(4, p, commit), code: codeInvalidTxnState},
		{name: "Empty, abort", from: at(empty, 5, unsetProducer), req: endRequest(4, p, abort), code: codeInvalidTxnState},
		{name: "CompleteCommit, commit", from: at(completeCommit, 5, unsetProducer), req: endRequest(4, p, commit)},
		{name: "CompleteCommit, abort", from: at(completeCommit, 5, unsetProducer), req: endRequest(4, p, abort), code: codeInvalidTxnState},
		{name: "CompleteAbort, commit", from: at(completeAbort, 5, unsetProducer), req: endRequest(4, p, commit), code: codeInvalidTxnState},
		{name: "CompleteAbort, abort", from: at(completeAbort, 5, unsetProducer), req: endRequest(4, p, abort)},
		{name: "fenced, v1", from: at(ongoing, 5, unsetProducer), req: endRequest(1, Producer{7, 4}, abort), code: codeInvalidProducerEpoch},
	}
	for _, state := range []kmsg.TransactionState{empty, ongoing, prepareCommit, prepareAbort, completeCommit, completeAbort} {
		rows = append(rows,
			row{name: state.String() + ", other id", from: at(state, 5, unsetProducer), req: endRequest(4, Producer{8, 5}, commit), code: codeInvalidProducerIDMapping},
			row{name: state.String() + ", other epoch", from: at(state, 5, Producer{7, 4}), req: endRequest(4, Producer{7, 4}, commit), code: codeProducerFenced})
	}
	runRows(t, rows)
}

// The rows of "By itself": timeouts, in each state that has time.
func TestTransactionTimesOut(t *testing.T) {
	for _, epoch := range []int16{5, 32765, 32766} {
		w := newWorld(t, Config{})
		w.write(record("t", at(ongoing, epoch, unsetProducer)))
		w.failover(false)
		w.advance(time.Minute - time.Millisecond)
		require.Equal(t, ongoing, w.state.Transaction("t").State)
		w.advance(time.Millisecond)
		require.Equal(t, prepareAbort, w.state.Transaction("t").State)
		require.Equal(t, []Markers{{
			ID: "t", Ordinal: 2, Producer: Producer{7, epoch + 1}, CoordinatorEpoch: 2, Partitions: []TopicPartition{a0},
		}}, w.markers)
		w.mark()
		now := w.state.Transaction("t")
		require.Equal(t, completeAbort, now.State)
		if epoch == 32766 {
			require.Equal(t, Producer{1001, 0}, now.Producer)
		} else {
			require.Equal(t, Producer{7, epoch + 1}, now.Producer)
		}
		// Writing is over, ending it tells the owner how to go on.
		p := Producer{7, epoch}
		code, _ := result(w.answers[w.ask(addRequest(3, p, a0))])
		require.Contains(t, []int16{codeProducerFenced, codeInvalidProducerIDMapping}, code)
		code, next := result(w.answers[w.ask(endRequest(5, p, false))])
		require.Equal(t, codeNone, code)
		require.Equal(t, now.Producer, next)
		w.checkReplay()
	}
}
