package partlog

import (
	"container/list"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Durable is the checkpoint's description of a partition.
type Durable struct {
	ID       uint64
	LogStart int64
	// End is the offset after the last record that was captured by the flush
	// before the checkpoint: everything below is in segments and spill files.
	End       int64
	StableEnd int64 // last stable offset
	Epochs    []EpochStart
	Aborted   []batch.AbortedTxn // by LastOffset; must not change
	Forgotten int64              // see Log.ForgetAborted
}

// Store holds the partition logs of one shard replica. See the package comment for concurrency
// rules.
type Store struct {
	opts Options
	id   uint64

	// Used by the apply goroutine only.
	dirty      []*Log
	drops      []drop
	cur        *chunk // being filled
	chunkID    uint64
	offer      []byte // see Lend
	offerIndex uint64
	lent       *chunk // offer, once a batch in it was borrowed

	closed  atomic.Bool
	failed  atomic.Pointer[error] // the first fsync error, final
	current atomic.Pointer[Flush] // begun and not committed
	buffers bufferPool
	reading sync.RWMutex // read-locked while a kept log file is open; locked before unlinking one

	// mu guards the maps and lists below. Nothing is called while it is held.
	mu      sync.RWMutex
	logs    map[uint64]*Log
	dropped map[uint64]struct{} // files wait for a checkpoint
	gone    map[uint64]struct{} // dropped before: spill files may still have batches
	chunks  list.List           // of *chunk, in the order of their creation
	pins    int                 // see Pin
	pinned  []fileKey           // to be removed after the last pin is released

	// cleanMu is held by the cleaner for the whole of its work on one partition,
	// and by Close.
	cleanMu sync.Mutex

	// wmu is the writer lock: its holder writes files and publishes layouts.
	wmu sync.Mutex
	writerState
}

// writerState is what the writer lock guards.
type writerState struct {
	spill         *spillWriter   // nil until something is spilled
	unsealed      []*spillWriter // full, or their footer could not be written
	spillSeq      int64
	spills        []*spillFile // sealed
	spillBuf      []byte
	spillPending  []pendingSpill
	voids         []void
	leaving       []*spillFile     // no longer needed, but not removed yet
	unreadSpills  []int64          // numbers of those whose directory could not be read
	bufs          [][]byte         // scratch
	refused       map[fileKey]*Log // segments to clear, see failed_write.go
	syncFiles     map[fileKey]*cachedFile
	syncPaths     map[string]struct{}
	syncDirs      map[string]struct{}
	unsyncedBytes int64
}

// drop is a dropped partition with the files it had.
type drop struct {
	log   *Log
	files *layout
}

// Open opens the store in opts.Dir at the checkpoint that durable describes; without one, the store
// is empty. It deletes what the checkpoint does not know (R10): directories of unknown partitions
// and unfinished spill files. It opens no partition files: each directory is reconciled with the
// checkpoint on first use. The caller then appends the batches that its log holds after the
// checkpoint.
//
// A *[VersionError] means that a newer version wrote the directory.
func Open(opts Options, durable []Durable) (*Store, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	s := &Store{
		opts:    opts,
		id:      opts.Files.storeIDs.Add(1),
		logs:    make(map[uint64]*Log, len(durable)),
		dropped: make(map[uint64]struct{}),
		gone:    make(map[uint64]struct{}),
		writerState: writerState{
			refused:   make(map[fileKey]*Log),
			syncFiles: make(map[fileKey]*cachedFile),
			syncPaths: make(map[string]struct{}),
			syncDirs:  make(map[string]struct{}),
		},
	}
	if err := vfs.MkdirAllDurable(opts.FS, s.spillDir()); err != nil {
		return nil, err
	}
	for i := range durable {
		d := &durable[i]
		if d.LogStart < 0 || d.End < d.LogStart || s.logs[d.ID] != nil {
			return nil, fmt.Errorf("partlog: checkpoint of partition %d is invalid or duplicated (log start %d, end %d)", d.ID, d.LogStart, d.End)
		}
		s.logs[d.ID] = s.newLog(d)
	}
	if err := s.openSpills(durable); err != nil {
		return nil, err
	}
	if err := s.openPartitions(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Store) newLog(d *Durable) *Log {
	l := &Log{id: d.ID, store: s, openEnd: d.End, chain: chainStart{base: -1}}
	l.ckptStart.Store(d.LogStart)
	l.ckptEnd.Store(d.End)
	l.captured.Store(d.End)
	l.uncheckedBelow.Store(d.End)
	l.view.Store(&View{
		log:      l,
		logStart: d.LogStart,
		end:      d.End,
		stable:   min(d.StableEnd, d.End),
		fileEnd:  d.End,
		epochs:   trimEpochs(slices.Clone(d.Epochs), d.LogStart),
		aborted:  abortedOf(d, d.LogStart),
	})
	return l
}

// openPartitions deletes the directories of unknown partitions. It also deletes those of empty
// partitions, which might never be loaded and cleaned up after a crash. It marks partitions without
// a directory as loaded.
func (s *Store) openPartitions() error {
	names, err := s.opts.FS.List(s.opts.Dir)
	if err != nil {
		return err
	}
	var unknown []string
	present := make(map[uint64]struct{}, len(names))
	for _, name := range names {
		id, ok := parsePartitionDir(name)
		if !ok {
			continue
		}
		if l := s.logs[id]; l == nil || l.ckptStart.Load() == l.openEnd {
			unknown = append(unknown, name)
			continue
		}
		present[id] = struct{}{}
	}
	for id, l := range s.logs {
		if _, ok := present[id]; ok {
			continue
		}
		v := l.view.Load()
		if chain := v.spillChain(); v.logStart == v.end || len(chain) > 0 && chain[0].base <= v.logStart {
			l.setLoaded()
			continue
		}
		if _, err := l.filesAnyway(); err != nil { // it should have segments, so it is corrupt
			return err
		}
	}
	return s.removeAll(s.opts.Dir, unknown)
}

// setLoaded notes that the partition has no segments.
func (l *Log) setLoaded() {
	var spare []spillExtent
	if files := l.view.Load().files; files != nil {
		spare = files.spare
	}
	l.update(func(v *View) bool {
		next := &layout{loaded: true}
		if v.files != nil {
			next.spill = v.files.spill
		}
		v.files = next
		return true
	})
	unspare(spare)
}

// removeAll deletes names in dir, durably.
func (s *Store) removeAll(dir string, names []string) error {
	for _, name := range names {
		if err := s.opts.FS.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	if len(names) == 0 {
		return nil
	}
	if err := s.opts.FS.SyncDir(dir); err != nil {
		return syncError(dir, err)
	}
	return nil
}

// Log returns the log of a partition, nil if it is unknown or dropped.
// Goroutine-safe.
func (s *Store) Log(id uint64) *Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.logs[id]
}

// Create adds an empty partition log that begins at logStart. Nothing is
// written. An id that was dropped is [ErrExists] until the drop is committed.
// Apply goroutine only.
func (s *Store) Create(id uint64, logStart int64) (*Log, error) {
	if s.closed.Load() {
		return nil, ErrClosed
	}
	if logStart < 0 {
		return nil, fmt.Errorf("create partition %d at offset %d: %w", id, logStart, ErrOffsetOutOfRange)
	}
	l := s.newLog(&Durable{ID: id, LogStart: logStart, End: logStart, StableEnd: logStart})
	l.setLoaded()
	if s.wasDropped(id) {
		s.wmu.Lock()
		s.voidSpilled(id)
		s.wmu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, waits := s.dropped[id]
	if waits || s.logs[id] != nil || id == spillPartition {
		return nil, fmt.Errorf("create partition %d: %w", id, ErrExists)
	}
	s.logs[id] = l
	return l, nil
}

// wasDropped reports, once, whether a currently free id was in use before.
func (s *Store) wasDropped(id uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, gone := s.gone[id]
	delete(s.gone, id)
	return gone
}

// Drop removes a partition. Readers get [ErrDropped] and its tail memory is freed immediately; its
// files are removed after the next durable checkpoint (R10). An unknown id is ignored. Apply
// goroutine only.
func (s *Store) Drop(id uint64) {
	s.mu.Lock()
	l := s.logs[id]
	if l != nil {
		delete(s.logs, id)
		s.dropped[id] = struct{}{}
	}
	s.mu.Unlock()
	if l != nil {
		s.drops = append(s.drops, drop{log: l, files: l.drop()})
	}
}

// Damaged returns the ids of partitions in which corruption was found, ascending. Goroutine-safe.
func (s *Store) Damaged() []uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var ids []uint64
	for id, l := range s.logs {
		if l.Damage() != nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Close closes the files. Unflushed batches remain in the write-ahead log. Existing views can still
// read the tail; other reads return [ErrClosed]. No flush may be running; a compaction in progress
// stops soon. Call it on the apply goroutine or after that has exited.
func (s *Store) Close() error {
	if s.closed.Swap(true) {
		return ErrClosed
	}
	s.cleanMu.Lock()
	defer s.cleanMu.Unlock()
	s.wmu.Lock()
	for key, e := range s.syncFiles {
		delete(s.syncFiles, key)
		s.opts.Files.release(e)
	}
	if s.spill != nil {
		s.unsealed = append(s.unsealed, s.spill)
	}
	for _, w := range s.unsealed {
		s.opts.Files.release(w.e)
	}
	s.spill, s.unsealed = nil, nil
	s.wmu.Unlock()
	s.opts.Files.removeMatching(func(key fileKey) bool { return key.store == s.id })
	for c := s.oldestChunk(); c != nil; c = s.oldestChunk() {
		s.forgetChunk(c)
	}
	return nil
}

func (s *Store) openFile(key fileKey, path string) (vfs.File, error) {
	if s.closed.Load() {
		return nil, ErrClosed
	}
	s.opts.Metrics.opens.Inc()
	if key.kept {
		return openKept(s.opts.FS, path, &s.reading)
	}
	return s.opts.FS.OpenReadWrite(path)
}

func (s *Store) dirOf(path string) string { return filepath.Dir(path) }

// fail makes an fsync error final (R12) and returns it.
func (s *Store) fail(err error) error {
	s.failed.CompareAndSwap(nil, &err)
	return err
}

// failure returns the fsync error that stopped the store's writes, or nil.
func (s *Store) failure() error {
	if err := s.failed.Load(); err != nil {
		return *err
	}
	return nil
}
