package partlog

import (
	"errors"
	"io/fs"

	"chronik/protocol/batch"
)

// windowBytes is the largest single read from a file, except for a larger batch.
const windowBytes = 1 << 20

// usualBatchBytes is the default batch size of Kafka's producer.
const usualBatchBytes = 16 << 10

// Read is the result of [View.Read]. The zero value is ready for use; reusing
// one costs no allocation. It belongs to one goroutine at a time.
type Read struct {
	// Bufs hold whole record batches, back to back and in offset order. They
	// are slices of tail memory or of pooled buffers and must not be changed.
	Bufs [][]byte
	// Bytes is the sum of their lengths.
	Bytes int
	// Next is the offset after the batches, or the requested offset if there are none.
	Next int64
	// Cut is set if the next batch did not fit.
	Cut bool

	held []*readBuffer
	pool *bufferPool
}

// Release returns the buffers to their pool. The bytes in Bufs must not be used afterwards.
func (r *Read) Release() {
	for i, buf := range r.held {
		r.pool.put(buf)
		r.held[i] = nil
	}
	clear(r.Bufs)
	r.Bufs, r.held, r.Bytes, r.Cut = r.Bufs[:0], r.held[:0], 0, false
}

// batches iterates over the batches that were read.
func (r *Read) batches(yield func(batch.Batch) bool) {
	for _, buf := range r.Bufs {
		for len(buf) > 0 {
			b := batch.Batch(buf[:batch.Batch(buf).Size()])
			if !yield(b) {
				return
			}
			buf = buf[len(b):]
		}
	}
}

// readRange holds the limits of one read.
type readRange struct {
	offset    int64 // the first batch returned holds it
	maxOffset int64 // only batches wholly below it are returned
	maxBytes  int   // in total
	minOne    bool  // the first batch may be larger than maxBytes
	refused   bool  // a batch was excluded, so all later ones are too
}

// wants reports whether a batch may be added to dst.
func (r *readRange) wants(dst *Read, size int, lastOffset int64) bool {
	dst.Cut = lastOffset < r.maxOffset && size > r.maxBytes-dst.Bytes && (!r.minOne || dst.Bytes > 0)
	r.refused = dst.Cut || lastOffset >= r.maxOffset
	return !r.refused
}

// full reports whether no further batch can be added.
func (r *readRange) full(dst *Read) bool {
	return r.refused || r.offset >= r.maxOffset || (dst.Bytes >= r.maxBytes && (!r.minOne || dst.Bytes > 0))
}

// Read fills dst with batches from the one that holds offset on: at most
// maxBytes, except that with minOneBatch the first batch is returned even if
// it is larger (KIP-74), and none that reaches maxOffset, which is the high
// watermark or the last stable offset. At the end, or if nothing fits, it
// returns no bytes and no error. It releases what dst held before.
//
// From the tail it makes no system call and no copy. From files it reads
// with a bounded pread through the sparse index. Batches from files have been
// checked: order, leader epoch and CRC-32C.
//
// The errors are [ErrOffsetOutOfRange] for an offset outside
// [LogStart, HighWatermark], [ErrDropped], [ErrClosed], *[CorruptionError],
// and those of the file system. dst is empty then. Goroutine-safe.
func (v *View) Read(dst *Read, offset int64, maxBytes int, minOneBatch bool, maxOffset int64) error {
	dst.Release()
	dst.pool = &v.log.store.buffers
	switch {
	case v.dropped || v.log.view.Load().dropped:
		return ErrDropped
	case offset < v.logStart || offset > v.end:
		return ErrOffsetOutOfRange
	}
	r := readRange{offset: offset, maxOffset: min(maxOffset, v.end), maxBytes: maxBytes, minOne: minOneBatch}
	defer func() { dst.Next = r.offset }()
	for !r.full(dst) {
		next, err := v.readSome(dst, &r)
		if err != nil {
			v.log.judge(err)
			if dst.Bytes > 0 {
				return nil // the next read begins there and reports it
			}
			return err
		}
		if next == r.offset {
			return nil
		}
		r.offset = next
	}
	return nil
}

// readSome adds batches from the one place that holds r.offset and returns
// the offset after them.
func (v *View) readSome(dst *Read, r *readRange) (int64, error) {
	if len(v.tail) > 0 && r.offset >= v.tail[0].base {
		return v.readTail(dst, r), nil
	}
	next, err := v.readFiles(dst, r)
	for errors.Is(err, fs.ErrNotExist) {
		if v, err = v.successor(); err != nil {
			return 0, err
		}
		if r.offset < v.logStart {
			return 0, ErrOffsetOutOfRange
		}
		if len(v.tail) > 0 && r.offset >= v.tail[0].base {
			return v.readTail(dst, r), nil
		}
		next, err = v.readFiles(dst, r)
	}
	return next, err
}

