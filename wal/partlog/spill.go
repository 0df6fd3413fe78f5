package partlog

import (
	"cmp"
	"errors"
	"slices"

	"chronik/protocol/batch"
	"chronik/wal/invariant"
)

// spillFile is a spill file and the accounting of its live bytes.
type spillFile struct {
	seq  int64
	size int64
	ids  []uint64 // partitions with extents in it when it was written
	live int64    // bytes that layouts refer to; guarded by the writer lock
	// spare are bytes that may be needed, see layout.spare; guarded by the writer lock.
	spare int64
	// doubtful: its directory is corrupt, so only confirmed extents are used.
	doubtful bool
	// obsolete: it holds deleted records, and [Store.Sweep] will empty it. Guarded by the writer lock.
	obsolete bool
}

// sparse reports whether less than a quarter of the file is needed. Writer lock held.
func (f *spillFile) sparse() bool { return f.live*4 < f.size }

// dead reports whether the file is no longer needed. Writer lock held.
func (f *spillFile) dead() bool { return f.live == 0 && f.spare == 0 }

// spillWriter is the spill file that is being written. Guarded by the writer
// lock until a flush takes it away to seal it.
type spillWriter struct {
	file    *spillFile
	e       *cachedFile // pinned
	entries []spillEntry
	refused bool // a write failed: there may be bytes after file.size
}

// pendingSpill holds a partition's extents in the write buffer. They are published after the write.
type pendingSpill struct {
	log     *Log
	extents []spillExtent
	replace bool  // they replace the whole existing chain
	fileEnd int64 // of the view to publish
}

// Limits of spilling.
const (
	// maxExtents is how many extents a partition's chain has before it is
	// merged into one.
	maxExtents = 32
	// maxUnreadExtents and maxUnreadBytes bound a partition's spill chain while its earlier data
	// cannot be read.
	maxUnreadExtents = 512
	maxUnreadBytes   = 64 << 20
	// maxSpillFileBytes bounds a spill file that grows between flushes.
	maxSpillFileBytes = 1 << 30
)

// addSpill copies batches into the spill buffer. x describes them, except for their position. whole
// is set if they are contiguous. Writer lock held.
//
// Open accepts or discards an extent as a whole. No extent may therefore straddle the end recorded
// by the next checkpoint, even if concurrent appends write later batches.
func (s *Store) addSpill(p pendingSpill, x spillExtent, bufs [][]byte, whole bool) {
	x.pos = int64(len(s.spillBuf)) // relative until written
	for _, b := range bufs {
		s.spillBuf = append(s.spillBuf, b...)
	}
	x.len = int64(len(s.spillBuf)) - x.pos
	p.extents = append(p.extents, x)
	if at := p.log.captured.Load(); !whole || x.base < at && at < x.end {
		p.extents = splitExtent(x, at, s.spillBuf[x.pos:])
	}
	s.spillPending = append(s.spillPending, p)
}

// splitExtent splits a run of batches into extents at offset at and at every gap.
func splitExtent(x spillExtent, at int64, run []byte) (extents []spillExtent) {
	for pos := x.pos; len(run) > 0; {
		b, rest, err := batch.Next(run)
		invariant.Checkf(err == nil, "spilled run: %v", err)
		if n := len(extents); n == 0 || b.BaseOffset() != extents[n-1].end || b.BaseOffset() == at {
			extents = append(extents, spillExtent{base: b.BaseOffset(), pos: pos, maxTs: noTimestamp})
		}
		last := &extents[len(extents)-1]
		last.end, last.len, last.maxTs = b.NextOffset(), last.len+int64(len(b)), max(last.maxTs, b.MaxTimestamp())
		pos, run = pos+int64(len(b)), rest
	}
	return extents
}

