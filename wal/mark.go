package wal

import (
	"errors"
	"io/fs"

	"chronik/wal/vfs"
)

// Mark identifies the log in a directory and its progress. A caller that stores the mark elsewhere
// can later detect that the log was replaced by a different log or an older copy.
type Mark struct {
	Store uint64 `json:"store"` // random id chosen when the log was created; 0 if there is no log
	File  uint64 `json:"file"`  // sequence of the newest file; each start begins a higher one
}

// Mark returns the log's mark as of Open.
func (s *LogStore) Mark() Mark { return s.mark }

// ReadMark returns the mark of a log that is not open, without modifying the directory. The mark is
// zero if there is no log. The errors are those of [Open].
func ReadMark(fsys vfs.FS, dir string) (Mark, error) {
	r := &recovery{s: &LogStore{opts: Options{FS: fsys, Dir: dir}}}
	if err := r.loadFiles(); errors.Is(err, fs.ErrNotExist) {
		return Mark{}, nil
	} else if err != nil {
		return Mark{}, err
	}
	if err := r.findChain(); err != nil || len(r.chain) == 0 {
		return Mark{}, err
	}
	return Mark{Store: r.s.storeID, File: r.chain[len(r.chain)-1].seq}, nil
}
