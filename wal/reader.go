package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"sync"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal/vfs"
)

// Range limits of one disk read.
const (
	readRunBytes    = 1 << 20  // entries are read in runs of about this size
	readGapBytes    = 4 << 10  // unrelated bytes allowed between two entries of a run
	readWholeBytes  = 64 << 10 // runs from this size on are read in whole blocks
	iterateCapBytes = 4 << 20  // what one IterateEntries call returns at most
)

// readTogether is the number of runs that are read concurrently. Each takes a goroutine and, during
// the I/O, a thread. Small entries that lie between large entries of other shards form one run
// each.
const readTogether = 8

// IterateEntries appends the entries [low, high) to ents and adds their sizes to size, up to and
// including the entry that takes size above maxSize. Because it runs on a step worker, one call
// returns little more than 4 MiB; it then reports a size above maxSize, so that Raft fetches the
// rest with the next call. If low is unknown or released, ents is returned unchanged. A maxSize of
// 0 requests only an entry's term, as Raft does before each send: the command is not read and may
// be missing. Implements raftio.ILogDB.
//
// Corruption is returned as *CorruptionError and also reported to Options.OnCorruption, because
// during replication Raft treats any error as "compacted".
func (s *LogStore) IterateEntries(ents []pb.Entry, size, shardID, replicaID, low, high, maxSize uint64) ([]pb.Entry, uint64, error) {
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return ents, size, nil
	}
	rep.mu.RLock()
	compacted := low <= rep.removed
	rep.mu.RUnlock()
	if compacted {
		return ents, size, nil
	}
	if maxSize == 0 && high == low+1 {
		return s.readHeader(ents, size, rep, low)
	}
	limit := maxSize
	if maxSize < math.MaxUint64 && maxSize > size+iterateCapBytes {
		limit = size + iterateCapBytes
	}
	full := false
	err := s.read(rep, low, high, limit-min(size, limit), func(e pb.Entry) bool {
		ents = append(ents, e)
		size += uint64(e.SizeUpperLimit())
		low++
		full = size > limit
		return !full
	})
	if err != nil {
		return nil, 0, fmt.Errorf("iterate entries of shard %d replica %d: %w", shardID, replicaID, err)
	}
	if full && size <= maxSize && low < high {
		size = maxSize + 1
	}
	return ents, size, nil
}

// readHeader appends an entry to ents, without its command unless it is cached.
func (s *LogStore) readHeader(ents []pb.Entry, size uint64, rep *replica, index uint64) ([]pb.Entry, uint64, error) {
	r := s.nextRun(rep, index, index+1, 0)
	if r.file == nil {
		return append(ents, r.entries...), size + uint64(len(r.entries)), r.err
	}
	defer s.files.unpin(r.file)
	e, err := s.headerOf(&r)
	if err != nil {
		s.reportDamage(rep, err)
		return nil, 0, fmt.Errorf("read the term of entry %d of shard %d replica %d: %w", index, rep.shardID, rep.replicaID, err)
	}
	return append(ents, e), size + entryHeaderBytes, nil
}

// headerOf reads the header of a run's first entry.
func (s *LogStore) headerOf(r *run) (e pb.Entry, err error) {
	f, err := s.files.open(r.file)
	if err != nil {
		return e, err
	}
	var b [entryHeaderBytes]byte
	off := int64(r.positions[0].off)
	if err := readFull(f, b[:], off); err != nil {
		return e, damageOr(r.file.path, off, err)
	}
	e, _, _, err = decodeEntryHeader(b[:])
	if err == nil && e.Index != r.first {
		err = fmt.Errorf("found entry %d, expected %d", e.Index, r.first)
	}
	if err != nil {
		return e, &CorruptionError{Path: r.file.path, Offset: off, Err: err}
	}
	return e, nil
}