// flushSpill writes the spill buffer and publishes its extents. Nothing is
// published on an error. Writer lock held.
func (s *Store) flushSpill() error {
	if len(s.spillPending) == 0 {
		return nil
	}
	defer func() {
		clear(s.spillPending)
		s.spillPending, s.spillBuf = s.spillPending[:0], s.spillBuf[:0]
		if cap(s.spillBuf) > 2*pieceBytes {
			s.spillBuf = nil
		}
	}()
	if s.spill != nil && s.spill.file.size >= maxSpillFileBytes {
		s.unsealed = append(s.unsealed, s.spill)
		s.spill = nil
	}
	if s.spill == nil {
		if err := s.createSpill(); err != nil {
			return err
		}
	}
	w := s.spill
	start := w.file.size
	if _, err := w.e.f.WriteAt(s.spillBuf, start); err != nil {
		w.refused = true
		return err
	}
	w.file.size += int64(len(s.spillBuf))
	s.unsyncedBytes += int64(len(s.spillBuf))
	s.opts.Metrics.spillBytes.Add(float64(len(s.spillBuf)))
	for i := range s.spillPending {
		s.publishSpill(w, start, &s.spillPending[i])
	}
	return nil
}

func (s *Store) publishSpill(w *spillWriter, start int64, p *pendingSpill) {
	for i := range p.extents {
		p.extents[i].pos += start
		p.extents[i].file = w.file
		w.entries = append(w.entries, spillEntry{partition: p.log.id, extent: p.extents[i]})
	}
	old := p.log.view.Load().files
	next := &layout{}
	if old != nil {
		next.loaded, next.segs, next.spare = old.loaded, old.segs, old.spare
		next.oldestMaxTs.Store(old.oldestMaxTs.Load())
	}
	var replaced []spillExtent
	switch {
	case old == nil:
	case p.replace:
		replaced = old.spill
	default:
		next.spill = slices.Clip(old.spill)
	}
	next.spill = append(next.spill, p.extents...)
	if p.log.publishFiles(next, p.fileEnd) {
		refer(p.extents)
		unrefer(replaced)
	}
}

// refer counts extents that a layout refers to from now on.
func refer(extents []spillExtent) {
	for i := range extents {
		extents[i].file.live += extents[i].len
	}
}

// unrefer releases extents that no layout refers to any more.
func unrefer(extents []spillExtent) {
	for i := range extents {
		extents[i].file.live -= extents[i].len
	}
}

// unspare releases extents that are not needed to fill a hole.
func unspare(extents []spillExtent) {
	for i := range extents {
		extents[i].file.spare -= extents[i].len
	}
}

func (s *Store) createSpill() error {
	s.spillSeq++
	key := s.spillKey(s.spillSeq)
	path := s.path(key)
	f, err := s.opts.FS.Create(path)
	if err != nil {
		return err
	}
	s.spill = &spillWriter{file: &spillFile{seq: s.spillSeq}, e: s.opts.Files.adopt(key, path, f)}
	return nil
}

// sealSpill completes a spill file by syncing its extents, then its footer, then its name. The
// caller has synced everything written before it. After an error it may be called again, unless the
// error is final.
func (s *Store) sealSpill(w *spillWriter) error {
	if err := w.e.f.Sync(); err != nil {
		return s.fail(syncError(w.e.path, err))
	}
	footer := spillDirectory(w.file.seq, w.file.size, w.entries)
	if w.refused {
		if err := w.e.f.Truncate(w.file.size); err != nil { // an open looks for the footer at the end
			return err
		}
	}
	if _, err := w.e.f.WriteAt(footer, w.file.size); err != nil {
		w.refused = true
		return err
	}
	if err := w.e.f.Sync(); err != nil {
		return s.fail(syncError(w.e.path, err))
	}
	if err := s.opts.FS.SyncDir(s.spillDir()); err != nil {
		return s.fail(syncError(s.spillDir(), err))
	}
	s.opts.Files.release(w.e)
	ids := make([]uint64, 0, len(w.entries))
	for i := range w.entries {
		ids = append(ids, w.entries[i].partition)
	}
	slices.Sort(ids)
	w.file.ids = slices.Compact(ids)
	s.wmu.Lock()
	s.spills = append(s.spills, w.file)
	s.wmu.Unlock()
	return nil
}

