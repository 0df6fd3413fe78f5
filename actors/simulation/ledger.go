package simulation

import (
	"fmt"

	"chronik/wal/partlog"
)

// place names a partition.
type place struct {
	topic string
	index int32
}

// String returns topic/index.
func (p place) String() string { return fmt.Sprintf("%s/%d", p.topic, p.index) }

// ledger records the responses that clients received, for comparison with the logs. It follows the
// approach of chaos/history, which supports only black-box tests.
type ledger struct {
	w       *world
	items   []*item
	byValue map[uint64]*item
	next    uint64
	read    map[place]map[int64]uint64
	commits int
	checked int // records compared
}

func newLedger(w *world) *ledger {
	return &ledger{w: w, byValue: make(map[uint64]*item), read: make(map[place]map[int64]uint64), next: 1}
}

// item notes a batch of n records that is about to be sent.
func (l *ledger) item(s *stream, n int) *item {
	it := &item{s: s, first: l.next, n: n, order: len(l.items), offset: -1}
	for range n {
		l.byValue[l.next] = it
		l.next++
	}
	l.items = append(l.items, it)
	return it
}

// acked checks an acknowledgement against what is known already.
func (l *ledger) acked(it *item) {
	if it.offset < 0 {
		l.w.failf("%s: batch %d is acknowledged at offset %d", it.s.name, it.first, it.offset)
	}
	l.w.counts["records acknowledged"] += it.n
}

// delivered checks a consumer's records: every offset arrives once and always holds the same
// record.
func (l *ledger) delivered(p place, from int64, records []record) {
	seen := l.read[p]
	if seen == nil {
		seen = make(map[int64]uint64)
		l.read[p] = seen
	}
	for _, r := range records {
		if r.offset != from {
			l.w.failf("%v: offset %d is delivered instead of %d", p, r.offset, from)
			return
		}
		from++
		l.w.counts["records delivered"]++
		if before, ok := seen[r.offset]; ok && before != r.value {
			l.w.failf("%v: offset %d was record %d and is %d", p, r.offset, before, r.value)
		}
		seen[r.offset] = r.value
	}
}

// check compares a partition's replicas with each other and with the clients' responses. It runs
// after all faults have ended and everything is applied.
func (l *ledger) check(p place, views []*partlog.View) {
	var logs [][]record
	for i, v := range views {
		if v.LogStart() != views[0].LogStart() || v.HighWatermark() != views[0].HighWatermark() {
			l.w.failf("%v: replicas hold [%d, %d) and [%d, %d)", p, views[0].LogStart(), views[0].HighWatermark(), v.LogStart(), v.HighWatermark())
			return
		}
		log, err := readView(v, v.LogStart(), v.HighWatermark())
		if err != nil {
			l.w.failf("%v: replica %d: %v", p, i+1, err)
			return
		}
		logs = append(logs, log)
		l.checked += len(log)
	}
	for _, log := range logs[1:] {
		for i := range log {
			if i >= len(logs[0]) || log[i] != logs[0][i] {
				l.w.failf("%v: replicas differ at offset %d", p, log[i].offset)
				return
			}
		}
	}
	l.checkLog(p, views[0].LogStart(), logs[0])
}

func (l *ledger) checkLog(p place, start int64, log []record) {
	found := make(map[uint64]int64, len(log))
	last := make(map[*stream]*item)
	for i, r := range log {
		if r.offset != start+int64(i) {
			l.w.failf("%v: offset gap: found %d, expected %d", p, r.offset, start+int64(i))
			return
		}
		it := l.byValue[r.value]
		if it == nil || it.s.topic != p.topic || it.s.index != p.index {
			l.w.failf("%v: offset %d holds record %d, which was never sent to this partition", p, r.offset, r.value)
			return
		}
		if at, twice := found[r.value]; twice {
			l.w.failf("%v: record %d is at offset %d and at %d", p, r.value, at, r.offset)
			return
		}
		found[r.value] = r.offset
		if it.fate == failed && !it.loose {
			l.w.failf("%v: record %d was answered %v and is at offset %d", p, r.value, it.answer, r.offset)
		}
		if before := last[it.s]; before != nil && before.order > it.order && (it.s.id >= 0 || it.firm() && before.firm()) {
			l.w.failf("%v: record %d follows record %d of its producer, which was sent later", p, r.value, before.first)
		}
		last[it.s] = it
		if was, ok := l.read[p][r.offset]; ok && was != r.value {
			l.w.failf("%v: offset %d was delivered as record %d and holds %d", p, r.offset, was, r.value)
		}
	}
	l.checkItems(p, start, found)
}

// firm reports whether the batch has a defined order among its producer's batches, even if the
// producer is not idempotent.
func (it *item) firm() bool { return !it.loose && !it.again }

// checkItems looks for every acknowledged record at its offset.
func (l *ledger) checkItems(p place, start int64, found map[uint64]int64) {
	for _, it := range l.items {
		if it.s.topic != p.topic || it.s.index != p.index || it.fate != acknowledged {
			continue
		}
		for i := range it.n {
			want := it.offset + int64(i)
			at, ok := found[it.first+uint64(i)]
			switch {
			case ok && at != want:
				l.w.failf("%v: record %d was acknowledged at %d and is at %d", p, it.first+uint64(i), want, at)
			case !ok && want >= start:
				l.w.failf("%v: record %d was acknowledged at %d and is lost", p, it.first+uint64(i), want)
			}
		}
	}
}
