package partlog

import (
	"context"
	"errors"
	"fmt"
	"math"

	"chronik/protocol/batch"
)

// EntryLog is the write-ahead log of the entries that were lent (see [Store.Lend]), in
// files of which the store may keep some by a second name (vfs.FS.Link).
type EntryLog interface {
	// Complete has the log go on in the next file, so that all entries so far lie in
	// complete ones. Any error is final.
	Complete() error
	// Locate returns the path of the complete file with an entry, how many bytes of it hold
	// records, and where in it the entry ends; false if there is none. The path is never
	// used again.
	Locate(index uint64) (path string, used, end int64, ok bool)
	// Recycle takes back a file that was kept and that nobody reads. It returns false if
	// it has no use for it or others keep it.
	Recycle(path string) bool
}

// keepShare says how much of a log file must be ours: one part of so many. The rest, which
// belongs to other shards or to nobody, takes space, too.
const keepShare = 4

// keep has the captured batches stay where the write-ahead log has them, as kept
// segments, if they lie there in long runs. That costs a few small files where a copy
// would write everything a second time. What is left to the caller has short runs, or
// was copied when it was appended.
func (s *Store) keep(ctx context.Context, captures []capture) error {
	if s.opts.Log == nil || !s.worthKeeping(captures) {
		return nil
	}
	if err := s.opts.Log.Complete(); err != nil {
		return fmt.Errorf("partlog: roll the write-ahead log: %w", err)
	}
	k := keeper{s: s, places: make(map[*chunk]place), files: make(map[string]*logFile)}
	for i := range captures {
		k.survey(captures[i])
	}
	for i := range captures {
		err := k.keep(ctx, captures[i])
		if errors.Is(err, ErrDropped) {
			continue
		}
		if err != nil {
			return err
		}
		s.releaseWritten(captures[i : i+1])
	}
	return nil
}

// worthKeeping tells if so much was captured in long runs that it is worth a log file
// that ends early. What partitions with short ones have does not count.
func (s *Store) worthKeeping(captures []capture) bool {
	var long int64
	for i := range captures {
		v := captures[i].log.view.Load()
		n := int64(len(v.tail) - v.firstDirty())
		if bytes := v.dirtyBytes(captures[i].end); bytes >= n*int64(s.opts.KeepRunBytes) {
			long += bytes
		}
	}
	return long >= s.opts.KeepBytes
}

// keeper finds out what one flush keeps.
type keeper struct {
	s      *Store
	places map[*chunk]place
	files  map[string]*logFile
}

// logFile is a file of the write-ahead log.
type logFile struct {
	path       string
	used, ours int64 // bytes
}

// place is where a lent entry lies; file is nil if it was not lent or the log does not
// have it in a complete file.
type place struct {
	file *logFile
	pos  int64
}

func (k *keeper) place(c *chunk) place {
	p, ok := k.places[c]
	if !ok && c.index != 0 {
		if path, used, end, ok := k.s.opts.Log.Locate(c.index); ok && end >= int64(len(c.buf)) {
			if k.files[path] == nil {
				k.files[path] = &logFile{path: path, used: used}
			}
			p = place{file: k.files[path], pos: end - int64(len(c.buf))}
		}
	}
	k.places[c] = p
	return p
}

// survey counts how much of each log file the captured batches take.
func (k *keeper) survey(c capture) {
	v := c.log.view.Load()
	for i := v.firstDirty(); i < len(v.tail) && v.entryEnd(i) <= c.end; i++ {
		if p := k.place(v.tail[i].c); p.file != nil {
			p.file.ours += int64(v.tail[i].len)
		}
	}
}

// keep goes through the dirty batches of a partition, and writes those in between that
// cannot be kept.
func (k *keeper) keep(ctx context.Context, c capture) error {
	s, l := k.s, c.log
	s.wmu.Lock()
	if l.spillsAll(l.view.Load(), false) {
		s.wmu.Unlock()
		return nil
	}
	_, err := l.loadLocked(true)
	if err == nil {
		l.skipDead(c.start)
	} else if err = l.leaveAlone(err); err == nil {
		s.wmu.Unlock()
		return nil
	}
	s.wmu.Unlock()
	if err != nil {
		return err
	}
	v := l.view.Load()
	for i := v.firstDirty(); i < len(v.tail) && v.entryEnd(i) <= c.end; {
		r := k.run(v, i, c.end)
		if i += max(1, r.batches); !r.worth(&s.opts) {
			continue
		}
		if err := s.writeUpTo(ctx, l, r.x.base); err != nil {
			return unlessDamage(err)
		}
		if err := s.publishKept(l, r); err != nil {
			return err
		}
	}
	return nil
}

// keptRun becomes a kept segment.
type keptRun struct {
	x       segIndex
	firstTs int64
	batches int
	logs    []string
	pieces  []piece
	// rest are the batches in between that are not in a log file, or in one that is not
	// worth keeping. They get a file of their own, the last one of the segment.
	rest []byte
}

// restFile stands for the number of that file until all others are known.
const restFile = math.MaxUint32

