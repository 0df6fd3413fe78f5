package partlog

import "cmp"

// evict writes the oldest chunks to files and frees them, until the node is within its budget or
// only the newest chunk is left (R14). If a write fails, the data stays in memory: an applied batch
// must not be lost, and throttling the leaders is up to the code that monitors the budget. Apply
// goroutine only.
func (s *Store) evict() error {
	for s.opts.Budget.over() {
		c := s.oldestChunk()
		if c == nil || c.id == s.chunkID {
			return nil
		}
		if c == s.cur {
			s.stopFilling()
		}
		if err := s.writeChunk(c); err != nil {
			s.opts.Metrics.evictErrors.Inc()
			return err
		}
		s.opts.Metrics.evictions.Inc()
		if c.live.Load() != 0 {
			return nil
		}
	}
	return nil
}

// Relieve evicts as the next append would, but returns the write error, so that a caller that can
// wait does not have to fill memory. Apply goroutine only.
func (s *Store) Relieve() error { return s.evict() }

// oldestChunk returns nil if there is none.
func (s *Store) oldestChunk() *chunk {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if e := s.chunks.Front(); e != nil {
		return e.Value.(*chunk)
	}
	return nil
}

// writeChunk writes all batches in c, with those before them, to files and
// releases them.
func (s *Store) writeChunk(c *chunk) error {
	if err := s.failure(); err != nil {
		return err
	}
	ends := make([]int64, len(c.logs))
	for i, l := range c.logs {
		ends[i] = l.view.Load().evictEnd(c)
	}
	if err := s.writeLogs(c.logs, ends); err != nil {
		return err
	}
	for i, l := range c.logs {
		l.release(ends[i])
	}
	return nil
}

func (s *Store) writeLogs(logs []*Log, ends []int64) error {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	for i, l := range logs {
		for more := true; more; {
			var err error
			if _, more, err = s.writeSome(l, ends[i], l.ckptStart.Load(), s.avoidSegments(l)); err == nil && len(s.spillBuf) >= pieceBytes {
				err = s.flushSpill()
			}
			if err != nil {
				return cmp.Or(s.flushSpill(), err)
			}
		}
	}
	return s.flushSpill()
}

// avoidSegments reports whether the partition's bytes go to the spill file regardless of their
// size. There are two reasons. Its directory may not be loaded yet, and loading thousands of
// directories would add seconds to a replay. Or so many segments are held open awaiting a sync that
// another would strain the descriptor limit.
func (s *Store) avoidSegments(l *Log) bool {
	v := l.view.Load()
	if !v.filesLoaded() {
		return true
	}
	if len(s.syncFiles) < max(1, s.opts.Files.maxFiles/4) {
		return false
	}
	return len(v.files.segs) == 0 || s.syncFiles[l.segmentKey(&v.files.segs[len(v.files.segs)-1])] == nil
}

// evictRun is the target number of bytes written per partition when a chunk is evicted.
const evictRun = 256 << 10

// evictEnd returns the offset up to which the partition is written when c is evicted: all its
// batches in c, and further ones until the run is worth a separate write. With many partitions a
// chunk holds little of each, and most bytes would otherwise be written to spill files first and to
// segments later.
func (v *View) evictEnd(c *chunk) (end int64) {
	end = v.endIn(c)
	n := int64(0)
	for i := v.firstDirty(); i < len(v.tail) && n < evictRun; i++ {
		n += int64(v.tail[i].len)
		end = max(end, v.entryEnd(i))
	}
	return end
}

// endIn returns the offset after the last batch of the view in c, or 0.
func (v *View) endIn(c *chunk) (end int64) {
	for i := range v.tail {
		if v.tail[i].c == c {
			end = v.entryEnd(i)
		}
	}
	return end
}