// refusalsOfDamage is the number of failed reads after which a partition counts as corrupt. A
// transient I/O error does not need to be reported.
const refusalsOfDamage = 8

// judge reports corruption that a read has found.
func (l *Log) judge(err error) {
	damage := damageOf(err, l.store.partitionDir(l.id))
	if damage == nil || errors.Is(damage, errUnreadable) && l.refusals.Add(1) < refusalsOfDamage {
		return
	}
	l.report(damage)
}

// successor returns the view to continue with after one of v's files was not found. A checkpoint or
// compaction may have removed it while v was in use. Both publish a new layout before removing a
// file, so a missing file in the current layout is corruption. Retries are unbounded, because each
// one means that a writer has made progress.
func (v *View) successor() (*View, error) {
	now := v.log.view.Load()
	switch {
	case now.dropped:
		return nil, ErrDropped
	case now.files == v.files:
		return nil, &CorruptionError{Path: v.log.store.partitionDir(v.log.id), Err: fs.ErrNotExist}
	case v.frozen:
		return nil, ErrChanged
	}
	return now, nil
}

// readTail adds batches from memory. Batches that are neighbours in a chunk
// become one slice.
func (v *View) readTail(dst *Read, r *readRange) int64 {
	offset := r.offset
	var run *chunk
	var start, end uint32
	for i := searchTail(v.tail, offset); i < len(v.tail); i++ {
		e := &v.tail[i]
		next := v.entryEnd(i)
		if !r.wants(dst, int(e.len), next-1) {
			break
		}
		dst.Bytes += int(e.len)
		offset = next
		if run == e.c && e.off == end {
			end += e.len
			continue
		}
		if run != nil {
			dst.Bufs = append(dst.Bufs, run.buf[start:end:end])
		}
		run, start, end = e.c, e.off, e.off+e.len
	}
	if run != nil {
		dst.Bufs = append(dst.Bufs, run.buf[start:end:end])
	}
	return offset
}

// readFiles adds batches from the segment or spill extent that holds
// r.offset.
func (v *View) readFiles(dst *Read, r *readRange) (int64, error) {
	// Only the directory shows whether segments have replaced a spill chain found at open.
	f, err := v.log.loadedFiles(v)
	if err != nil {
		return 0, err
	}
	if v.log.rebuilding.Load() && !v.repairing {
		return 0, v.log.partlyRebuilt()
	}
	if len(f.spill) > 0 && r.offset >= f.spill[0].base {
		return v.readSpill(dst, r, f.spill)
	}
	i := searchSegments(f.segs, r.offset)
	if i < 0 || r.offset >= f.segs[i].end {
		return 0, v.hole(f, i, r.offset)
	}
	return v.readSegment(dst, r, f.segs[i])
}

// hole returns the error for an offset that no file holds. That is not corruption if the log start
// has passed the offset: the layout may be newer than the view.
func (v *View) hole(f *layout, i int, offset int64) error {
	s := v.log.store
	switch now := v.log.view.Load(); {
	case now.dropped:
		return ErrDropped
	case offset < now.logStart:
		return ErrOffsetOutOfRange
	}
	if i < 0 {
		return &CorruptionError{Path: s.partitionDir(v.log.id), Err: errMissing}
	}
	return &CorruptionError{Path: s.path(v.log.segmentKey(&f.segs[i])), Offset: f.segs[i].size, Err: errMissing}
}

func (v *View) readSpill(dst *Read, r *readRange, extents []spillExtent) (int64, error) {
	s := v.log.store
	for i := range extents {
		x := &extents[i]
		if r.offset < x.base || r.offset >= x.end {
			continue
		}
		e, err := s.opts.Files.acquire(s, s.spillKey(x.file.seq))
		if err != nil {
			return 0, err
		}
		defer s.opts.Files.release(e)
		return v.readRun(dst, r, walker{f: e.f, path: e.path, pos: x.pos, limit: x.pos + x.len, next: x.base, end: x.end}, anyOffset)
	}
	return 0, &CorruptionError{Path: s.spillDir(), Err: errMissing}
}

