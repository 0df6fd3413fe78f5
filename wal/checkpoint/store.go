package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"sync"
	"sync/atomic"

	"chronik/wal/invariant"
	"chronik/wal/vfs"
)

// maxDeltas bounds the length of a chain, and therefore the number of files that Open reads.
const maxDeltas = 64

// Image is the state of a shard at a Raft index.
type Image struct {
	Index   uint64            // the last applied index that the state contains; 0 if there is no checkpoint
	Records map[uint64][]byte // by Record.Key; never nil
}

// Store is the checkpoint directory of one shard replica. Saves are serialized. WantFull and Index
// may be called from any goroutine at any time, including during a Save.
type Store struct {
	fsys vfs.FS
	dir  string

	index    atomic.Uint64
	wantFull atomic.Bool

	mu         sync.Mutex // held for the whole of a Save; guards what follows
	last       link       // the newest file; zero if there is none
	fullBytes  int64      // size of the newest full file
	deltaBytes int64      // sizes of the deltas after it
	files      []string   // paths of the live chain, oldest first
	obsolete   []string   // paths that a newer full file replaced and that are still to be removed
	failed     *SyncError // once set, nothing is saved any more
}

// Open loads the image in dir, which it creates if it is missing, and
// removes what an interrupted Save left behind. The image belongs to the
// caller. Errors: *[CorruptionError], *[VersionError] (in both cases no file
// is touched), *[SyncError], and errors of the file system.
func Open(fsys vfs.FS, dir string) (*Store, *Image, error) {
	if err := vfs.MkdirAllDurable(fsys, dir); err != nil {
		return nil, nil, fmt.Errorf("open checkpoints in %s: %w", dir, err)
	}
	found, err := scan(fsys, dir)
	if err != nil {
		return nil, nil, err
	}
	s := &Store{fsys: fsys, dir: dir, obsolete: append(found.obsolete, found.temporary...)}
	image := &Image{Records: make(map[uint64][]byte)}
	for _, file := range found.chain {
		if err := s.load(file, image); err != nil {
			return nil, nil, err
		}
	}
	// Only now is it certain that the other files are not needed.
	if err := fsys.SyncDir(dir); err != nil {
		return nil, nil, &SyncError{Path: dir, Err: err}
	}
	s.removeObsolete()
	s.updateWantFull()
	s.index.Store(image.Index)
	return s, image, nil
}

