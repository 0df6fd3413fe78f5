package batch

import "sort"

// AbortedTxn is one row of a transaction index (KIP-98).
type AbortedTxn struct {
	ProducerID  int64
	FirstOffset int64 // of the transaction's first batch
	LastOffset  int64 // of the abort marker
	// LastStable is the last stable offset after the marker. It is never below the log start of
	// that time, so it can lie inside or above a batch of a transaction that was still open.
	LastStable int64
}

// AbortedIn appends to dst those of rows (ordered by LastOffset) that have
// records in [from, to). from must not be below the log start.
func AbortedIn(dst, rows []AbortedTxn, from, to int64) []AbortedTxn {
	first := sort.Search(len(rows), func(i int) bool { return rows[i].LastOffset >= from })
	for _, row := range rows[first:] {
		if row.FirstOffset < to {
			dst = append(dst, row)
		}
		if row.LastStable >= to {
			break // transactions that were aborted later began at or above to
		}
	}
	return dst
}

// AbortedWithin returns the rows (ordered by LastOffset) that have records in bufs, which hold
// whole batches. It modifies rows. Compaction removes the records of aborted transactions, and
// later their markers. Without the marker, a reader would apply a row to everything that the
// producer wrote afterwards.
func AbortedWithin(rows []AbortedTxn, bufs [][]byte) []AbortedTxn {
	if len(rows) == 0 {
		return rows
	}
	there := make([]bool, len(rows))
	for _, buf := range bufs {
		for len(buf) >= HeaderSize {
			b, size := Batch(buf), Batch(buf).Size()
			if size < HeaderSize || size > len(buf) {
				break // not a valid batch
			}
			buf = buf[size:]
			if !b.IsTransactional() || b.IsControl() {
				continue
			}
			offset, producer := b.BaseOffset(), b.ProducerID()
			for i := sort.Search(len(rows), func(i int) bool { return rows[i].LastOffset > offset }); i < len(rows); i++ {
				if rows[i].ProducerID == producer {
					there[i] = there[i] || rows[i].FirstOffset <= offset
					break
				}
				// The batch may begin below the log start, but it ends at or above it. So only its
				// last offset distinguishes a real last stable offset from one that DeleteRecords
				// has raised.
				if rows[i].LastStable > b.LastOffset() {
					break // transactions that were aborted later began after this batch
				}
			}
		}
	}
	kept := rows[:0]
	for i, row := range rows {
		if there[i] {
			kept = append(kept, row)
		}
	}
	return kept
}