func (v *View) readSegment(dst *Read, r *readRange, seg segment) (int64, error) {
	s := v.log.store
	e, err := s.opts.Files.acquire(s, v.log.segmentKey(&seg))
	if err != nil {
		return 0, err
	}
	defer s.opts.Files.release(e)
	x, err := s.indexOf(e, seg, false)
	for {
		if err != nil {
			return 0, err
		}
		if x.damage != nil && r.offset >= x.end {
			return 0, x.damage
		}
		w := seg.walker(e)
		w.next = seg.base
		var last int64
		if w.pos, last = x.lookup(r.offset); last >= 0 {
			w.next = anyOffset
		}
		next, err2 := v.readRun(dst, r, w, last)
		if !errors.Is(err2, errIndexMismatch) {
			return next, err2
		}
		x, err = s.rebuildIndex(e, seg, x)
	}
}

// errIndexMismatch reports an index entry that does not match the log.
var errIndexMismatch = errors.New("partlog: index does not match the log")

// readRun locates r.offset, starting at w, and adds the batches from there. last is the last offset
// of the first batch according to the index, or -1.
//
// A first batch that straddles maxOffset is verified but not added. Limits are batch boundaries, so
// such a batch may be corrupt, and corruption must not be mistaken for the end of the log.
func (v *View) readRun(dst *Read, r *readRange, w walker, last int64) (int64, error) {
	s := v.log.store
	room := max(min(r.maxBytes-dst.Bytes, windowBytes), 4096)
	// The index knows where the first batch begins to within an interval and a batch.
	window := int(min(windowBytes, w.limit-w.pos, int64(s.opts.IndexIntervalBytes+usualBatchBytes+room)))
	buf := dst.pool.get(window)
	w.buf = buf.b[:window]
	kept := false
	defer func() {
		if !kept {
			dst.pool.put(buf)
		}
	}()
	h, err := w.locate(r.offset, last)
	if err != nil {
		return 0, err
	}
	if h == nil {
		return w.end, nil
	}
	if !r.wants(dst, h.Size(), h.LastOffset()) && (h.LastOffset() < r.maxOffset || h.BaseOffset() >= r.maxOffset) {
		return r.offset, nil
	}
	if size := h.Size(); !w.holds(size) {
		if size > len(w.buf) {
			dst.pool.put(buf)
			buf = dst.pool.get(size)
			w.buf = buf.b
		}
		if err := w.fill(); err != nil {
			return 0, err
		}
	}
	next, start := r.offset, w.pos
	for !w.done() && w.holds(batch.HeaderSize) {
		var h batch.Batch
		if h, err = w.header(); err != nil {
			break
		}
		size := h.Size()
		if !w.holds(size) {
			break
		}
		wanted := r.wants(dst, size, h.LastOffset())
		if !wanted && w.pos != start {
			break
		}
		if err = v.checkBatch(&w, size); err != nil || !wanted {
			break
		}
		dst.Bytes += size
		next = h.LastOffset() + 1
		w.skip(h)
	}
	if w.pos == start {
		return r.offset, err
	}
	if w.gaps && w.done() {
		next = w.end
	}
	kept = true
	from, to := start-w.winPos, w.pos-w.winPos
	dst.held = append(dst.held, buf)
	dst.Bufs = append(dst.Bufs, w.win[from:to:to])
	s.opts.Metrics.coldBytes.Add(float64(to - from))
	return next, nil
}

// locate moves to the batch that contains offset and returns its header. In a segment with gaps,
// that is the first batch that ends at or after offset, or nil if there is none.
func (w *walker) locate(offset, last int64) (batch.Batch, error) {
	if w.gaps && w.done() {
		return nil, nil
	}
	h, err := w.header()
	if last >= 0 && (isCorruption(err) != nil || (err == nil && h.LastOffset() != last)) {
		return nil, errIndexMismatch
	}
	for err == nil && h.LastOffset() < offset {
		w.skip(h)
		if w.gaps && w.done() {
			return nil, nil
		}
		h, err = w.header()
	}
	return h, err
}

// checkBatch checks the batch of size bytes at the walker's position, which
// the window holds: the CRC, and the leader epoch, which the CRC does not
// cover, against the epoch table.
func (v *View) checkBatch(w *walker, size int) error {
	at := int(w.pos - w.winPos)
	b := batch.Batch(w.win[at : at+size])
	if epoch, ok := v.epochOf(b.BaseOffset()); ok && epoch != b.LeaderEpoch() {
		return w.corrupt(errBadEpoch)
	}
	if !v.log.store.opts.SkipReadCRC && !b.VerifyCRC() {
		return w.corrupt(errBadCRC)
	}
	return nil
}
