package partlog

import (
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Records age by their timestamps. A run of batches without any is as old as the last write
// to its file, as in Kafka. Spill files are rewritten for the sake of other partitions, which
// would reset that age, so a flush writes such batches to a segment however small they are.

// hasTime reports whether ts is a usable timestamp. Zero is not: markers carry it in a shard
// that has not learned the time yet.
func hasTime(ts int64) bool { return ts > 0 }

// segmentTime returns the time from which a segment ages: its largest timestamp, or its last
// write if it has none. It returns unknownTs if the segment cannot be read.
func (v *View) segmentTime(files *layout, i int) int64 {
	if ts := v.segmentMaxTs(files, i); ts == unknownTs || hasTime(ts) {
		return ts
	}
	return v.log.written(&files.segs[i])
}

// chainTime is segmentTime for a spill chain, which must not be empty. A chain lacks
// timestamps only if an append over budget or an earlier release wrote it.
func (v *View) chainTime(chain []spillExtent) int64 {
	if ts := joinExtents(chain).maxTs; hasTime(ts) {
		return ts
	}
	s := v.log.store
	return s.modified(s.spillKey(chain[len(chain)-1].file.seq))
}

// written returns the time of a segment's last write, or unknownTs.
func (l *Log) written(seg *segment) int64 { return l.store.modified(l.segmentKey(seg)) }

// modified returns the time of a file's last write, or unknownTs. For a kept segment that is
// the flush which created it: the log files behind it are shared and reused.
func (s *Store) modified(key fileKey) int64 {
	e, err := s.opts.Files.acquire(s, key)
	if err != nil {
		return unknownTs
	}
	defer s.opts.Files.release(e)
	f := e.f
	if kept, ok := f.(*keptFile); ok {
		f = kept.File
	}
	if ms := vfs.Modified(f); ms > 0 {
		return ms
	}
	return unknownTs
}

// endsUntimed reports whether the newest batch in the tail has records but no timestamp.
func (v *View) endsUntimed() bool {
	if len(v.tail) == 0 {
		return false
	}
	e := &v.tail[len(v.tail)-1]
	return !hasTime(e.maxTs) && batch.Batch(e.bytes()).NumRecords() > 0
}

// outlived reports whether segment.ms ends the reopened segment before b although their
// timestamps cannot be compared. Time is divided into periods of segment.ms, and a segment
// takes the writes of one period. That needs no creation time, so it holds across restarts.
// It uses the file system's clock.
func (w *segmentWriter) outlived(b batch.Batch) bool {
	if w.x.size == 0 || hasTime(w.seg.firstTs) && hasTime(b.MaxTimestamp()) {
		return false
	}
	written := vfs.Modified(w.e.f)
	return written > 0 && written/w.roll.Millis != vfs.Now(w.e.f)/w.roll.Millis
}
