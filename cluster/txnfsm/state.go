package txnfsm

import (
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// The states of a transactional ID that appear in the log.
const (
	empty          = kmsg.TransactionStateEmpty
	ongoing        = kmsg.TransactionStateOngoing
	prepareCommit  = kmsg.TransactionStatePrepareCommit
	prepareAbort   = kmsg.TransactionStatePrepareAbort
	completeCommit = kmsg.TransactionStateCompleteCommit
	completeAbort  = kmsg.TransactionStateCompleteAbort
)

func prepared(commit bool) kmsg.TransactionState {
	if commit {
		return prepareCommit
	}
	return prepareAbort
}

// The values of Transaction.ClientVersion, which are levels of Kafka's transaction.version.
// A new client's epoch rises with each transaction (KIP-890).
const (
	oldClient int16 = 0
	newClient int16 = 2
)

// Types shared with the group coordinator.
type (
	// TopicPartition names one partition of a topic.
	TopicPartition = groupfsm.TopicPartition
	// Record is one record for the __transaction_state partition.
	Record = groupfsm.Record
	// RecordError reports a record whose key or value could not be decoded.
	RecordError = groupfsm.RecordError
)

// NoProducer is the value of an absent producer ID or epoch.
const NoProducer = -1

// highestEpoch is the highest epoch issued to a producer. One more remains so that markers can
// still fence it.
const highestEpoch int16 = math.MaxInt16 - 1

// Producer is a producer id with an epoch.
type Producer struct {
	// ID is the producer id, [NoProducer] for none.
	ID int64
	// Epoch distinguishes successive owners of the ID. Only the highest may write.
	Epoch int16
}

var unsetProducer = Producer{ID: NoProducer, Epoch: NoProducer}

// exhausted reports whether the producer has no epochs left and needs a new ID.
func (p Producer) exhausted() bool { return p.Epoch >= highestEpoch }

// raised returns the producer that fences p.
func (p Producer) raised() Producer {
	return Producer{ID: p.ID, Epoch: min(p.Epoch, highestEpoch) + 1}
}

// Transaction is the logged state of one transactional ID. A value in a [State] is never modified,
// only replaced.
type Transaction struct {
	// State is Empty, Ongoing, or a Prepare or Complete state of the last transaction.
	State kmsg.TransactionState
	// Producer is the current producer. While a transaction ends, it is the one in the markers.
	Producer Producer
	// Last is the current owner's identity before its epoch was bumped, used to recognize retries.
	// It is unset if another producer took over the ID.
	Last Producer
	// NextProducerID replaces an exhausted Producer once the transaction has ended. Otherwise it is
	// [NoProducer].
	NextProducerID int64
	// ClientVersion is the transaction.version of the last change: 0 or 2.
	ClientVersion int16
	// TimeoutMs is how long a transaction may stay open.
	TimeoutMs int32
	// Partitions lists the transaction's partitions, sorted and unique. It is empty if State is
	// Empty or Complete.
	Partitions []TopicPartition
	// UpdateMs is when the record was created. StartMs is when the transaction began, or -1 if
	// there was none. Both are Unix milliseconds.
	UpdateMs, StartMs int64
	// Ordinal identifies the end of the transaction while its markers are written; otherwise it is
	// 0. It is the offset of the deciding record plus 1, so it increases from one transaction of an
	// ID to the next, across leaders (R22).
	Ordinal uint64
}

// ending reports whether the outcome is decided but markers may be missing.
func (t *Transaction) ending() bool { return t.State == prepareCommit || t.State == prepareAbort }

// resting reports whether no transaction is open or ending.
func (t *Transaction) resting() bool { return t.State != ongoing && !t.ending() }

// was reports whether p is the current owner's previous identity.
func (t *Transaction) was(p Producer) bool { return p.Epoch >= 0 && p == t.Last }

// client returns the identity that the owner must use in its next transaction.
func (t *Transaction) client() Producer {
	if t.NextProducerID != NoProducer {
		return Producer{ID: t.NextProducerID}
	}
	return t.Producer
}

// has reports whether all partitions are part of the transaction.
func (t *Transaction) has(partitions ...TopicPartition) bool {
	for _, tp := range partitions {
		if _, found := slices.BinarySearchFunc(t.Partitions, tp, TopicPartition.Compare); !found {
			return false
		}
	}
	return true
}

// State is the replicated state of one __transaction_state partition. It changes only by
// [State.Replay].
type State struct {
	txns map[string]*Transaction
	next int64
}

// NewState returns the state of an empty log.
func NewState() *State { return &State{txns: map[string]*Transaction{}} }

// NextOffset returns the end of what was replayed: the offset of the next record.
func (s *State) NextOffset() int64 { return s.next }

// Advance moves NextOffset forward to next, past offsets that have no record to replay.
func (s *State) Advance(next int64) { s.next = max(s.next, next) }

// IDs returns all transactional ids, sorted.
func (s *State) IDs() []string { return slices.Sorted(maps.Keys(s.txns)) }

// Transaction returns the logged state of a transactional ID, or nil. The caller must not modify
// it.
func (s *State) Transaction(id string) *Transaction { return s.txns[id] }
