package wal

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/raftio"

	"chronik/wal/vfs"
)

// copyChunkBytes bounds the memory for copying an unclean tail.
const copyChunkBytes = 1 << 20

// Open opens or creates the log in Options.Dir and recovers its durable contents. Before it
// returns, it syncs everything that it will report and starts a new file; it never appends to a
// file written by an earlier process.
//
// Errors: vfs.ErrLocked if the log is already open, *VersionError for a newer format,
// *CorruptionError if previously durable bytes are corrupt.
func Open(opts Options) (*LogStore, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if err := vfs.MkdirAllDurable(opts.FS, opts.Dir); err != nil {
		return nil, fmt.Errorf("create %s: %w", opts.Dir, err)
	}
	lock, err := opts.FS.Lock(filepath.Join(opts.Dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", opts.Dir, err)
	}
	s := &LogStore{
		opts:         opts,
		began:        time.Now(),
		lock:         lock,
		fail:         newFailure(opts.Logger, opts.OnFatal),
		files:        newFileTable(opts.FS, opts.MaxOpenFiles),
		budget:       cacheBudget{limit: opts.CacheBytes},
		replicaTable: replicaTable{replicas: make(map[raftio.NodeInfo]*replica)},
	}
	if err := s.open(); err != nil {
		s.files.close()
		lock.Close()
		return nil, fmt.Errorf("open write-ahead log: %w", err)
	}
	return s, nil
}

func (s *LogStore) open() error {
	s.metrics = newMetrics(s)
	s.writer = newWriter(s)
	s.releaser = newReleaser(s)
	s.monitor = newMonitor(s)
	r := &recovery{s: s}
	if err := r.run(); err != nil {
		return err
	}
	if s.storeID == 0 {
		var b [8]byte
		if _, err := rand.Read(b[:]); err != nil {
			return fmt.Errorf("generate store id: %w", err)
		}
		s.storeID = max(binary.LittleEndian.Uint64(b[:]), 1)
	}
	s.spares = newSpares(&s.opts, s.storeID, r.nextSeq(), s.fail)
	s.spares.changed = s.monitor.checkSoon
	s.fail.notify = s.spares.wake
	s.adaptToFileSystem()
	s.files.idle = s.releaser.signal
	if err := r.begin(); err != nil {
		return err
	}
	if err := s.metrics.register(s.opts.Registerer); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	for _, rep := range s.replicas {
		rep.change = rep.log.last() // entry types are unknown: any may change membership
	}
	s.spares.old, s.spares.noWait = r.leftovers(), false
	go s.spares.run()
	s.writer.start()
	go s.releaser.run()
	s.monitor.start()
	s.opts.Logger.Info().Int("files", len(r.live)).Int("replicas", len(s.replicas)).
		Dur("took", time.Since(s.began)).Msg("write-ahead log opened")
	return nil
}

// run reads the directory into the replica table.
func (r *recovery) run() error {
	if err := r.loadFiles(); err != nil {
		return err
	}
	if err := r.findChain(); err != nil {
		return err
	}
	if err := r.syncTail(); err != nil {
		return err
	}
	if err := r.load(); err != nil {
		return err
	}
	if r.tail.clean {
		return nil // no file was started after a clean shutdown
	}
	return r.checkSpare()
}

// begin starts a new file. It first makes the old file's unsynced tail and the base records durable
// in the new file. Only then does it write the file-start record, which makes the new file valid
// and truncates the old one. A crash before that leaves the old file unchanged.
func (r *recovery) begin() error {
	s, w := r.s, r.s.writer
	first, err := r.firstFile()
	if err != nil {
		return err
	}
	s.mark = Mark{Store: s.storeID, File: first.seq}
	for _, f := range r.live {
		s.files.add(f, nil, 0)
	}
	r.link.oldest = first.seq
	if len(r.live) > 0 {
		r.link.oldest = r.live[0].seq
	}
	w.lsn = max(r.tail.last, r.tail.synced)
	w.durable.Store(r.tail.synced)
	if r.link.prevSeq != 0 && r.tail.keep {
		w.lsn = r.tail.synced
	}
	g := &w.groups[0]
	w.begin(g, first, r.link)
	start := g.unsynced[0].header
	copied := slices.Concat(g.iov...)
	g.unsynced, g.iov = nil, nil

	if err := r.copyTail(first.handle); err != nil {
		return err
	}
	w.stageBase(g)
	if err := w.write(g); err != nil {
		return err
	}
	if err := w.sync(g); err != nil {
		return err
	}
	if err := first.handle.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", first.path, err)
	}
	if _, err := first.handle.WriteAt(copied, recordsOffset); err != nil {
		return fmt.Errorf("write file-start record: %w", err)
	}
	if err := first.handle.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", first.path, err)
	}
	w.floor = w.off
	w.durable.Store(max(w.lsn, start.lsn))
	w.block = w.memory[w.latest][:w.off&(blockBytes-1)]
	if err := readFull(first.handle, w.block, w.off-int64(len(w.block))); err != nil {
		return fmt.Errorf("read the last block of %s: %w", first.path, err)
	}
	return nil
}

