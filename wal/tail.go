package wal

// tailScan is the result of the first pass over the newest file.
type tailScan struct {
	last   uint64 // last intact record
	synced uint64 // last record known to be synced
	clean  bool   // it ends with a close record
	keep   bool   // its synced part contains data that base records cannot repeat
}

// loadTail measures the newest file and applies its synced records. The
// others are applied when they are copied into the first new file.
func (r *recovery) loadTail(f *foundFile) error {
	if err := r.measureTail(f); err != nil {
		return err
	}
	r.link = f.start
	if r.tail.keep {
		r.link = control{prevSeq: f.seq, prevEnd: r.tail.synced}
		r.live = append(r.live, r.walFile(f))
	}
	return r.withScanner(f, func(sc *scanner) error {
		var rec scanned
		for off, lsn := int64(recordsOffset), f.lsn; lsn <= r.tail.synced; lsn++ {
			if err := r.next(sc, off, lsn, &rec); err != nil {
				return damageOrIO(f.path, off, err)
			}
			if err := r.apply(f.path, &rec, uint32(f.seq), 0); err != nil {
				return err
			}
			off += rec.size
		}
		return nil
	})
}

// measureTail finds the last intact record and applies invariant R12. An invalid record is
// corruption if a later record shows that it was synced. Otherwise it is a torn tail, and
// everything from there on is discarded.
func (r *recovery) measureTail(f *foundFile) error {
	return r.withScanner(f, func(sc *scanner) error {
		sc.verifyAll = true
		var rec scanned
		t := &r.tail
		t.last = f.lsn - 1
		entries := false
		for off := int64(recordsOffset); ; off += rec.size {
			err := r.next(sc, off, t.last+1, &rec)
			if err != nil && !isDamage(err) {
				return err
			}
			if err != nil {
				if t.clean {
					return nil
				}
				return r.classifyDamage(sc, off, t.last+1, err)
			}
			t.last = rec.lsn
			if rec.kind == kindRelease {
				r.oldest = max(r.oldest, rec.control.oldest)
			}
			t.synced = max(t.synced, rec.synced)
			if t.synced >= f.lsn {
				t.keep = t.keep || entries
			}
			if t.clean = rec.kind == kindClose; t.clean {
				t.synced = rec.lsn
				t.keep = t.keep || entries
			}
			entries = entries || !repeatable(&rec)
		}
	})
}

// repeatable reports whether base records can represent everything in rec.
func repeatable(rec *scanned) bool {
	switch rec.kind {
	case kindUpdate:
		return len(rec.entries) == 0 && rec.small.flags&flagSnapshot == 0
	case kindForget, kindImport:
		return false
	case kindFileStart, kindBase, kindSnapshot, kindBootstrap, kindRelease, kindClose:
		return true
	}
	return false
}

// classifyDamage returns an error if the record expected at off was once synced.
func (r *recovery) classifyDamage(sc *scanner, off int64, lsn uint64, cause error) error {
	synced, err := sc.laterRecord(off, lsn)
	if err != nil {
		return err
	}
	if synced >= lsn {
		return &CorruptionError{Path: sc.path, Offset: off, Err: cause}
	}
	return nil
}

// checkSpare detects that the file after the newest started one was started too and has since lost
// its file-start record. In that case it contains records that are known to be synced.
func (r *recovery) checkSpare() error {
	for _, f := range r.files {
		if !f.valid || f.begun || (len(r.chain) > 0 && f.seq < r.chain[len(r.chain)-1].seq) {
			continue
		}
		return r.withScanner(f, func(sc *scanner) error {
			return r.classifyDamage(sc, recordsOffset, r.tail.last+1, errNoRecord)
		})
	}
	return nil
}
