package statelog

import (
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/protocol/batch"
)

// Restart resets a coordinator to the state of an empty log. It is sent when the coordinator
// starts and when its replica was rebuilt. The whole log follows as Applied.
type Restart struct {
	// Start is the log's first offset.
	Start int64
}

// MessageClass implements runtime.Classed: state must not be lost.
func (*Restart) MessageClass() runtime.Class { return runtime.Reliable }

// Applied delivers one batch of the partition, in log order, on every replica. Coordinators
// ignore batches that they have already replayed, so the sender may repeat some after a Restart.
type Applied struct {
	// BaseOffset is the offset of the first record. The batch's own field may be unset.
	BaseOffset int64
	// Removed is the number of offsets between the previous batch and this one that compaction
	// has left without a record.
	Removed int64
	// Batch is owned by the receiver.
	Batch batch.Batch
}

// MessageClass implements runtime.Classed.
func (*Applied) MessageClass() runtime.Class { return runtime.Reliable }

// BecomeLeader reports that this replica leads the partition.
type BecomeLeader struct {
	// Epoch is the leader epoch (R2).
	Epoch int32
	// Start is the log end when the leadership began. The coordinator serves requests once it
	// has replayed everything below.
	Start int64
	// Leadership numbers all leaderships, including those that restart within an epoch. A
	// restarted coordinator may receive a message meant for its previous instance; the message
	// meant for it has a higher number and wins.
	Leadership uint64
}

// MessageClass implements runtime.Classed.
func (*BecomeLeader) MessageClass() runtime.Class { return runtime.Reliable }

// Resign reports that this replica no longer leads the partition.
type Resign struct {
	// Epoch is the leader epoch that ended. A coordinator in a later epoch ignores the message.
	Epoch int32
}

// MessageClass implements runtime.Classed.
func (*Resign) MessageClass() runtime.Class { return runtime.Reliable }

// Append is a coordinator's write to its partition.
type Append struct {
	// Partition and Epoch name the leadership that made the decision. The log rejects the append
	// under any other leadership.
	Partition, Epoch int32
	// Leadership is the number from [BecomeLeader]. The log rejects an older one.
	Leadership uint64
	// Token is returned in [Appended].
	Token uint64
	// Batch is one record batch, owned by the log.
	Batch batch.Batch
	// Transaction is set if the batch is part of a transaction, whose producer the log must
	// verify (R23).
	Transaction *groupfsm.Transaction
}

// Appended is the outcome of an [Append].
type Appended struct {
	// Token identifies the append.
	Token uint64
	// Code is 0 if the batch was applied, otherwise a Kafka error code.
	Code int16
	// NextOffset is the offset after the batch, if it was applied.
	NextOffset int64
}

// MessageClass implements runtime.Classed: a completion.
func (*Appended) MessageClass() runtime.Class { return runtime.Reliable }

// Confirmed is the outcome of [Port.Confirm].
type Confirmed struct {
	// Token identifies the confirmation.
	Token uint64
	// Code is 0 if the node still leads in the epoch, otherwise a Kafka error code.
	Code int16
	// NextOffset is how far the log must be replayed before the waiting reads are served.
	NextOffset int64
}

// MessageClass implements runtime.Classed: a completion.
func (*Confirmed) MessageClass() runtime.Class { return runtime.Reliable }
