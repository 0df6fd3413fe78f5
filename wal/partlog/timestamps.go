package partlog

import (
	"errors"
	"io/fs"

	"chronik/protocol/batch"
)

// timestampOffset is a record's offset, timestamp and leader epoch.
type timestampOffset struct {
	offset, timestamp int64
	epoch             int32
}

// OffsetForTimestamp returns the first record at or above the log start
// offset with a timestamp of at least ts (ms), with its timestamp and leader
// epoch, or found = false. It reads the time index and a few batches. A
// caller that serves read_committed compares the offset with LastStable
// itself. Errors are those of Read. Goroutine-safe. Source: Kafka protocol
// ListOffsets, KIP-79.
func (v *View) OffsetForTimestamp(ts int64) (offset, timestamp int64, epoch int32, found bool, err error) {
	return v.search(timeQuery{ts: ts, from: v.logStart})
}

// MaxTimestamp returns the first of the records with the largest timestamp at
// or above the log start offset, or found = false for a log without records.
// Otherwise as OffsetForTimestamp. Source: KIP-734.
func (v *View) MaxTimestamp() (offset, timestamp int64, epoch int32, found bool, err error) {
	return v.search(timeQuery{from: v.logStart, largest: true})
}

// timeQuery is a search by timestamp.
type timeQuery struct {
	ts      int64
	from    int64 // lowest offset that counts and was not searched yet
	largest bool  // the largest timestamp, instead of the first at or after ts
	best    timestampOffset
	found   bool
}

// done reports whether the search can stop.
func (q *timeQuery) done() bool { return q.found && !q.largest }

// may reports whether batches with this max timestamp can change the result.
func (q *timeQuery) may(maxTs int64) bool {
	if q.largest {
		return !q.found || maxTs > q.best.timestamp
	}
	return maxTs >= q.ts
}

// inspect looks at the records of a batch.
func (q *timeQuery) inspect(b batch.Batch) error {
	if b.LastOffset() < q.from || !q.may(b.MaxTimestamp()) {
		return nil
	}
	return batch.Scan(b, func(r *batch.Record) bool {
		if r.Offset >= q.from && q.may(r.Timestamp) {
			q.best = timestampOffset{offset: r.Offset, timestamp: r.Timestamp, epoch: b.LeaderEpoch()}
			q.found = true
		}
		return !q.found || q.largest
	})
}

func (v *View) search(q timeQuery) (offset, timestamp int64, epoch int32, found bool, err error) {
	if v.dropped || v.log.view.Load().dropped {
		return 0, 0, 0, false, ErrDropped
	}
	err = v.searchFiles(&q)
	for errors.Is(err, fs.ErrNotExist) {
		var now *View
		if now, err = v.successor(); err != nil {
			break
		}
		v = now
		if q.found && q.best.offset < v.logStart {
			q.found, q.from = false, v.logStart // the best match was deleted, and may have hidden others
		}
		q.from = max(q.from, v.logStart)
		err = v.searchFiles(&q)
	}
	for i := 0; err == nil && i < len(v.tail) && !q.done(); i++ {
		if q.may(v.tail[i].maxTs) {
			err = q.inspect(v.tail[i].bytes())
		}
	}
	if err != nil {
		v.log.judge(err)
	}
	if err != nil || !q.found {
		return 0, 0, 0, false, err
	}
	return q.best.offset, q.best.timestamp, q.best.epoch, true, nil
}

// searchFiles searches the files unless the tail covers the whole range. After an error, the next
// call resumes at the file that failed.
func (v *View) searchFiles(q *timeQuery) error {
	if len(v.tail) > 0 && v.tail[0].base <= q.from {
		return nil
	}
	files, err := v.log.loadedFiles(v)
	if err != nil {
		return err
	}
	for i := 0; i < len(files.segs) && !q.done(); i++ {
		seg := files.segs[i]
		if seg.end <= q.from || (seg.maxTs != unknownTs && !q.may(seg.maxTs)) {
			continue
		}
		if err := v.searchSegment(q, seg); err != nil {
			return err
		}
		q.from = seg.end
	}
	for i := 0; i < len(files.spill) && !q.done(); i++ {
		x := &files.spill[i]
		if x.end <= q.from || !q.may(x.maxTs) {
			continue
		}
		if err := v.searchSpill(q, x); err != nil {
			return err
		}
		q.from = x.end
	}
	return nil
}

