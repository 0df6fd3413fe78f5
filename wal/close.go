package wal

import "errors"

// Close writes what only memory knows (commit indexes, Raft's marks), marks
// the log as complete and closes it. It returns the failure if there was one.
// Repeated calls return nil. Callers must have stopped; NodeHost.Close does it
// last.
func (s *LogStore) Close() error {
	var err error
	s.closing.Do(func() { err = s.close() })
	return err
}

// StopWaiting ends the log with a [DiskFullError] if it has to wait for room on the disk, now or
// later. Who closes what writes to the log calls it first: a writer that waits would not end.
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
		<-s.writer.done // the disk answers
		s.files.close()
		s.lock.Close()
		return s.fail.get()
	}
	if s.fail.get() != nil {
		// The writer, or whoever prepares files, may hang in the disk: leave
		// their files open and give up only the lock.
		s.lock.Close()
		return s.fail.wait()
	}
	s.files.close()
	return s.lock.Close()
}

// writeClose saves what memory is ahead of the log, then says in a record of
// its own that everything before it is synced.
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
