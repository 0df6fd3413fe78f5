package wal

import "errors"

// Close writes the state that exists only in memory (commit indexes, Raft's compaction marks),
// appends a close record and closes the log. It returns the store's failure, if any. Repeated calls
// return nil. All users must have stopped; NodeHost.Close calls it last.
func (s *LogStore) Close() error {
	var err error
	s.closing.Do(func() { err = s.close() })
	return err
}

// StopWaiting makes the log fail with a [DiskFullError] instead of waiting for disk space, now and
// in future. Call it before shutting down the log's writers: a writer that waits for space would
// never return.
func (s *LogStore) StopWaiting() { s.spares.stopWaiting() }

func (s *LogStore) close() error {
	s.StopWaiting()
	s.releaser.close()
	if s.fail.get() == nil {
		s.writeClose()
	}
	s.writer.close()
	select {
	case <-s.writer.done:
	case <-s.fail.reported:
	}
	s.spares.close()
	s.monitor.close()
	s.metrics.unregister(s.opts.Registerer)
	if _, diskFull := errors.AsType[*DiskFullError](s.fail.get()); diskFull {
		<-s.writer.done // the disk is responsive
		s.files.close()
		s.lock.Close()
		return s.fail.get()
	}
	if s.fail.get() != nil {
		// The writer or the goroutine that prepares files may be stuck in disk I/O. Leave their
		// files open and release only the lock.
		s.lock.Close()
		return s.fail.wait()
	}
	s.files.close()
	return s.lock.Close()
}

// writeClose saves the state that is newer in memory than on disk. It then writes a separate close
// record, which proves that everything before it is synced.
func (s *LogStore) writeClose() {
	r := newRequest()
	for _, rep := range s.sortedReplicas() {
		rep.mu.Lock()
		if base, ok := rep.baseRecord(); ok && (rep.stateDirty || rep.markDirty) {
			r.addSmall(kindBase, rep, base)
			rep.stateDirty, rep.markDirty = false, false
		}
		rep.mu.Unlock()
	}
	if len(r.recs) > 0 && s.writer.submit(r) != nil {
		return
	}
	r = newRequest()
	r.addControl(kindClose, control{})
	_ = s.writer.submit(r) // a failure is in s.fail
}
