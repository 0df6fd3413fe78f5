package partlog

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// removeFiles deletes segments with their indexes, and spill files, once
// nothing pins them.
func (s *Store) removeFiles(doomed []fileKey) {
	s.mu.Lock()
	if s.pins > 0 {
		s.pinned = append(s.pinned, doomed...)
		doomed = nil
	}
	s.mu.Unlock()
	s.removeNow(doomed)
}

// removeNow deletes files whether or not something pins them. One that cannot be removed is
// left to the next open.
func (s *Store) removeNow(doomed []fileKey) {
	var logs []string
	for _, key := range doomed {
		kept, err := s.removeFile(key)
		logs = append(logs, kept...)
		s.countRemoval(err)
		if key.partition == spillPartition && err == nil {
			s.spillGone(key.base)
		}
	}
	s.countRemoval(s.giveUp(logs))
	for _, key := range doomed { // last: readers with older views can reopen the file while it exists
		s.opts.Files.removeKey(key)
	}
}

// spillGone notes that a spill file is removed.
func (s *Store) spillGone(seq int64) {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	s.leaving = slices.DeleteFunc(s.leaving, func(f *spillFile) bool { return f.seq == seq })
}

func (s *Store) countRemoval(err error) {
	if err != nil {
		s.opts.Metrics.removeErrors.Inc()
	}
}

// removeFile deletes a segment with its indexes, or a spill file. It returns the log files of a
// kept segment, which the caller must pass to giveUp.
func (s *Store) removeFile(key fileKey) (logs []string, err error) {
	path := s.path(key)
	err = unlessGone(s.opts.FS.Remove(path))
	if key.kept {
		for i := 0; ; i++ {
			name := keptLogPath(path, i)
			if _, gone := s.opts.FS.Stat(name); gone != nil {
				return logs, errors.Join(err, unlessGone(gone))
			}
			logs = append(logs, name)
		}
	}
	if key.partition != spillPartition {
		err = errors.Join(err, s.removeIndexFiles(path))
	}
	return nil, err
}

// goneSuffix marks a log file of a removed kept segment. Open deletes it, like any unknown file.
const goneSuffix = ".gone"

// giveUp unlinks kept log files, or returns a file to the write-ahead log if this is its only link.
// Without this link the log may overwrite the file, immediately or once the other links are gone,
// so no reader may have it open by then. The files are renamed first, so that new readers cannot
// find them, and giveUp then waits once for current readers.
func (s *Store) giveUp(logs []string) error {
	if len(logs) == 0 {
		return nil
	}
	var errs []error
	aside := make([]string, 0, len(logs))
	for _, name := range logs {
		if err := s.opts.FS.Rename(name, name+goneSuffix); err != nil {
			errs = append(errs, unlessGone(err))
			continue
		}
		aside = append(aside, name+goneSuffix)
	}
	s.awaitReaders()
	for _, name := range aside {
		info, err := s.opts.FS.Stat(name)
		if err == nil && info.Links == 1 && s.opts.Log != nil && s.opts.Log.Recycle(name) {
			continue
		}
		errs = append(errs, unlessGone(s.opts.FS.Remove(name)))
	}
	return errors.Join(errs...)
}

// awaitReaders waits until all kept log files opened before the call are closed.
func (s *Store) awaitReaders() {
	s.reading.Lock()
	defer s.reading.Unlock()
}

// removeDropped deletes the directories of dropped partitions.
func (s *Store) removeDropped(drops []drop) {
	if len(drops) == 0 {
		return
	}
	ids := make(map[uint64]struct{}, len(drops))
	for _, d := range drops {
		ids[d.log.id] = struct{}{}
	}
	sorted := slices.Sorted(maps.Keys(ids))
	for _, id := range sorted {
		s.unpin(id)
	}
	s.countRemoval(s.removeDirs(sorted))
	s.opts.Files.removeMatching(func(key fileKey) bool { // after the files, as in removeNow
		_, ok := ids[key.partition]
		return ok && key.store == s.id
	})
	s.mu.Lock()
	for id := range ids {
		delete(s.dropped, id)
		s.gone[id] = struct{}{}
	}
	s.mu.Unlock()
}

// removeDirs removes the directories of partitions, and releases the kept log files in them.
func (s *Store) removeDirs(ids []uint64) error {
	var logs []string
	var errs []error
	for _, id := range ids {
		dir := s.partitionDir(id)
		names, err := s.opts.FS.List(dir)
		errs = append(errs, unlessGone(err))
		for _, name := range names {
			if strings.HasSuffix(name, keptLogSuffix) {
				logs = append(logs, filepath.Join(dir, name))
			}
		}
	}
	errs = append(errs, s.giveUp(logs))
	for _, id := range ids {
		errs = append(errs, s.opts.FS.RemoveAll(s.partitionDir(id)))
	}
	return errors.Join(errs...)
}

func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