// ReadEntries calls fn for the entries [low, high) in order and stops at fn's first error. Unlike
// IterateEntries, it also reads entries that Raft has marked as removed but that no checkpoint
// covers yet; state machines use it for replay. fn may retain the entries. ErrNotRetained means
// that part of the range is not in the log; fn may already have been called.
func (s *LogStore) ReadEntries(shardID, replicaID, low, high uint64, fn func(pb.Entry) error) error {
	if low >= high {
		return nil
	}
	rep := s.find(shardID, replicaID)
	if rep == nil {
		return fmt.Errorf("read entries [%d, %d) of shard %d replica %d: %w", low, high, shardID, replicaID, ErrNotRetained)
	}
	next := low
	var stop error
	err := s.read(rep, low, high, math.MaxUint64, func(e pb.Entry) bool {
		stop = fn(e)
		next++
		return stop == nil
	})
	switch {
	case stop != nil:
		return stop
	case err != nil:
		return fmt.Errorf("read entries of shard %d replica %d: %w", shardID, replicaID, err)
	case next < high:
		return fmt.Errorf("read entries [%d, %d) of shard %d replica %d: no entry %d: %w", low, high, shardID, replicaID, next, ErrNotRetained)
	}
	return nil
}

// read calls fn for the entries from low up to high or the first missing entry, until fn returns
// false. It reads about maxBytes ahead of fn.
func (s *LogStore) read(rep *replica, low, high, maxBytes uint64, fn func(pb.Entry) bool) error {
	for low < high {
		runs := s.nextRuns(rep, low, high, int64(min(maxBytes, iterateCapBytes)))
		if len(runs) == 0 {
			return nil
		}
		s.load(runs)
		for i := range runs {
			for _, e := range runs[i].entries {
				if !fn(e) {
					return nil
				}
			}
			low += uint64(len(runs[i].entries))
			if err := runs[i].err; err != nil {
				s.reportDamage(rep, err)
				return err
			}
		}
	}
	return nil
}

// run is a piece of a replica's log: either cached entries or consecutive
// entries of one file, which is pinned until load has read them.
type run struct {
	entries   []pb.Entry
	file      *walFile
	first     uint64
	positions []position
	err       error // what ended the entries early
}

// bytes returns how much is read from the file.
func (r *run) bytes() int64 {
	last := r.positions[len(r.positions)-1]
	return int64(last.off) + int64(last.size) - int64(r.positions[0].off)
}

// nextRuns returns the runs that start at low: cached entries, or at most readTogether file runs
// that total about maxBytes.
func (s *LogStore) nextRuns(rep *replica, low, high uint64, maxBytes int64) (runs []run) {
	for n := int64(0); low < high && n <= maxBytes && len(runs) < readTogether; {
		r := s.nextRun(rep, low, high, min(maxBytes-n, readRunBytes))
		if r.file == nil {
			if len(r.entries) > 0 || r.err != nil {
				runs = append(runs, r)
			}
			break
		}
		runs = append(runs, r)
		n += r.bytes()
		low += uint64(len(r.positions))
	}
	return runs
}

// load reads the file runs concurrently. Entries of several shards are interleaved in a file, and
// sequential reads would leave the disk idle between runs.
func (s *LogStore) load(runs []run) {
	var wg sync.WaitGroup
	for i := range runs[1:] {
		wg.Go(func() { runs[i+1].err = s.readRun(&runs[i+1]) })
	}
	runs[0].err = s.readRun(&runs[0])
	wg.Wait()
}

// nextRun returns the run that starts at low. It copies the positions and pins the file under the
// replica's lock, so that neither changes during the read. A file run has one entry, or several
// that span at most maxBytes.
func (s *LogStore) nextRun(rep *replica, low, high uint64, maxBytes int64) run {
	rep.mu.RLock()
	defer rep.mu.RUnlock()
	if rep.log.empty() || low < rep.log.first || low > rep.log.last() {
		return run{}
	}
	high = min(high, rep.log.last()+1)
	if rep.cache.covers(low) {
		from := low - rep.cache.first()
		entries := rep.cache.entries[from:]
		entries = entries[:min(uint64(len(entries)), high-low)]
		return run{entries: append([]pb.Entry(nil), entries...)}
	}
	if len(rep.cache.entries) > 0 && rep.cache.first() > low {
		high = min(high, rep.cache.first())
	}
	all := rep.log.pos[low-rep.log.first : high-rep.log.first]
	n := 1
	end := int64(all[0].off) + int64(all[0].size)
	for n < len(all) && all[n].file == all[0].file && int64(all[n].off) >= end && int64(all[n].off)-end <= readGapBytes &&
		int64(all[n].off)+int64(all[n].size)-int64(all[0].off) <= maxBytes {
		end = int64(all[n].off) + int64(all[n].size)
		n++
	}
	file := s.files.pin(all[0].file)
	if file == nil {
		return run{err: fmt.Errorf("file %d of entry %d is unknown: %w", all[0].file, low, ErrClosed)}
	}
	return run{file: file, first: low, positions: append([]position(nil), all[:n]...)}
}

