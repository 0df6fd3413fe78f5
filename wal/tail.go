package wal

// tailScan is what a first look over the newest file found.
type tailScan struct {
	last   uint64 // last intact record
	synced uint64 // last record known to be synced
	clean  bool   // it ends with a close record
	keep   bool   // its synced part holds more than base records can repeat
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

// measureTail finds the last intact record and applies the rule R12: damage
// behind which a record says that it was synced is corruption, other damage is
// a torn tail and everything from it on never happened.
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

// repeatable tells if base records say everything that the record says.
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

// classifyDamage returns an error if the record that should be at off was synced
// once.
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

// checkSpare looks whether the file after the newest begun one was begun too
// and has lost its first record since: then records in it are known synced.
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
