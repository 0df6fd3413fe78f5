package groups

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/protocol/batch"
)

// Kafka's error codes that this package itself gives.
const (
	codeNone                    int16 = 0
	codeCoordinatorLoading      int16 = 14
	codeCoordinatorNotAvailable int16 = 15
	codeNotCoordinator          int16 = 16
	codeGroupMaxSizeReached     int16 = 81
)

// Replier takes the answer to one request. Reply is called exactly once, from
// any goroutine, and must not block.
type Replier interface {
	Reply(resp kmsg.Response)
}

// ReplyFunc lets a function be a [Replier].
type ReplyFunc func(resp kmsg.Response)

// Reply calls f.
func (f ReplyFunc) Reply(resp kmsg.Response) { f(resp) }

// Request is a group request for the partition that its group belongs to. A
// request that names several groups may be sent if all belong to that
// partition; see [Router]. The request and what it refers to belong to the
// actor until it is answered.
type Request struct {
	// Body is one of the requests that groupfsm decides.
	Body kmsg.Request
	// ClientID and ClientHost describe the connection.
	ClientID, ClientHost string
	// Guard belongs to a TxnOffsetCommit, see groupfsm.Call.
	Guard uint64

	to   Replier
	done atomic.Bool
}

// NewRequest returns a request to be sent once; its answer goes to to.
func NewRequest(body kmsg.Request, clientID, clientHost string, to Replier) *Request {
	return &Request{Body: body, ClientID: clientID, ClientHost: clientHost, to: to}
}

// Fail implements runtime.Failer: clients find the coordinator again.
func (r *Request) Fail(error) { r.fail(codeCoordinatorNotAvailable) }

// fail answers with an error. Who coordinates no groups has none to list, which is
// none.
func (r *Request) fail(code int16) {
	if _, ok := r.Body.(*kmsg.ListGroupsRequest); ok && code == codeNotCoordinator {
		code = codeNone
	}
	r.reply(groupfsm.ErrorResponse(r.Body, code))
}

// reply passes the answer on, once. The flag is atomic because the runtime may
// fail a message that the actor has just answered.
func (r *Request) reply(resp kmsg.Response) {
	if r.done.CompareAndSwap(false, true) {
		r.to.Reply(resp)
	}
}

// PositionsAsked asks how far the groups have read. Who does not lead has none.
type PositionsAsked struct {
	Reply func([]groupfsm.Position) // must not block; a second call is to be ignored
}

// Fail implements runtime.Failer.
func (m *PositionsAsked) Fail(error) { m.Reply(nil) }

// Restart replaces the actor's state by that of an empty log which begins at
// Start: after a start, and after a replica was rebuilt. All of the log follows
// as Applied.
type Restart struct {
	// Start is the first offset to come.
	Start int64
}

// MessageClass implements runtime.Classed: state must not get lost.
func (*Restart) MessageClass() runtime.Class { return runtime.Reliable }

// Applied brings one batch of the partition's log, on every replica, in the
// order of the log. Batches at offsets already replayed are ignored, so the
// sender may repeat some after a Restart.
type Applied struct {
	// BaseOffset is the offset of the batch's first record. The batch's own
	// field need not have been patched.
	BaseOffset int64
	// Removed is how many offsets between the batch before this one and this one
	// log compaction has left without a record.
	Removed int64
	// Batch belongs to the actor.
	Batch batch.Batch
}

// MessageClass implements runtime.Classed.
func (*Applied) MessageClass() runtime.Class { return runtime.Reliable }

// BecomeLeader tells that this replica leads the partition in an epoch.
type BecomeLeader struct {
	// Epoch is the leader epoch (R2); it grows with each leadership.
	Epoch int32
	// Start is the end of the log when the leadership began: the coordinator
	// serves once everything below has been replayed.
	Start int64
	// Leadership numbers leaderships, also those that begin again within an
	// epoch. An actor that restarts may be told what was meant for the instance
	// before it; what it is told later has a higher number and counts.
	Leadership uint64
}

// MessageClass implements runtime.Classed.
func (*BecomeLeader) MessageClass() runtime.Class { return runtime.Reliable }

// Resign tells that this replica no longer leads the partition in an epoch;
// an older one is ignored.
type Resign struct {
	// Epoch is the leadership that ended.
	Epoch int32
}

// MessageClass implements runtime.Classed.
func (*Resign) MessageClass() runtime.Class { return runtime.Reliable }

// TopicsDeleted tells a leader to drop all offsets of topics that are gone.
// Followers ignore it.
type TopicsDeleted struct {
	// Names are the topics' names.
	Names []string
}

// Append is what the coordinator wants written.
type Append struct {
	// Partition and Epoch name the leadership that decided it: the log refuses
	// any other.
	Partition, Epoch int32
	// Leadership is that of the [BecomeLeader]; the log refuses an older one.
	Leadership uint64
	// Token comes back in [Appended].
	Token uint64
	// Batch is one record batch; it belongs to the log.
	Batch batch.Batch
	// Transaction is set if the batch is part of a transaction, whose producer
	// the log has to verify (R23).
	Transaction *groupfsm.Transaction
}

// Appended is the outcome of an [Append].
type Appended struct {
	// Token is the append's.
	Token uint64
	// Code is 0 if the batch has applied, else the Kafka error.
	Code int16
	// NextOffset is the offset after the batch if it has applied.
	NextOffset int64
}

// MessageClass implements runtime.Classed: a completion.
func (*Appended) MessageClass() runtime.Class { return runtime.Reliable }

// Confirmed is the outcome of [Log.Confirm].
type Confirmed struct {
	// Token is that of the question.
	Token uint64
	// Code is 0 if the node still leads in the epoch, else the Kafka error.
	Code int16
	// NextOffset is the end of the log that must be replayed before reads of
	// that moment may be answered.
	NextOffset int64
}

// MessageClass implements runtime.Classed: a completion.
func (*Confirmed) MessageClass() runtime.Class { return runtime.Reliable }

// Log is the coordinator's port to its partition. Its methods do not block;
// the answers are messages to the actor.
type Log interface {
	// Attach is called when an actor starts, also after a restart: the log
	// sends a Restart, the Applied batches from there on, and BecomeLeader if
	// the replica leads. Its Start then lies behind every append that the log
	// was given before, for the actor has forgotten them.
	Attach(to *runtime.Ref, partition int32)
	// Append asks to append a batch. Exactly one *Appended follows, unless the
	// leadership ends first. Once an error was reported the batch either never
	// applies or stands before everything appended later: so a late commit
	// cannot overwrite a newer one.
	Append(to *runtime.Ref, a Append)
	// Confirm asks if this node still leads the partition in an epoch (R7).
	// One *Confirmed follows, unless the leadership ends first.
	Confirm(to *runtime.Ref, partition, epoch int32, token uint64)
}

// topicsKnown tells that the topics are at least as new as a leadership.
type topicsKnown struct{ leadership uint64 }

// MessageClass implements runtime.Classed: a completion.
func (topicsKnown) MessageClass() runtime.Class { return runtime.Reliable }

// wake, sweep and census are the actor's own timers.
type (
	wake   struct{}
	sweep  struct{}
	census struct{}
)
