package wal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"chronik/wal/vfs"
)

// foundFile is a log file that recovery found in the directory.
type foundFile struct {
	seq    uint64
	path   string
	size   int64
	header fileHeader
	valid  bool // header is intact and fits the name
	broken bool // header is neither intact nor empty
	begun  bool // has an intact file-start record
	start  control
	lsn    uint64 // of the file-start record
}

// recovery reads the log's directory. It fills the store's replica table and determines which files
// stay and which records the first new file must repeat. FORMAT.md describes the algorithm.
type recovery struct {
	s       *LogStore
	files   []*foundFile // by sequence
	chain   []*foundFile // linked files, oldest first; the last is the tail
	live    []*walFile   // files of the chain that stay in use
	missing uint64       // sequence at which the chain is broken; 0 if it is not
	oldest  uint64       // oldest file still needed, as last recorded
	tail    tailScan
	link    control // how the next file links to the chain
}

// loadFiles reads file names and headers. findChain decides later whether an invalid header
// matters.
func (r *recovery) loadFiles() error {
	fs, dir := r.s.opts.FS, r.s.opts.Dir
	names, err := fs.List(dir)
	if err != nil {
		return fmt.Errorf("list %s: %w", dir, err)
	}
	for _, name := range names {
		seq, ok := parseFileName(name)
		if !ok {
			continue
		}
		f := &foundFile{seq: seq, path: filePath(dir, seq)}
		if err := r.loadHeader(f); err != nil {
			return err
		}
		r.files = append(r.files, f)
	}
	slices.SortFunc(r.files, func(a, b *foundFile) int { return cmp.Compare(a.seq, b.seq) })
	for _, f := range r.files {
		if !f.valid {
			continue
		}
		if r.s.storeID == 0 {
			r.s.storeID = f.header.storeID
		}
		if f.header.storeID != r.s.storeID {
			return &CorruptionError{Path: f.path, Err: errors.New("the file belongs to another log")}
		}
	}
	return nil
}

func (r *recovery) loadHeader(f *foundFile) error {
	return r.withFile(f, func(h vfs.File) error {
		size, err := h.Size()
		if err != nil {
			return err
		}
		f.size = size
		if size < recordsOffset {
			return nil
		}
		b := make([]byte, fileHeaderBytes)
		if err := readFull(h, b, 0); err != nil {
			return damageOr(f.path, 0, err)
		}
		f.header, err = decodeFileHeader(b)
		if version, ok := errors.AsType[*VersionError](err); ok {
			version.Path = f.path
			return version
		}
		f.valid = err == nil && f.header.seq == f.seq
		f.broken = err != nil && !isZero(b)
		return nil
	})
}

func (r *recovery) withFile(f *foundFile, fn func(vfs.File) error) error {
	h, err := r.s.opts.FS.Open(f.path)
	if err != nil {
		return fmt.Errorf("open log file: %w", err)
	}
	defer h.Close()
	return fn(h)
}

func (r *recovery) withScanner(f *foundFile, fn func(*scanner) error) error {
	return r.withFile(f, func(h vfs.File) error {
		sc, err := newScanner(h, f.path, r.s.storeID, f.seq)
		if err != nil {
			return err
		}
		return fn(sc)
	})
}

// findChain finds the newest file that was begun and follows the links back.
func (r *recovery) findChain() error {
	byID := make(map[uint64]*foundFile)
	for _, f := range r.files {
		if !f.valid {
			if err := r.checkBroken(f); err != nil {
				return err
			}
			continue
		}
		byID[f.seq] = f
		err := r.withScanner(f, func(sc *scanner) error {
			var rec scanned
			err := sc.start(&rec)
			if err != nil && !isDamage(err) {
				return err
			}
			f.begun, f.start, f.lsn = err == nil, rec.control, rec.lsn
			return nil
		})
		if err != nil {
			return err
		}
	}
	i := len(r.files) - 1
	for i >= 0 && !r.files[i].begun {
		i--
	}
	if i < 0 {
		return nil
	}
	newest := r.files[i]
	r.oldest = newest.start.oldest
	for f := newest; ; {
		r.chain = append(r.chain, f)
		prev := f.start.prevSeq
		if prev == 0 || prev < r.oldest {
			break
		}
		p := byID[prev]
		if p == nil || !p.begun || prev >= f.seq {
			r.missing = prev
			break
		}
		f = p
	}
	slices.Reverse(r.chain)
	return nil
}

// checkBroken rejects a file that has a corrupt header and may contain records. A header is written
// within one sector, so a crash leaves it old, empty or complete, but never corrupt.
func (r *recovery) checkBroken(f *foundFile) error {
	damage := &CorruptionError{Path: f.path, Err: errBadFile}
	if r.s.storeID == 0 {
		if f.broken {
			return damage // without an intact file, the checksum seed is unknown
		}
		return nil
	}
	return r.withScanner(f, func(sc *scanner) error {
		var rec scanned
		err := sc.start(&rec)
		if err == nil {
			return damage
		}
		if !isDamage(err) {
			return err
		}
		return nil
	})
}

