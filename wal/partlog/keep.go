package partlog

import (
	"context"
	"errors"
	"fmt"
	"math"

	"chronik/protocol/batch"
)

// EntryLog is the write-ahead log that holds the lent entries (see [Store.Lend]). The store may
// keep some of its files by hard-linking them (vfs.FS.Link).
type EntryLog interface {
	// Complete rolls the log to the next file, so that all entries so far are in complete files.
	// Any error is final.
	Complete() error
	// Locate returns the path of the complete file that contains an entry, the number of bytes in
	// it that hold records, and the position where the entry ends. It returns false if there is no
	// such file. The path is never reused.
	Locate(index uint64) (path string, used, end int64, ok bool)
	// Recycle takes back a kept file that has no more readers. It returns false if the log does not
	// need the file or it has other hard links.
	Recycle(path string) bool
}

// keepShare requires at least 1/keepShare of a log file to be this store's batches. The rest
// belongs to other shards or is unused, but still takes disk space.
const keepShare = 4

// keep turns captured batches that form long runs in the write-ahead log into kept segments. That
// costs a few small files instead of writing everything a second time. It leaves short runs, and
// batches that were copied on append, to the caller.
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

// worthKeeping reports whether enough was captured in long runs to justify rolling the write-ahead
// log early. Partitions with short runs do not count.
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

// keeper decides what one flush keeps.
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

// place is the location of a lent entry. file is nil if the entry was not lent or is not in a
// complete log file.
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

// keep turns a partition's dirty batches into kept segments, and writes the batches in between that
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
	// rest holds the batches in between that are not in a log file worth keeping. They are written
	// to a separate file, the segment's last.
	rest []byte
}

// restFile is a placeholder for that file's number until all others are known.
const restFile = math.MaxUint32

// run returns the longest run of batches from tail entry i on that can form one kept segment. The
// run is empty if the first batch cannot be kept.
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

// worth reports whether reading the run from the log files costs little more than reading a
// segment, and whether the run is large enough to justify its hard links.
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

// publishKept makes a run the partition's last segment, unless an append has written part of it
// meanwhile. If the file system returns an error, the run is left to be copied.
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
		return nil // copying the run will show whether the disk is at fault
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

// sealLast returns a copy of segs with the last segment sealed. Writer lock held.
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

// ended reports whether b must start a new segment after the one that x covers, whose first batch
// has the max timestamp firstTs.
func (r Rolling) ended(x *segIndex, firstTs int64, b batch.Batch) bool {
	return x.size > 0 && (x.size+int64(len(b)) > r.Bytes || b.LastOffset()-x.base > math.MaxInt32 ||
		(firstTs >= 0 && b.MaxTimestamp()-firstTs > r.Millis))
}