// firstFile returns the file to start with. If the disk has no space for a new one, it reuses a
// file that an earlier process prepared or released: a node that cannot start on a full disk cannot
// delete anything from it either.
func (r *recovery) firstFile() (*preparedFile, error) {
	p := r.s.spares
	f, err := p.create(p.newSeq(), p.newSize())
	for vfs.IsFull(err) {
		i := r.unused()
		if i < 0 && p.opts.OnDiskFull != nil && p.opts.OnDiskFull() {
			f, err = p.create(p.newSeq(), p.opts.FirstFileBytes)
			continue
		}
		if i < 0 {
			return nil, fmt.Errorf("%w; free some space: the write-ahead log needs %d bytes to start", err, p.opts.FirstFileBytes)
		}
		old := r.files[i]
		r.files = slices.Delete(r.files, i, i+1)
		var refused error
		if f, refused = p.reuse(old.path, p.newSeq(), old.size); refused == nil {
			r.s.opts.Logger.Warn().Err(err).Msg("no disk space for a new write-ahead log file; reusing an existing one")
			return f, nil
		}
	}
	return f, err
}

// unused returns the index of the largest fully allocated file that is not in the chain, or -1.
func (r *recovery) unused() int {
	best := -1
	for i, f := range r.files {
		whole := f.header.capacity > 0 && f.size >= int64(f.header.capacity)
		if whole && !slices.Contains(r.chain, f) && (best < 0 || f.size > r.files[best].size) {
			best = i
		}
	}
	return best
}

// copyTail copies the records that are intact but not known to be synced, and applies them at their
// new positions. It skips base and control records: the new file has its own.
func (r *recovery) copyTail(to vfs.File) error {
	if len(r.chain) == 0 || r.tail.synced >= r.tail.last {
		return nil
	}
	f, w := r.chain[len(r.chain)-1], r.s.writer
	return r.withScanner(f, func(sc *scanner) error {
		var rec scanned
		off := int64(recordsOffset)
		for lsn := f.lsn; lsn <= r.tail.last; lsn++ {
			if err := r.next(sc, off, lsn, &rec); err != nil {
				return damageOrIO(f.path, off, err)
			}
			off += rec.size
			if lsn <= r.tail.synced {
				continue
			}
			moved := rec.kind != kindFileStart && rec.kind != kindBase && rec.kind != kindRelease && rec.kind != kindClose
			delta := w.off - rec.off
			if moved {
				if err := w.copyRecord(sc.f, to, &rec); err != nil {
					return err
				}
			}
			if err := r.apply(f.path, &rec, uint32(w.file.seq), delta); err != nil {
				return err
			}
		}
		return nil
	})
}

// copyRecord copies a record of an older file to the writer's position.
func (w *writer) copyRecord(from, to vfs.File, rec *scanned) error {
	if w.off+rec.size > math.MaxUint32 {
		return fmt.Errorf("copy tail of %d bytes: %w", w.off, ErrTooLarge)
	}
	w.lsn++
	h := rec.recordHeader
	h.lsn, h.synced, h.fileSeq = w.lsn, w.durable.Load(), uint32(w.file.seq)
	var b [recordHeaderBytes]byte
	h.encode(b[:], w.file.seed)
	if _, err := to.WriteAt(b[:], w.off); err != nil {
		return fmt.Errorf("copy record: %w", err)
	}
	buf := make([]byte, min(copyChunkBytes, rec.size))
	for done := int64(recordHeaderBytes); done < rec.size; {
		n := min(int64(len(buf)), rec.size-done)
		if err := readFull(from, buf[:n], rec.off+done); err != nil {
			return fmt.Errorf("copy record: %w", err)
		}
		if _, err := to.WriteAt(buf[:n], w.off+done); err != nil {
			return fmt.Errorf("copy record: %w", err)
		}
		done += n
	}
	w.off += rec.size
	return nil
}