// load applies one file of the chain to image.
func (s *Store) load(file chainFile, image *Image) error {
	f, err := s.fsys.Open(file.path)
	if err != nil {
		return fmt.Errorf("open checkpoint: %w", err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return fmt.Errorf("open checkpoint: %w", err)
	}
	r, err := newReader(f, size, file.path)
	if err != nil {
		return err
	}
	if r.head.self.sequence != file.sequence || r.head.kind != file.kind {
		return r.corrupt(16, errName)
	}
	if file.kind == kindDelta && r.head.base != s.last {
		return r.corrupt(32, errChain)
	}
	if file.kind == kindFull {
		image.Records = make(map[uint64][]byte, r.count)
	}
	err = r.records(func(record Record) {
		if record.Deleted {
			delete(image.Records, record.Key)
		} else {
			image.Records[record.Key] = record.Value
		}
	})
	if err != nil {
		return err
	}
	image.Index = r.head.self.index
	s.appended(file, link{sequence: file.sequence, index: image.Index, digest: r.wantSum}, size)
	return nil
}

// appended notes that file is now the end of the chain.
func (s *Store) appended(file chainFile, self link, size int64) {
	s.last = self
	if file.kind == kindFull {
		s.obsolete = append(s.obsolete, s.files...)
		s.files = nil
		s.fullBytes, s.deltaBytes = size, 0
	} else {
		s.deltaBytes += size
	}
	s.files = append(s.files, file.path)
}

// Index returns the Raft index of the last durable checkpoint, 0 if none.
func (s *Store) Index() uint64 { return s.index.Load() }

// WantFull reports whether the next Save should be full: there is no full checkpoint yet, or the
// deltas are larger than it or too many. This is a recommendation; a delta is always allowed.
func (s *Store) WantFull() bool { return s.wantFull.Load() }

func (s *Store) updateWantFull() {
	s.wantFull.Store(len(s.files) == 0 || s.deltaBytes > s.fullBytes || len(s.files) > maxDeltas)
}

// Save writes a checkpoint of the state at index and returns when it is durable. If full is set,
// records is the complete state and all earlier files are removed. Otherwise records holds the
// changes since the last Save. The first checkpoint is always full. If a key appears more than
// once, its last record wins. A record's value may be overwritten as soon as the next record is
// requested.
//
// Save blocks on the disk. A *[SyncError] is fatal, and all later calls return it again. After any
// other error ([ErrIndexBehind], [ErrTooLarge], or a file system error such as a full disk) the
// last checkpoint remains valid, and the same changes can be saved later together with newer ones.
func (s *Store) Save(index uint64, full bool, records iter.Seq[Record]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return s.failed
	}
	if index < s.last.index {
		return fmt.Errorf("save checkpoint at index %d after index %d: %w", index, s.last.index, ErrIndexBehind)
	}
	head := header{kind: kindDelta, self: link{sequence: s.last.sequence + 1, index: index}, base: s.last}
	if full || len(s.files) == 0 {
		head.kind, head.base = kindFull, link{}
	}
	file := newChainFile(s.dir, head.self.sequence, head.kind)
	temporary := file.path + temporarySuffix
	size, err := s.write(temporary, &head, records)
	if err == nil {
		err = s.publish(temporary, file.path)
	}
	if err != nil {
		// What cannot be removed now is overwritten by the next Save or
		// removed by the next Open.
		_ = s.fsys.Remove(temporary)
		errors.As(err, &s.failed)
		return err
	}
	s.appended(file, head.self, size)
	s.updateWantFull()
	s.index.Store(index)
	s.removeObsolete()
	invariant.Check(len(s.files) > 0 && s.last.index == index, "a saved checkpoint is the end of the chain")
	return nil
}

// write writes and syncs a file, fills in its digest and returns its size.
func (s *Store) write(path string, head *header, records iter.Seq[Record]) (int64, error) {
	f, err := s.fsys.Create(path)
	if err != nil {
		return 0, fmt.Errorf("save checkpoint: %w", err)
	}
	defer f.Close()
	size, err := encode(f, head, records)
	if err != nil {
		return 0, fmt.Errorf("save checkpoint %s: %w", path, err)
	}
	if err := f.Sync(); err != nil {
		return 0, unpublished(path, err)
	}
	return size, nil
}

// unpublished classifies a disk error on a file that is not published yet. Some file systems report
// a full disk only on sync or on a directory change. That affects only this file, and the next Save
// writes a new one.
func unpublished(path string, err error) error {
	if vfs.IsFull(err) {
		return fmt.Errorf("save checkpoint %s: %w", path, err)
	}
	return &SyncError{Path: path, Err: err}
}

func encode(f vfs.File, head *header, records iter.Seq[Record]) (int64, error) {
	w, err := newWriter(f, head)
	if err != nil {
		return 0, err
	}
	for record := range records {
		if record.Deleted && head.kind == kindFull {
			continue
		}
		if len(record.Value) > MaxValueBytes {
			return 0, fmt.Errorf("record %d of %d bytes: %w", record.Key, len(record.Value), ErrTooLarge)
		}
		if err := w.record(record); err != nil {
			return 0, err
		}
	}
	head.self.digest, err = w.finish()
	return w.bytes, err
}

// publish durably renames a synced file to its final name.
func (s *Store) publish(temporary, path string) error {
	if err := s.fsys.Rename(temporary, path); err != nil {
		return unpublished(path, err)
	}
	if err := s.fsys.SyncDir(s.dir); err != nil {
		return &SyncError{Path: path, Err: err}
	}
	return nil
}

// removeObsolete removes the files that are no longer needed. Files that cannot be removed stay on
// the list; they only waste space.
func (s *Store) removeObsolete() {
	kept := s.obsolete[:0]
	for _, path := range s.obsolete {
		err := s.fsys.Remove(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			kept = append(kept, path)
		}
	}
	s.obsolete = kept
}
