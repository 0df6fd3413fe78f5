package partlog

import (
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"chronik/protocol/batch"
)

// abortedTxns are a view's aborted transactions, ordered by the offsets of their markers.
// Later views may share the array and have more rows in it.
type abortedTxns struct {
	rows []batch.AbortedTxn
	// forgotten is the offset below which markers have no rows, see [Log.ForgetAborted].
	forgotten int64
}

// abortedOf returns the aborted transactions in d from logStart on.
func abortedOf(d *Durable, logStart int64) *abortedTxns {
	return (&abortedTxns{slices.Clip(d.Aborted), d.Forgotten}).from(logStart)
}

// endedBelow returns how many of the rows end below an offset.
func (a *abortedTxns) endedBelow(offset int64) int {
	if a == nil {
		return 0
	}
	return sort.Search(len(a.rows), func(i int) bool { return a.rows[i].LastOffset >= offset })
}

// from returns the rows that remain at a higher log start.
func (a *abortedTxns) from(logStart int64) *abortedTxns {
	gone := a.endedBelow(logStart)
	switch {
	case a == nil || gone == len(a.rows) && a.forgotten <= logStart:
		return nil
	case gone == 0:
		return a
	}
	return &abortedTxns{slices.Clone(a.rows[gone:]), a.forgotten}
}

// with returns the rows with one appended. Apply goroutine only: nothing else extends the array.
func (a *abortedTxns) with(row batch.AbortedTxn) *abortedTxns {
	if a == nil {
		return &abortedTxns{rows: []batch.AbortedTxn{row}}
	}
	return &abortedTxns{append(a.rows, row), a.forgotten}
}

func (a *abortedTxns) forgottenBelow() int64 {
	if a == nil {
		return 0
	}
	return a.forgotten
}

// AbortedIn appends to dst the aborted transactions with records or markers in [from, to), except
// forgotten ones. The rows belong to the view, so none below its last stable offset is missing.
func (v *View) AbortedIn(dst []batch.AbortedTxn, from, to int64) []batch.AbortedTxn {
	if v.aborted == nil {
		return dst
	}
	dst = batch.AbortedIn(dst, v.aborted.rows, from, to)
	return dst
}

// ReadCommitted is [View.Read] up to the last stable offset. It also returns the aborted
// transactions that have records in dst, using scratch as storage.
//
// Replicas compact independently, so this one may still have records of forgotten transactions. The
// first read in that range reconstructs them from their markers, which are kept as long as the
// records.
func (v *View) ReadCommitted(dst *Read, scratch []batch.AbortedTxn, offset int64, maxBytes int, minOneBatch bool) ([]batch.AbortedTxn, error) {
	rows := scratch[:0]
	if offset >= v.aborted.forgottenBelow() {
		if err := v.Read(dst, offset, maxBytes, minOneBatch, v.stable); err != nil {
			return rows, err
		}
		return batch.AbortedWithin(v.AbortedIn(rows, offset, dst.Next), dst.Bufs), nil
	}
	for l := v.log; ; {
		r, err := l.recall()
		if err != nil {
			dst.Release()
			return rows, err
		}
		now := l.View() // an older view may have records that the scan no longer saw
		if err := now.Read(dst, offset, maxBytes, minOneBatch, min(v.stable, now.stable)); err != nil {
			return rows, err
		}
		if r.of == l.lineage() {
			rows = now.AbortedIn(batch.AbortedIn(rows, r.rows, offset, dst.Next), offset, dst.Next)
			return batch.AbortedWithin(rows, dst.Bufs), nil
		}
	}
}

// Forgettable returns the number of aborted transactions that have no records here any more, and an
// offset below which exactly those transactions end.
func (v *View) Forgettable() (n int, below int64) {
	if v.aborted == nil {
		return 0, 0
	}
	below = v.files.cleanPrefix()
	return v.aborted.endedBelow(below), below
}

