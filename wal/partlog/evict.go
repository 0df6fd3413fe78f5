package partlog

import "cmp"

// evict writes the oldest chunks to files and gives them back until the node
// is within its budget or only the newest chunk is left (R14). If the
// disk refuses, the data stays in memory: an applied batch must not be lost,
// and slowing the leaders is the business of whoever watches the budget.
// Apply goroutine only.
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

// Relieve does what the next append does for the budget, and tells if the disk refuses:
// who can wait need not fill the memory. Apply goroutine only.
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

// avoidSegments tells if the spill file takes the partition's bytes whatever
// their size. One reason is that nobody has looked at its directory since open:
// a replay that does so for thousands of partitions takes seconds longer. The
// other is that so many segments wait for a sync, and are therefore kept open,
// that another one would press on the bound of descriptors.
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

// evictRun is how much of a partition is written when a chunk with some of it
// is evicted, if there is as much.
const evictRun = 256 << 10

// evictEnd returns the offset up to which the partition is written when c is
// evicted: all its batches in c, and then more until they make a run that is
// worth a write of its own. With many partitions a chunk holds little of each;
// without this most bytes would go to spill files first and from there to
// segments.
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