// run returns the longest run of batches from the i-th of the tail on that can be one
// kept segment, or an empty one if the first of them cannot be kept.
func (k *keeper) run(v *View, i int, end int64) *keptRun {
	r := &keptRun{x: *newSegIndex(v.tail[i].base, k.s.opts.IndexIntervalBytes), firstTs: v.tail[i].maxTs}
	roll := k.s.opts.rolling(v.log.id)
	for ; i < len(v.tail) && v.entryEnd(i) <= end; i++ {
		e := &v.tail[i]
		b := batch.Batch(e.bytes())
		if r.firstTs < 0 {
			r.firstTs = max(e.maxTs, noTimestamp)
		}
		if roll.ended(&r.x, r.firstTs, b) {
			break
		}
		p := k.place(e.c)
		if p.file != nil && p.file.ours*keepShare >= p.file.used {
			r.keep(p.file.path, p.pos+int64(e.off), b)
			continue
		}
		if r.batches == 0 || len(r.rest)+len(b) > pieceBytes {
			break
		}
		r.add(restFile, int64(len(r.rest)), b)
		r.rest = append(r.rest, b...)
	}
	for i := range r.pieces {
		if r.pieces[i].file == restFile {
			r.pieces[i].file = uint32(len(r.logs))
		}
	}
	return r
}

// keep adds the next batch, which lies in a log file.
func (r *keptRun) keep(path string, pos int64, b batch.Batch) {
	if n := len(r.logs); n == 0 || r.logs[n-1] != path {
		r.logs = append(r.logs, path)
	}
	r.add(uint32(len(r.logs)-1), pos, b)
}

func (r *keptRun) add(file uint32, pos int64, b batch.Batch) {
	if n := len(r.pieces); n == 0 || r.pieces[n-1].file != file || int64(r.pieces[n-1].pos)+r.x.size-int64(r.pieces[n-1].start) != pos {
		r.pieces = append(r.pieces, piece{start: uint32(r.x.size), file: file, pos: uint32(pos)})
	}
	r.x.add(b)
	r.batches++
}

// worth tells if reading the run from the log files costs little more than from a
// segment, and if it is worth their further names.
func (r *keptRun) worth(o *Options) bool {
	return r.batches > 0 && r.x.size >= int64(len(r.pieces))*int64(o.KeepRunBytes) && r.x.size-int64(len(r.rest)) >= int64(len(r.logs))*int64(o.SpillBytes)
}

// writeUpTo writes a partition's batches below upTo to its segments, also those in spill
// files.
func (s *Store) writeUpTo(ctx context.Context, l *Log, upTo int64) error {
	for {
		s.wmu.Lock()
		v := l.view.Load()
		if v.dropped {
			s.wmu.Unlock()
			return ErrDropped
		}
		if v.fileEnd >= upTo && len(v.files.spill) == 0 {
			s.wmu.Unlock()
			return nil
		}
		n, err := s.writeSegmentPiece(l, v, upTo, true)
		s.wmu.Unlock()
		if err != nil {
			return err
		}
		if err := s.rest(ctx, n); err != nil {
			return err
		}
	}
}

// publishKept makes a run the partition's last segment, unless an append has written some
// of it meanwhile. If the file system refuses, the run is left to be written.
func (s *Store) publishKept(l *Log, r *keptRun) error {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	v := l.view.Load()
	if v.dropped {
		return ErrDropped
	}
	if v.fileEnd != r.x.base || len(v.files.spill) > 0 {
		return nil
	}
	segs, err := s.sealLast(l, v.files.segs)
	if err != nil {
		return err
	}
	r.x.addTime()
	seg := segment{base: r.x.base, end: r.x.end, size: r.x.size, maxTs: r.x.maxTs, firstTs: r.firstTs, kept: true, sealed: true, logs: uint32(len(r.logs))}
	if len(r.rest) > 0 {
		seg.logs++
	}
	body := keptBody{pieces: r.pieces, offsets: encodeOffsetEntries(r.x.offsets), times: encodeTimeEntries(r.x.times)}
	path := s.path(l.segmentKey(&seg))
	if err := s.writeKept(path, r, body.encode(seg)); err != nil {
		s.opts.Metrics.keepErrors.Inc()
		s.noteRefused(l, l.segmentKey(&seg))
		return nil // writing the run shows if the disk is at fault
	}
	s.syncDirs[s.dirOf(path)], s.syncDirs[s.opts.Dir] = struct{}{}, struct{}{}
	next := &layout{loaded: true, segs: append(segs, seg)}
	if len(v.files.segs) > 0 {
		next.oldestMaxTs.Store(v.files.oldestMaxTs.Load())
	}
	if l.publishFiles(next, seg.end) {
		s.opts.Metrics.keptBytes.Add(float64(seg.size - int64(len(r.rest))))
	}
	return nil
}

// sealLast returns a copy of segs of which the last one is not appended to any more.
// Writer lock held.
func (s *Store) sealLast(l *Log, segs []segment) ([]segment, error) {
	out := make([]segment, len(segs), len(segs)+1)
	copy(out, segs)
	n := len(out)
	if n == 0 || out[n-1].sealed {
		return out, nil
	}
	w := segmentWriter{s: s, l: l, roll: s.opts.rolling(l.id)}
	ok, err := w.reopen(out[n-1])
	if err != nil {
		return nil, err
	}
	if ok {
		if err := w.seal(); err != nil {
			s.opts.Files.release(w.e)
			return nil, err
		}
		out[n-1] = w.seg
	}
	out[n-1].sealed = true
	return out, nil
}

// ended tells if b must not get into the segment that x covers, whose first batch has
// that max timestamp.
func (r Rolling) ended(x *segIndex, firstTs int64, b batch.Batch) bool {
	return x.size > 0 && (x.size+int64(len(b)) > r.Bytes || b.LastOffset()-x.base > math.MaxInt32 ||
		(firstTs >= 0 && b.MaxTimestamp()-firstTs > r.Millis))
}