// ForgetAborted drops the aborted transactions that end below an offset. Apply goroutine only.
func (l *Log) ForgetAborted(below int64) {
	l.update(func(v *View) bool {
		next := &abortedTxns{forgotten: max(below, v.aborted.forgottenBelow())}
		if left := v.aborted.from(below); left != nil {
			next.rows = left.rows
		}
		v.aborted = next
		return true
	})
}

// cleanPrefix returns an offset below which the log is fully compacted, so that no records of
// aborted transactions remain there.
func (f *layout) cleanPrefix() (end int64) {
	if f == nil {
		return 0
	}
	for i := range f.segs {
		seg := &f.segs[i]
		if end = seg.cleanEnd(); end < seg.end {
			break
		}
	}
	return end
}

// lineage changes whenever a log may have gained records of aborted transactions that have no rows.
type lineage struct {
	forgotten int64
	emptied   uint64
	repaired  int64 // generation of the newest rewritten segment that is not compacted at all
}

func (l *Log) lineage() lineage {
	v := l.View()
	is := lineage{forgotten: v.aborted.forgottenBelow(), emptied: l.emptied.Load()}
	if v.files != nil {
		for i := range v.files.segs {
			if seg := &v.files.segs[i]; seg.cleanEnd() == seg.base {
				is.repaired = max(is.repaired, seg.compacted.generation)
			}
		}
	}
	return is
}

// recalled holds the forgotten transactions that still had records in a log.
type recalled struct {
	of   lineage
	rows []batch.AbortedTxn
}

// recalls lets concurrent readers share one scan of the log.
type recalls struct {
	mu   sync.Mutex
	last atomic.Pointer[recalled]
}

// recall returns the forgotten transactions that still have records in the log.
func (l *Log) recall() (*recalled, error) {
	if r := l.recalls.last.Load(); r != nil && r.of == l.lineage() {
		return r, nil
	}
	l.recalls.mu.Lock()
	defer l.recalls.mu.Unlock()
	_, err := l.loadedFiles(l.View())
	if err != nil {
		return nil, err
	}
	r := &recalled{of: l.lineage()}
	if last := l.recalls.last.Load(); last != nil && last.of == r.of {
		return last, nil
	}
	if r.rows, err = l.scanAborted(l.View().files.cleanPrefix(), r.of.forgotten); err != nil {
		return nil, err
	}
	l.recalls.last.Store(r)
	return r, nil
}

// scanAborted returns the aborted transactions that have records and their marker in [from, to).
func (l *Log) scanAborted(from, to int64) (rows []batch.AbortedTxn, err error) {
	var read Read
	defer read.Release()
	open := make(map[int64]int64) // first offset, by producer
	for {
		v := l.View()
		if from = max(from, v.logStart); from >= min(to, v.end) {
			return rows, nil
		}
		switch err := v.Read(&read, from, windowBytes, true, to); {
		case errors.Is(err, ErrOffsetOutOfRange):
			continue // the log start has passed it meanwhile
		case err != nil:
			return nil, err
		case read.Next <= from:
			return rows, nil
		}
		for _, buf := range read.Bufs {
			for len(buf) > 0 {
				b := batch.Batch(buf[:batch.Batch(buf).Size()])
				rows, buf = noteAborted(rows, open, b), buf[len(b):]
			}
		}
		from = read.Next
	}
}

// noteAborted tracks the open transactions of a log and adds a row if b aborts one.
func noteAborted(rows []batch.AbortedTxn, open map[int64]int64, b batch.Batch) []batch.AbortedTxn {
	producer := b.ProducerID()
	first, begun := open[producer]
	if !b.IsControl() {
		if b.IsTransactional() && !begun {
			open[producer] = b.BaseOffset()
		}
		return rows
	}
	marker, err := batch.ParseMarker(b)
	if err != nil || !begun {
		return rows
	}
	delete(open, producer)
	if marker.Commit {
		return rows
	}
	stable := b.NextOffset()
	for _, first := range open {
		stable = min(stable, first)
	}
	return append(rows, batch.AbortedTxn{ProducerID: producer, FirstOffset: first, LastOffset: b.BaseOffset(), LastStable: stable})
}
