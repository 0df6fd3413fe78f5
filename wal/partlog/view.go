package partlog

// View is an immutable snapshot of a partition's log. All methods are goroutine-safe and take no
// lock, except that the first read of a partition's files after open loads its directory.
type View struct {
	log   *Log
	files *layout // nil: not loaded yet, and nothing in spill files
	// tail holds the last batches. It may begin below fileEnd, never above.
	tail     []tailEntry
	logStart int64
	end      int64
	stable   int64
	fileEnd  int64 // offsets below are in files
	epochs   []EpochStart
	aborted  *abortedTxns // nil: none
	revision uint32       // see Origin.Revision
	dropped  bool
	frozen   bool // reads do not follow a later view, see Frozen
	// repairing allows reads of a log that is being rebuilt.
	repairing bool
}

// LogStart returns the log start offset, the lowest offset that may be read.
func (v *View) LogStart() int64 { return v.logStart }

// HighWatermark returns the offset after the last record. All records of a
// partition log are committed, so it is the log end offset too.
func (v *View) HighWatermark() int64 { return v.end }

// LastStable returns the last stable offset (KIP-98): records below it belong
// to no open transaction.
func (v *View) LastStable() int64 { return v.stable }

// KnownBytes returns the size of the view's batches, excluding segments that have not been loaded
// since the store was opened. It reads no file.
func (v *View) KnownBytes() int64 { return v.BytesFrom(v.logStart) }

// BytesFrom is like KnownBytes, for the batches from an offset on. The share of the segment or
// extent that contains the offset is estimated.
func (v *View) BytesFrom(offset int64) int64 {
	n := v.dirtyBytes(v.end)
	if offset > v.fileEnd {
		n -= v.dirtyBytes(offset)
	}
	if v.files == nil {
		return n
	}
	share := func(base, end, bytes int64) int64 {
		switch {
		case offset <= base:
			return bytes
		case offset >= end:
			return 0
		}
		return int64(float64(bytes) * float64(end-offset) / float64(end-base))
	}
	for i := range v.files.spill {
		x := &v.files.spill[i]
		n += share(x.base, x.end, x.len)
	}
	for i := range v.files.segs {
		seg := &v.files.segs[i]
		n += share(seg.base, seg.end, seg.size)
	}
	return n
}

// CleanEnd returns the offset below which compaction has removed records here,
// or may have; 0 if it has not. Other replicas may still hold them.
func (v *View) CleanEnd() (end int64) {
	if v.files == nil {
		return 0
	}
	for i := range v.files.segs {
		if seg := &v.files.segs[i]; seg.cleanEnd() > seg.base {
			end = max(end, seg.cleanEnd())
		}
	}
	return end
}

// Epochs returns the leader epochs with records, in ascending order, from the
// one that holds the log start offset on. The caller must not change them.
func (v *View) Epochs() []EpochStart { return v.epochs }

// Dropped reports whether the partition was dropped.
func (v *View) Dropped() bool { return v.dropped }

// dirtyBytes returns the bytes of the batches in [fileEnd, to).
func (v *View) dirtyBytes(to int64) int64 {
	from := v.firstDirty()
	if from == len(v.tail) || to <= v.fileEnd {
		return 0
	}
	n := len(v.tail)
	if to < v.end {
		n = searchTail(v.tail, to)
	}
	return tailBytes(v.tail[from:max(from, n)])
}

// filesLoaded reports whether the partition's directory has been loaded since open.
func (v *View) filesLoaded() bool { return v.files != nil && v.files.loaded }

// spillChain returns the extents that follow the segments.
func (v *View) spillChain() []spillExtent {
	if v.files == nil {
		return nil
	}
	return v.files.spill
}

// firstDirty returns the index of the first tail entry that is in no file.
func (v *View) firstDirty() int {
	switch {
	case len(v.tail) == 0 || v.fileEnd >= v.end:
		return len(v.tail)
	case v.tail[0].base >= v.fileEnd:
		return 0
	}
	i := searchTail(v.tail, v.fileEnd)
	if v.tail[i].base < v.fileEnd {
		i++
	}
	return i
}