// syncTail makes the newest files durable before their contents are trusted: a read may return data
// that exists only in the page cache (R12).
func (r *recovery) syncTail() error {
	for _, f := range r.chain[max(0, len(r.chain)-2):] {
		h, err := r.s.opts.FS.OpenReadWrite(f.path)
		if err != nil {
			return fmt.Errorf("open log file: %w", err)
		}
		err = h.Sync()
		h.Close()
		if err != nil {
			return fmt.Errorf("sync %s: %w", f.path, err)
		}
	}
	if err := r.s.opts.FS.SyncDir(r.s.opts.Dir); err != nil {
		return fmt.Errorf("sync %s: %w", r.s.opts.Dir, err)
	}
	return nil
}

// load reads all files of the chain into the replica table.
func (r *recovery) load() error {
	for i, f := range r.chain {
		if i == len(r.chain)-1 {
			break
		}
		next := r.chain[i+1]
		if err := r.loadSealed(f, next.start.prevEnd); err != nil {
			return err
		}
		r.live = append(r.live, r.walFile(f))
	}
	if len(r.chain) > 0 {
		if err := r.loadTail(r.chain[len(r.chain)-1]); err != nil {
			return err
		}
	}
	if r.missing != 0 && r.missing >= r.oldest {
		return &CorruptionError{
			Path: filePath(r.s.opts.Dir, r.missing),
			Err:  errors.New("required file is missing or has no file-start record"),
		}
	}
	return nil
}

// loadSealed applies the records of a file up to lsn end. All of them were synced before the next
// file was started, so any invalid record is corruption.
func (r *recovery) loadSealed(f *foundFile, end uint64) error {
	return r.withScanner(f, func(sc *scanner) error {
		var rec scanned
		off, expected := int64(recordsOffset), f.lsn
		for expected <= end {
			if err := r.next(sc, off, expected, &rec); err != nil {
				if isDamage(err) {
					return &CorruptionError{Path: f.path, Offset: off, Err: err}
				}
				return err
			}
			if err := r.apply(f.path, &rec, uint32(f.seq), 0); err != nil {
				return err
			}
			off += rec.size
			expected++
		}
		return nil
	})
}

// next reads the record at off, which must have the expected lsn.
func (r *recovery) next(sc *scanner, off int64, expected uint64, rec *scanned) error {
	if err := sc.record(off, rec); err != nil {
		return err
	}
	if rec.lsn != expected {
		return errBadHeader
	}
	return nil
}

// apply applies one record to the replica table. Its entries are in the given file, delta bytes
// from where the scanner found them.
func (r *recovery) apply(path string, rec *scanned, file uint32, delta int64) error {
	switch rec.kind {
	case kindFileStart, kindRelease:
		r.oldest = max(r.oldest, rec.control.oldest)
		return nil
	case kindClose:
		return nil
	case kindBase, kindUpdate, kindSnapshot, kindBootstrap, kindForget, kindImport:
	}
	rep := r.s.ensure(rec.small.shard, rec.small.replica)
	rep.mu.Lock()
	defer rep.mu.Unlock()
	switch rec.kind {
	case kindBase:
		if !rep.applyBase(&rec.small) {
			return &CorruptionError{Path: path, Offset: rec.off, Err: fmt.Errorf(
				"shard %d replica %d: log ends at index %d, expected %d",
				rep.shardID, rep.replicaID, rep.log.last(), rec.small.last)}
		}
	case kindUpdate:
		applyUpdate(rep, rec, file, delta)
	case kindForget:
		rep.forget()
		r.s.dropReplica(rep)
	case kindImport:
		rep.applyImport(&rec.small)
	default: // snapshot, bootstrap
		rep.applySmall(&rec.small)
	}
	return nil
}

// applyUpdate mirrors writer.publishUpdate.
func applyUpdate(rep *replica, rec *scanned, file uint32, delta int64) {
	if rec.small.flags&flagSnapshot != 0 {
		rep.applyInstall(rec.small.snapshot)
	}
	if rec.small.flags&flagState != 0 {
		rep.state = rec.state()
	}
	if len(rec.entries) == 0 {
		return
	}
	rep.beginAppend(rec.entries[0].index)
	for _, e := range rec.entries {
		rep.log.append(e.index, position{file: file, off: uint32(e.off + delta), size: uint32(e.size)})
	}
}

func (r *recovery) walFile(f *foundFile) *walFile {
	return &walFile{
		seq: f.seq, path: f.path, capacity: max(f.size, int64(f.header.capacity)),
		seed: recordSeed(r.s.storeID, f.seq), link: f.start,
	}
}

// leftovers returns the files that are not in use: spare, released or replaced.
func (r *recovery) leftovers() []*walFile {
	var out []*walFile
	for _, f := range r.files {
		if !slices.ContainsFunc(r.live, func(l *walFile) bool { return l.seq == f.seq }) {
			out = append(out, &walFile{seq: f.seq, path: f.path, capacity: f.size})
		}
	}
	return out
}

// nextSeq is above every sequence ever seen in the directory.
func (r *recovery) nextSeq() uint64 {
	if len(r.files) == 0 {
		return 1
	}
	return r.files[len(r.files)-1].seq + 1
}

func damageOrIO(path string, off int64, err error) error {
	if isDamage(err) {
		return &CorruptionError{Path: path, Offset: off, Err: err}
	}
	return err
}
