package history

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// Kinds of violations of transactions.
const (
	AbortedRead Kind = "aborted read"        // a read_committed consumer received an uncommitted record
	Torn        Kind = "torn transaction"    // part of it is committed
	Hanging     Kind = "hanging transaction" // it blocks read_committed consumers and does not end
)

// Transactions records the transactions that clients wrote to an input topic. Other clients copy
// each committed record exactly once. All methods are safe for concurrent use.
type Transactions struct {
	mu   sync.Mutex
	all  []*Transaction
	of   map[Value]*Transaction
	next int64
}

// Transaction is one of them.
type Transaction struct {
	t       *Transactions
	values  []Value
	outcome Outcome
}

// Outcome is what the client of a transaction knows of its end.
type Outcome int

const (
	// Aborted is the outcome unless the client has requested a commit.
	Aborted Outcome = iota
	// InDoubt is the outcome of a commit without a response.
	InDoubt
	// Committed means that consumers must receive all of its records.
	Committed
)

// transactor is the producer in the values of transactions: they are numbered together.
const transactor = 1

// NewTransactions returns an empty history.
func NewTransactions() *Transactions { return &Transactions{of: make(map[Value]*Transaction)} }

// Begin notes a transaction.
func (t *Transactions) Begin() *Transaction {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := &Transaction{t: t}
	t.all = append(t.all, x)
	return x
}

// Sent returns the value of the transaction's next record.
func (x *Transaction) Sent() Value {
	x.t.mu.Lock()
	defer x.t.mu.Unlock()
	x.t.next++
	v := Value{Producer: transactor, Seq: x.t.next}
	x.values = append(x.values, v)
	x.t.of[v] = x
	return v
}

// Ended notes what is known of the transaction's end. It must be InDoubt before a commit is
// asked for.
func (x *Transaction) Ended(o Outcome) {
	x.t.mu.Lock()
	defer x.t.mu.Unlock()
	x.outcome = o
}

// Count returns how many transactions have an outcome.
func (t *Transactions) Count(o Outcome) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, x := range t.all {
		if x.outcome == o {
			n++
		}
	}
	return n
}

// Check compares the history with the committed records of the input and of the copies, which keep
// the values of their originals. All clients must have stopped.
func (t *Transactions) Check(input, copies map[Partition][]Entry) []Violation {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []Violation
	violate := func(kind Kind, p Partition, offset int64, format string, args ...any) {
		out = append(out, Violation{Kind: kind, Partition: p, Offset: offset, Detail: fmt.Sprintf(format, args...)})
	}
	committed := t.places(input, violate)
	copied := t.places(copies, violate)
	for _, x := range t.all {
		var there []Value
		for _, v := range x.values {
			at, ok := committed[v]
			if !ok {
				continue
			}
			there = append(there, v)
			if _, ok := copied[v]; !ok {
				violate(Lost, at.Partition, at.offset, "%v is committed and was not copied", v)
			}
		}
		switch {
		case len(there) == len(x.values) && x.outcome != Aborted, len(there) == 0 && x.outcome != Committed:
		case x.outcome == Aborted:
			violate(AbortedRead, committed[there[0]].Partition, committed[there[0]].offset, "%v belongs to an aborted transaction", there[0])
		case len(there) == 0:
			violate(Lost, Partition{}, 0, "all records of the committed transaction that began with %v are missing", x.values[0])
		default:
			violate(Torn, committed[there[0]].Partition, committed[there[0]].offset, "a transaction has %d records, but only %d are committed", len(x.values), len(there))
		}
	}
	for _, p := range sortedPartitions(copies) {
		for _, e := range copies[p] {
			if _, ok := committed[e.Value]; !ok && t.of[e.Value] != nil {
				violate(AbortedRead, p, e.Offset, "%v was copied and is not committed", e.Value)
			}
		}
	}
	return out
}

// places returns where the records are, and complains about unknown and repeated ones.
func (t *Transactions) places(logs map[Partition][]Entry, violate func(Kind, Partition, int64, string, ...any)) map[Value]place {
	found := make(map[Value]place)
	for _, p := range sortedPartitions(logs) {
		for _, e := range logs[p] {
			first, twice := found[e.Value]
			switch {
			case t.of[e.Value] == nil:
				violate(Unknown, p, e.Offset, "%v was never sent", e.Value)
			case twice:
				violate(Duplicate, p, e.Offset, "%v is also in %v at offset %d", e.Value, first.Partition, first.offset)
			default:
				found[e.Value] = place{p, e.Offset}
			}
		}
	}
	return found
}

func sortedPartitions(logs map[Partition][]Entry) []Partition {
	return slices.SortedFunc(maps.Keys(logs), comparePartitions)
}
