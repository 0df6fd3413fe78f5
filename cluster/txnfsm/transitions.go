package txnfsm

import "slices"

// The transitions from one record of an ID to the next. They have no side effects: a result takes
// effect only once it is in the log, so a rejected record uses up no epoch.

// initialized assigns an ID to a producer that has no transaction yet. last is its previous
// identity, if any.
func initialized(p, last Producer, timeoutMs int32, nowMs int64) *Transaction {
	return &Transaction{
		State: empty, Producer: p, Last: last, NextProducerID: NoProducer,
		TimeoutMs: timeoutMs, UpdateMs: nowMs, StartMs: noTimestamp,
	}
}

// joinedBy adds partitions, which begins a transaction if none is open.
func (t *Transaction) joinedBy(partitions []TopicPartition, clientVersion int16, nowMs int64) *Transaction {
	next := *t
	if t.State != ongoing {
		next.State, next.StartMs = ongoing, nowMs
	}
	next.ClientVersion, next.UpdateMs = clientVersion, nowMs
	next.Partitions = sorted(slices.Concat(t.Partitions, partitions))
	return &next
}

// ended decides an open transaction of a client that keeps its epoch.
func (t *Transaction) ended(commit bool, nowMs int64) *Transaction {
	next := *t
	next.State, next.Last, next.ClientVersion, next.UpdateMs = prepared(commit), unsetProducer, oldClient, nowMs
	return next.completedIfEmpty(nowMs)
}

// endedAndFenced decides a transaction, open or not, and bumps the epoch so that late writes cannot
// join the next one. last is the identity that may still ask for the outcome, if any. nextID
// replaces the producer ID if that is exhausted.
func (t *Transaction) endedAndFenced(commit bool, last Producer, nextID, nowMs int64) *Transaction {
	next := *t
	if t.State != ongoing {
		next.StartMs = nowMs
	}
	if t.Producer.exhausted() {
		next.NextProducerID = nextID
	}
	next.Producer, next.Last = t.Producer.raised(), last
	next.State, next.ClientVersion, next.UpdateMs = prepared(commit), newClient, nowMs
	return next.completedIfEmpty(nowMs)
}

// completedIfEmpty saves the second record if no partition needs a marker.
func (t *Transaction) completedIfEmpty(nowMs int64) *Transaction {
	if len(t.Partitions) == 0 {
		return t.completed(nowMs)
	}
	return t
}

// completed returns the state after all partitions have their markers.
func (t *Transaction) completed(nowMs int64) *Transaction {
	next := *t
	next.State = completeAbort
	if t.State == prepareCommit {
		next.State = completeCommit
	}
	next.Producer, next.NextProducerID = t.client(), NoProducer
	next.Partitions, next.Ordinal, next.UpdateMs = nil, 0, nowMs
	return &next
}

func sorted(partitions []TopicPartition) []TopicPartition {
	slices.SortFunc(partitions, TopicPartition.Compare)
	return slices.Compact(partitions)
}