// readRun reads and verifies the entries of a run and unpins its file. The buffer is never reused,
// because commands alias it. A large buffer covers whole blocks, so that the read can bypass the
// page cache.
func (s *LogStore) readRun(r *run) error {
	if r.file == nil {
		return r.err
	}
	defer s.files.unpin(r.file)
	f, err := s.files.open(r.file)
	if err != nil {
		return err
	}
	base := int64(r.positions[0].off)
	end := base + r.bytes()
	if end-base >= readWholeBytes {
		base &^= blockBytes - 1
	}
	buf := make([]byte, end-base, (end-base+blockBytes-1)&^(blockBytes-1))
	if err := readFull(f, buf, base); err != nil {
		return damageOr(r.file.path, base, err)
	}
	s.metrics.readBytes.Add(float64(len(buf)))
	r.entries = make([]pb.Entry, 0, len(r.positions))
	for i, p := range r.positions {
		off := int64(p.off) - base
		e, err := decodeEntry(buf[off : off+int64(p.size) : off+int64(p.size)])
		if err == nil && e.Index != r.first+uint64(i) {
			err = fmt.Errorf("found entry %d, expected %d", e.Index, r.first+uint64(i))
		}
		if err != nil {
			return &CorruptionError{Path: r.file.path, Offset: int64(p.off), Err: err}
		}
		r.entries = append(r.entries, e)
	}
	return nil
}

// decodeEntry verifies one entry; its command aliases b.
func decodeEntry(b []byte) (pb.Entry, error) {
	if len(b) < entryHeaderBytes {
		return pb.Entry{}, errBadEntry
	}
	e, cmdLen, cmdCRC, err := decodeEntryHeader(b)
	if err != nil {
		return pb.Entry{}, err
	}
	cmd := b[entryHeaderBytes:]
	if uint64(cmdLen) != uint64(len(cmd)) {
		return pb.Entry{}, errBadEntry
	}
	if crc32.Checksum(cmd, castagnoli) != cmdCRC {
		return pb.Entry{}, errBadCommand
	}
	if cmdLen > 0 {
		e.Cmd = cmd
	}
	return e, nil
}

// reportDamage reports corruption to the owner once per replica. It returns only after OnCorruption
// has returned, because the error may make Dragonboat panic.
func (s *LogStore) reportDamage(rep *replica, err error) {
	if _, ok := errors.AsType[*CorruptionError](err); !ok {
		return
	}
	rep.mu.Lock()
	told := rep.damaged
	if told == nil {
		rep.damaged = make(chan struct{})
	}
	mine := rep.damaged
	rep.mu.Unlock()
	if told != nil {
		<-told
		return
	}
	defer close(mine)
	s.metrics.corruptions.Inc()
	s.opts.Logger.Error().Err(err).Uint64("shard", rep.shardID).Uint64("replica", rep.replicaID).Msg("write-ahead log entries are corrupt")
	if s.opts.OnCorruption != nil {
		s.opts.OnCorruption(rep.shardID, rep.replicaID, err)
	}
}

// readFull fills b; a file that ends early gives io.ErrUnexpectedEOF.
func readFull(f vfs.File, b []byte, off int64) error {
	n, err := f.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// damageOr converts an unexpected end of file into a CorruptionError and wraps other errors.
func damageOr(path string, off int64, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return &CorruptionError{Path: path, Offset: off, Err: err}
	}
	return fmt.Errorf("read %s at %d: %w", path, off, err)
}