// spillVictims returns the sealed spill files to empty: those that are corrupt or mostly dead, and
// the emptiest ones beyond MaxSpillFiles. Writer lock held.
func (s *Store) spillVictims() []*spillFile {
	var victims, others []*spillFile
	for _, f := range s.spills {
		switch {
		case f.dead(): // removed by the next commit
		case f.doubtful || f.sparse():
			victims = append(victims, f)
		default:
			others = append(others, f)
		}
	}
	// The calling flush adds one file.
	if excess := len(others) + 1 - s.opts.MaxSpillFiles; excess > 0 {
		slices.SortFunc(others, func(a, b *spillFile) int { return int(a.live - b.live) })
		victims = append(victims, others[:min(excess, len(others))]...)
	}
	return victims
}

// moveChain rewrites a partition's whole spill chain. A large chain, or one without timestamps
// (age.go), goes to the segments, and any other to the current spill file. Chains with no extent in
// victim, and chains that cannot be read now, are left in place. Writer lock held.
func (s *Store) moveChain(l *Log, victim *spillFile) (wrote int64, err error) {
	v := l.view.Load()
	touches := func(x spillExtent) bool { return x.file == victim }
	if v.dropped || v.files == nil || !slices.ContainsFunc(v.files.spill, touches) && !slices.ContainsFunc(v.files.spare, touches) || l.unreadable() {
		return 0, nil
	}
	files, err := l.loadLocked(true)
	if err != nil {
		return 0, l.leaveAlone(err)
	}
	if !slices.ContainsFunc(files.spill, touches) {
		return 0, nil
	}
	if extentBytes(files.spill)*4 >= int64(s.opts.SpillBytes) || !hasTime(joinExtents(files.spill).maxTs) {
		wrote, err = s.writeSegmentPiece(l, l.view.Load(), v.fileEnd, false)
		return wrote, unlessDamage(err)
	}
	chain, whole, err := s.readChain(l, files.spill, false)
	if err != nil {
		return 0, unlessDamage(err)
	}
	if len(chain) == 0 {
		l.dropChain()
		return 0, nil
	}
	s.addSpill(pendingSpill{log: l, replace: true, fileEnd: v.fileEnd}, joinExtents(files.spill), [][]byte{chain}, whole)
	return int64(len(chain)), nil
}

// joinExtents returns the extent that results from merging a chain.
func joinExtents(chain []spillExtent) spillExtent {
	x := spillExtent{base: chain[0].base, end: chain[len(chain)-1].end, maxTs: noTimestamp}
	for i := range chain {
		x.maxTs = max(x.maxTs, chain[i].maxTs)
	}
	return x
}

// readChain returns the intact batches of extents, and whether they are contiguous. Corruption is
// reported; moving the intact batches leaves a hole, which reads report. An extent with an I/O
// error may become readable again or be repaired soon, so that is returned as an error, unless
// giveUp is set because the caller cannot wait any longer. Writer lock held.
func (s *Store) readChain(l *Log, extents []spillExtent, giveUp bool) (out []byte, whole bool, err error) {
	out, whole = make([]byte, 0, extentBytes(extents)), true
	v := l.view.Load()
	for i := range extents {
		x := &extents[i]
		whole = whole && (i == 0 || extents[i-1].end == x.base)
		n := len(out)
		b := out[n : n+int(x.len)]
		err := s.readExtent(v, x, b)
		if err == nil {
			out = out[:n+len(b)]
			continue
		}
		damage := damageOf(err, s.path(s.spillKey(x.file.seq)))
		if damage == nil {
			return nil, false, err
		}
		if unread := errors.Is(damage, errUnreadable); unread && !giveUp {
			return nil, false, cmp.Or[error](l.leaveAlone(damage), damage)
		} else if unread {
			s.readAround(x, b)
		}
		l.report(damage)
		out, whole = out[:n+v.salvage(x, b)], false
	}
	return out, whole, nil
}

