package partlog

import "errors"

// A write that the disk refuses may leave a file, or bytes behind the end of one, that no
// view knows of. Open tells from the files what a partition has. So all of that must be
// gone before the next checkpoint, with which it would count.

// noteRefused notes a segment that the disk did not let us write as a whole. Writer lock
// held.
func (s *Store) noteRefused(l *Log, key fileKey) {
	s.refused[key] = l
	s.opts.Files.removeKey(key) // its index may cover what is not published
}

// clearRefused removes what refused writes have left. What cannot be removed now is left to
// the next flush. Writer lock held.
func (s *Store) clearRefused() error {
	for key, l := range s.refused {
		if err := s.clearSegment(l, key); err != nil {
			return err
		}
		delete(s.refused, key)
	}
	return nil
}

// clearSegment makes a segment's file what the partition's view says of it.
func (s *Store) clearSegment(l *Log, key fileKey) error {
	v := l.view.Load()
	if v.dropped {
		return nil // all of it goes
	}
	path := s.path(key)
	if v.files != nil {
		for i := range v.files.segs {
			if seg := &v.files.segs[i]; l.segmentKey(seg) == key {
				return s.cutFile(path, seg.size)
			}
		}
	}
	s.syncDirs[s.dirOf(path)] = struct{}{}
	logs, err := s.removeFile(key)
	return errors.Join(err, s.giveUp(logs))
}

// cutFile removes what a file has behind size.
func (s *Store) cutFile(path string, size int64) error {
	f, err := s.opts.FS.OpenReadWrite(path)
	if err != nil {
		return unlessGone(err)
	}
	defer f.Close()
	if now, err := f.Size(); err != nil || now <= size {
		return err
	}
	s.syncPaths[path] = struct{}{}
	return f.Truncate(size)
}
