package partlog

import "errors"

// A failed write may leave a file, or bytes after the end of one, that no view refers to. Open
// derives a partition's contents from its files, so the next checkpoint would make those remains
// valid. They must be removed before it.

// noteRefused records a segment whose write failed. Writer lock held.
func (s *Store) noteRefused(l *Log, key fileKey) {
	s.refused[key] = l
	s.opts.Files.removeKey(key) // its index may cover what is not published
}

// clearRefused removes the remains of failed writes. What cannot be removed now is left to the next
// flush. Writer lock held.
func (s *Store) clearRefused() error {
	for key, l := range s.refused {
		if err := s.clearSegment(l, key); err != nil {
			return err
		}
		delete(s.refused, key)
	}
	return nil
}

// clearSegment truncates or removes a segment's file to match the partition's view.
func (s *Store) clearSegment(l *Log, key fileKey) error {
	v := l.view.Load()
	if v.dropped {
		return nil // the whole directory will be removed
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

// cutFile truncates a file to size if it is longer.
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
