package simulation

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// txn is one transaction as its producer knows it.
type txn struct {
	w      *world
	owner  string
	story  []string // its history, for failure messages
	values []uint64 // of its records
	end    ending
	asked  bool // a commit was requested
}

// ending is a transaction's outcome as its producer knows it. Unless the producer requested a
// commit, the transaction must be aborted, whatever the responses were.
type ending uint8

const (
	undecided ending = iota
	committed
	aborted
)

// txnLedger records the responses of transactional producers and the records that read_committed
// consumers received.
type txnLedger struct {
	w       *world
	txns    []*txn
	byValue map[uint64]*txn
	place   map[uint64]place // of a record, as it was sent
	read    map[place]map[int64]uint64
	copied  map[uint64]uint64 // source record of each copy
	next    uint64
}

func newTxnLedger(w *world) *txnLedger {
	return &txnLedger{
		w: w, byValue: make(map[uint64]*txn), place: make(map[uint64]place), read: make(map[place]map[int64]uint64),
		copied: make(map[uint64]uint64), next: 1,
	}
}

func (l *txnLedger) begin(owner string) *txn {
	t := &txn{w: l.w, owner: owner}
	l.txns = append(l.txns, t)
	return t
}

// tell adds a line to the transaction's history.
func (t *txn) tell(format string, args ...any) {
	t.story = append(t.story, fmt.Sprintf("%v ", t.w.sim.Now().Sub(t.w.began))+fmt.Sprintf(format, args...))
}

// failf fails the run and includes the transaction's history.
func (t *txn) failf(format string, args ...any) {
	t.w.failf("%s\n%s", fmt.Sprintf(format, args...), t.told())
}

func (t *txn) told() string { return t.owner + ": " + strings.Join(t.story, "\n\t") }

// record notes a record that is about to be sent, and returns its value.
func (l *txnLedger) record(t *txn, p place) uint64 {
	value := l.next
	l.next++
	t.values = append(t.values, value)
	l.byValue[value], l.place[value] = t, p
	return value
}

// ended records the outcome that a producer received.
func (l *txnLedger) ended(t *txn, end ending) {
	if t.end == undecided && end != undecided {
		t.end = end
		l.w.counts[map[ending]string{committed: "transactions committed", aborted: "transactions aborted"}[end]]++
	}
}

// delivered checks the records that a read_committed consumer received.
func (l *txnLedger) delivered(who string, p place, records []record) {
	seen := l.read[p]
	if seen == nil {
		seen = make(map[int64]uint64)
		l.read[p] = seen
	}
	for _, r := range records {
		t := l.byValue[r.value]
		switch before, again := seen[r.offset]; {
		case t == nil || l.place[r.value] != p:
			l.w.failf("%s: %v: offset %d holds record %d, which was never sent to this partition", who, p, r.offset, r.value)
		case again && before != r.value:
			l.w.failf("%s: %v: offset %d was record %d and is %d", who, p, r.offset, before, r.value)
		case !t.asked:
			t.failf("%s: %v: offset %d holds record %d of a transaction that was never committed", who, p, r.offset, r.value)
		case t.end == aborted:
			t.failf("%s: %v: offset %d holds record %d of an aborted transaction", who, p, r.offset, r.value)
		}
		seen[r.offset] = r.value
	}
}

// check compares a partition's replicas with each other, and returns where its committed
// records are.
func (l *txnLedger) check(p place, views []*partlog.View, found map[uint64]int64) {
	var first []record
	for i, v := range views {
		if v.LastStable() != v.HighWatermark() {
			l.w.failf("%v: replica %d: a transaction hangs at %d, the end is %d", p, i+1, v.LastStable(), v.HighWatermark())
			return
		}
		records, _, err := readCommitted(v, v.LogStart(), v.HighWatermark(), 64<<10)
		if err != nil {
			l.w.failf("%v: replica %d: %v", p, i+1, err)
			return
		}
		if i == 0 {
			first = records
		}
		if !slices.Equal(first, records) {
			l.w.failf("%v: replicas 1 and %d have different committed records", p, i+1)
			return
		}
		l.w.clients.ledger.checked += len(records)
	}
	l.delivered("at the end", p, first)
	for _, offset := range slices.Sorted(maps.Keys(l.read[p])) {
		if _, there := slices.BinarySearchFunc(first, offset, func(r record, offset int64) int { return cmp.Compare(r.offset, offset) }); !there {
			l.w.failf("%v: record %d was read at offset %d as committed and is not", p, l.read[p][offset], offset)
			return
		}
	}
	for _, r := range first {
		if at, twice := found[r.value]; twice {
			l.w.failf("%v: record %d is at offset %d and at %d", p, r.value, at, r.offset)
			return
		}
		found[r.value] = r.offset
	}
}

