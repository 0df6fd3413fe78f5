package statelog

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/entry"
	"chronik/cluster/shardfsm"
)

type appendRequest struct {
	to *runtime.Ref
	a  Append
}

// Fail implements runtime.Failer.
func (m *appendRequest) Fail(error) {
	m.to.Send(&Appended{Token: m.a.Token, Code: kerr.CoordinatorNotAvailable.Code})
}

type appendDone struct {
	feed       *feed  // accessed by the actor only
	leadership uint64 // under which it was requested
	token      uint64
	res        commit.Result
	records    int64
}

// MessageClass implements runtime.Classed: a completion.
func (*appendDone) MessageClass() runtime.Class { return runtime.Reliable }

// append sends a coordinator's batch to its partition.
func (l *Log) append(m *appendRequest) {
	f := l.byIndex[m.a.Partition]
	if f == nil || f.leading != m.a.Epoch || f.leadership != m.a.Leadership || f.to != m.to {
		m.to.Send(&Appended{Token: m.a.Token, Code: kerr.NotCoordinator.Code})
		return
	}
	f.inFlight++
	done := &appendCompleter{log: l.self, done: appendDone{
		feed: f, leadership: f.leadership, token: m.a.Token,
		records: int64(m.a.Batch.LastOffsetDelta()) + 1,
	}}
	op := &commit.Op{Batch: m.a.Batch, Done: done, Term: f.handle.Term(m.a.Epoch), Timeout: l.opts.AppendTimeout}
	if m.a.Transaction != nil {
		op.Flags, op.Guard = entry.FlagGuard, m.a.Transaction.Guard
	}
	f.handle.Ref.Send(op)
}

// appendCompleter carries an append's outcome back to the actor.
type appendCompleter struct {
	log  *runtime.Ref
	done appendDone
}

// OpDone implements commit.Completer.
func (c *appendCompleter) OpDone(op *commit.Op) {
	c.done.res = op.Result
	c.log.Send(&c.done)
}

func (l *Log) appendDone(ctx *runtime.Context, m *appendDone) {
	f := m.feed
	f.inFlight--
	if l.byIndex[f.index] != f { // its leadership has ended
		if f.inFlight == 0 {
			delete(l.unhosted, f.handle.ID)
		}
		return
	}
	switch {
	case m.leadership != f.leadership:
	case l.opts.Certain && errors.Is(m.res.Err, commit.ErrUnknownOutcome):
		f.resign()
	default:
		f.to.Send(&Appended{Token: m.token, Code: codeOf(&m.res), NextOffset: m.res.BaseOffset + m.records})
	}
	l.deliver(ctx, f)
}

// codeOf maps an append's outcome to a Kafka error code for coordinator clients.
func codeOf(res *commit.Result) int16 {
	switch {
	case res.Err == nil && res.Code.Success():
		return 0
	case errors.Is(res.Err, commit.ErrNotLeader):
		return kerr.NotCoordinator.Code
	case errors.Is(res.Err, commit.ErrTooLarge):
		return kerr.MessageTooLarge.Code
	case res.Err != nil:
		return kerr.CoordinatorNotAvailable.Code
	}
	switch res.Code {
	case shardfsm.CodeUnknownPartition, shardfsm.CodeSealed, shardfsm.CodeImporting, shardfsm.CodeClosed:
		// The partition is moving to another shard or has moved. Its coordinator is there, or here
		// again if the move is aborted.
		return kerr.NotCoordinator.Code
	case shardfsm.CodeVerificationStale, shardfsm.CodeTransactionEnding:
		return kerr.ConcurrentTransactions.Code
	case shardfsm.CodeInvalidProducerEpoch:
		return kerr.InvalidProducerEpoch.Code
	case shardfsm.CodeInvalidTxnState:
		return kerr.InvalidTxnState.Code
	default:
		return kerr.UnknownServerError.Code
	}
}