func (v *View) searchSpill(q *timeQuery, x *spillExtent) error {
	s := v.log.store
	e, err := s.opts.Files.acquire(s, s.spillKey(x.file.seq))
	if err != nil {
		return err
	}
	defer s.opts.Files.release(e)
	w := walker{f: e.f, path: e.path, pos: x.pos, limit: x.pos + x.len, next: x.base, end: x.end}
	return v.searchRun(q, w, nil)
}

func (v *View) searchSegment(q *timeQuery, seg segment) error {
	s := v.log.store
	e, err := s.opts.Files.acquire(s, v.log.segmentKey(&seg))
	if err != nil {
		return err
	}
	defer s.opts.Files.release(e)
	x, err := s.indexOf(e, seg, true)
	for {
		switch {
		case err != nil:
			return err
		case x.damage != nil:
			return x.damage
		case !q.may(x.maxTs):
			return nil
		}
		err2 := v.searchIndexed(q, e, seg, x)
		if !errors.Is(err2, errIndexMismatch) {
			return err2
		}
		x, err = s.rebuildIndex(e, seg, x)
	}
}

// searchIndexed begins at the last time entry below the wanted timestamp, or
// at the log start offset, whichever is later.
func (v *View) searchIndexed(q *timeQuery, e *cachedFile, seg segment, x *segIndex) error {
	target := max(q.ts, 0)
	if q.largest {
		target = x.maxTs
	}
	from := max(q.from, seg.base)
	w := seg.walker(e)
	w.next = seg.base
	entry, ok := x.lookupTime(target)
	if !ok || x.base+int64(entry.rel) <= from {
		var last int64
		if w.pos, last = x.lookup(from); last >= 0 {
			w.next = anyOffset
		}
		return v.searchRun(q, w, nil)
	}
	// Largest: the entry before the maximum leads to the first batch with it.
	var last int64
	if w.pos, last = x.lookup(x.base + int64(entry.rel)); last >= 0 {
		w.next = anyOffset
	}
	return v.searchRun(q, w, &timeHint{offset: x.base + int64(entry.rel), ts: entry.ts})
}

// timeHint is a time index entry to be checked against the log.
type timeHint struct{ offset, ts int64 }

// searchRun inspects the batches from w on until the search is done.
func (v *View) searchRun(q *timeQuery, w walker, hint *timeHint) error {
	s := v.log.store
	buf := s.buffers.get(walkBytes)
	defer s.buffers.put(buf)
	w.buf = buf.b
	for !w.done() && !q.done() {
		h, err := w.header()
		if err != nil {
			return err
		}
		if hint != nil && h.MaxTimestamp() > hint.ts {
			return errIndexMismatch // else the search could end before the entry is compared
		}
		if hint != nil && h.LastOffset() >= hint.offset {
			if h.LastOffset() != hint.offset || h.MaxTimestamp() != hint.ts {
				return errIndexMismatch
			}
			hint = nil
		}
		if h.LastOffset() >= q.from && q.may(h.MaxTimestamp()) {
			if err := v.inspectBatch(q, &w, h); err != nil {
				return err
			}
			if h, err = w.header(); err != nil {
				return err
			}
		}
		w.skip(h)
	}
	return nil
}

func (v *View) inspectBatch(q *timeQuery, w *walker, h batch.Batch) error {
	b, err := w.whole(h)
	if err != nil {
		return err
	}
	if err := v.checkBatch(w, len(b)); err != nil {
		return err
	}
	if err := q.inspect(b); err != nil {
		return &CorruptionError{Path: w.path, Offset: w.pos, Err: errors.Join(errBadRecords, err)}
	}
	return nil
}