// checkWhole checks that transactions are atomic and that each committed record was copied exactly
// once.
func (l *txnLedger) checkWhole(found map[uint64]int64) {
	for _, t := range l.txns {
		there := 0
		for _, value := range t.values {
			if _, ok := found[value]; ok {
				there++
			}
		}
		switch {
		case there > 0 && there < len(t.values):
			t.failf("a transaction is torn: %d of its records %d are committed", there, t.values)
			return
		case there == 0 && len(t.values) > 0 && t.end == committed:
			t.failf("a committed transaction is lost: records %d", t.values)
			return
		}
	}
	copies := make(map[uint64]uint64)
	for _, value := range slices.Sorted(maps.Keys(found)) {
		of, ok := l.copied[value]
		if !ok {
			continue
		}
		if before, twice := copies[of]; twice {
			l.byValue[value].failf("record %d of %v was copied twice, as %d and %d", of, l.place[of], before, value)
			return
		}
		copies[of] = value
	}
	for _, value := range slices.Sorted(maps.Keys(found)) {
		if _, ok := copies[value]; !ok && l.place[value].topic == topicInput {
			l.w.failf("%v: record %d at offset %d was not copied", l.place[value], value, found[value])
			return
		}
	}
	l.w.counts["records copied"] += len(copies)
}

// readCommitted reads [from, to) like a read_committed consumer, in reads of about maxBytes. It
// returns the next offset.
func readCommitted(v *partlog.View, from, to int64, maxBytes int) (out []record, next int64, err error) {
	next, err = eachCommitted(v, from, to, maxBytes, func(r batch.Record) error {
		out = append(out, record{r.Offset, binary.BigEndian.Uint64(r.Value)})
		return nil
	})
	return out, next, err
}

// eachCommitted is readCommitted with a callback for each record.
func eachCommitted(v *partlog.View, from, to int64, maxBytes int, fn func(batch.Record) error) (next int64, err error) {
	var read partlog.Read
	defer read.Release()
	for next = from; next < min(to, v.LastStable()); {
		rows, err := v.ReadCommitted(&read, nil, next, maxBytes, true)
		if err != nil {
			return next, err
		}
		slices.SortFunc(rows, func(a, b batch.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
		if err := filterAborted(from, &read, rows, fn); err != nil {
			return next, err
		}
		if read.Next <= next {
			return next, partlog.ErrOffsetOutOfRange
		}
		next = read.Next
	}
	return next, nil
}

// filterAborted calls fn for the records that the rows do not mark as aborted. Like clients it goes by the
// producer ids alone: one is aborted from a row's first offset to its next abort marker.
func filterAborted(from int64, read *partlog.Read, rows []batch.AbortedTxn, fn func(batch.Record) error) error {
	gone := make(map[int64]bool)
	for _, buf := range read.Bufs {
		for len(buf) > 0 {
			b, rest, err := batch.Next(buf)
			if err != nil {
				return err
			}
			buf = rest
			for len(rows) > 0 && rows[0].FirstOffset <= b.NextOffset()-1 {
				gone[rows[0].ProducerID] = true
				rows = rows[1:]
			}
			if b.IsControl() {
				m, err := batch.ParseMarker(b)
				if err != nil {
					return err
				}
				if !m.Commit {
					delete(gone, b.ProducerID())
				}
				continue
			}
			if b.IsTransactional() && gone[b.ProducerID()] {
				continue
			}
			for r, err := range batch.Records(b) {
				if err == nil && r.Offset >= from {
					err = fn(r)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// stableWithin is how long a transaction may block readers after faults and clients have stopped:
// the longest timeout plus the time to abort it.
const stableWithin = txnTimeoutMost + 5*time.Second

// stable waits until no transaction blocks readers, and checks the time limit.
func (w *world) stable() bool {
	begin := w.sim.Now()
	ok := w.until("all transactions have ended", func() bool { return w.hangs() == nil })
	if took := w.sim.Now().Sub(begin); ok && took > stableWithin {
		w.failf("a transaction held back readers for %v after the last fault", took)
	}
	return w.err == nil
}

// hanging is a replica in which a transaction is open.
type hanging struct {
	place
	view *partlog.View
}

// hangs returns the first replica in which a transaction is open, nil if there is none.
func (w *world) hangs() *hanging {
	image := w.image()
	if image == nil {
		return nil
	}
	for _, t := range image.SortedTopics() {
		for i := range t.Partitions {
			part := &t.Partitions[i]
			for _, r := range image.Shard(part.Shard).Replicas {
				at := w.groups[part.Shard].replica(r.ReplicaID)
				if at == nil || at.n.process == nil || at.n.Shards.Replica(part.Shard) == nil {
					continue
				}
				l := at.n.Shards.Replica(part.Shard).Log(part.ID)
				if l == nil {
					continue
				}
				if v := l.View(); v.LastStable() < v.HighWatermark() {
					return &hanging{place{t.Name, part.Index}, v}
				}
			}
		}
	}
	return nil
}

// String describes where the transaction hangs.
func (h *hanging) String() string {
	return fmt.Sprintf("a transaction holds back readers of %v at %d of %d", h.place, h.view.LastStable(), h.view.HighWatermark())
}

// storyOf returns the history of the transaction that blocks readers.
func (l *txnLedger) storyOf(h *hanging) string {
	var read partlog.Read
	defer read.Release()
	if err := h.view.Read(&read, h.view.LastStable(), 1, true, h.view.HighWatermark()); err != nil || len(read.Bufs) == 0 {
		return ""
	}
	b, _, err := batch.Next(read.Bufs[0])
	if err != nil {
		return ""
	}
	for r, err := range batch.Records(b) {
		if err == nil && len(r.Value) == 8 {
			if t := l.byValue[binary.BigEndian.Uint64(r.Value)]; t != nil {
				return t.told()
			}
		}
	}
	return ""
}