// readAround reads the readable sectors of an extent and leaves the rest zero.
func (s *Store) readAround(x *spillExtent, b []byte) {
	clear(b)
	e, err := s.opts.Files.acquire(s, s.spillKey(x.file.seq))
	if err != nil {
		return
	}
	defer s.opts.Files.release(e)
	const sector, most = 4096, 8 // each failed read may take seconds
	for at, refused := 0, 0; at < len(b) && refused < most; {
		to := min(len(b), at+sector-int((x.pos+int64(at))%sector))
		if err := readFull(e.f, e.path, b[at:to], x.pos+int64(at)); err != nil {
			clear(b[at:to])
			refused++
		}
		at = to
	}
}

// unreadable reports whether the partition's directory or spill chain could not be read. They are
// left untouched until the partition is repaired. Writer lock held.
func (l *Log) unreadable() bool { return l.unread && l.Damage() != nil }

// leaveAlone is like unlessDamaged, and also directs the partition's writes to spill files for now.
// Writer lock held.
func (l *Log) leaveAlone(err error) error {
	err = l.unlessDamaged(err)
	l.unread = l.unread || err == nil
	return err
}

// unlessDamaged reports err if it is corruption of the partition's files, and otherwise returns it.
func (l *Log) unlessDamaged(err error) error {
	damage := damageOf(err, l.store.partitionDir(l.id))
	if damage == nil {
		return err
	}
	l.report(damage)
	return nil
}

func (s *Store) readExtent(v *View, x *spillExtent, dst []byte) error {
	e, err := s.opts.Files.acquire(s, s.spillKey(x.file.seq))
	if err != nil {
		return err
	}
	defer s.opts.Files.release(e)
	w := walker{f: e.f, path: e.path, pos: x.pos, limit: x.pos + x.len, next: x.base, end: x.end, buf: dst}
	if err := w.fill(); err != nil {
		return err
	}
	for !w.done() {
		h, err := w.header()
		if err != nil {
			return err
		}
		if err := v.checkBatch(&w, h.Size()); err != nil {
			return err
		}
		w.skip(h)
	}
	if w.next != x.end {
		return w.corrupt(errMissing)
	}
	return nil
}

// chainFrom returns the part of a chain from offset on, which must be a batch boundary. If the
// extent with that offset is corrupt, it is reported and omitted.
func (l *Log) chainFrom(chain []spillExtent, offset int64) ([]spillExtent, error) {
	for len(chain) > 0 && chain[0].end <= offset {
		chain = chain[1:]
	}
	if len(chain) == 0 || chain[0].base >= offset {
		return chain, nil
	}
	first, err := l.store.cutExtent(chain[0], offset)
	if damage := isCorruption(err); damage != nil {
		l.report(damage)
		return chain[1:], nil
	}
	return slices.Concat([]spillExtent{first}, chain[1:]), err
}

// cutExtent returns the part of an extent from an offset on.
func (s *Store) cutExtent(x spillExtent, offset int64) (spillExtent, error) {
	e, err := s.opts.Files.acquire(s, s.spillKey(x.file.seq))
	if err != nil {
		return x, err
	}
	defer s.opts.Files.release(e)
	buf := s.buffers.get(walkBytes)
	defer s.buffers.put(buf)
	w := walker{f: e.f, path: e.path, pos: x.pos, limit: x.pos + x.len, next: x.base, end: x.end, buf: buf.b}
	h, err := w.locate(offset, -1)
	if err == nil && h.BaseOffset() != offset {
		err = w.corrupt(errMissing)
	}
	x.base, x.len, x.pos = offset, x.len-(w.pos-x.pos), w.pos
	return x, err
}

// dropChain publishes a layout without spill extents. Writer lock held.
func (l *Log) dropChain() {
	v := l.view.Load()
	if v.files == nil {
		return
	}
	chain := v.files.spill
	next := &layout{loaded: v.files.loaded, segs: v.files.segs}
	if l.publishFiles(next, v.fileEnd) {
		unrefer(chain)
	}
}

// report records a partition's first corruption and notifies the owner.
func (l *Log) report(damage *CorruptionError) {
	if !l.damage.CompareAndSwap(nil, damage) {
		return
	}
	l.store.opts.Metrics.damage.Inc()
	if l.store.opts.OnDamage != nil {
		l.store.opts.OnDamage(l.id, damage)
	}
}
