package partlog

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
)

// layout lists the files that hold a partition's bytes. It is immutable; a changed layout is
// published with a new view. In offset order, a log consists of segments, the chain of spill
// extents, and the tail. Reading in a hole between them, or within the chain, returns a
// [CorruptionError].
type layout struct {
	loaded bool // false: only spill is known, the directory is not loaded yet
	segs   []segment
	spill  []spillExtent
	// spare are extents that may hold batches missing from the segments or the chain. Only a
	// partition whose directory is not loaded has any.
	spare []spillExtent

	// oldestMaxTs caches the max timestamp of segs[0], plus one, for
	// retention; 0 is not known.
	oldestMaxTs atomic.Int64
}

// segment is one segment of a partition in a layout. Its offsets are [base, end). A compacted
// segment may lack some of them, including the last ones.
type segment struct {
	base, end int64
	size      int64 // bytes that are valid
	compacted compacted
	maxTs     int64  // noTimestamp: no batch has one; unknownTs: ask the index
	firstTs   int64  // max timestamp of the first batch that has one; unknownTs: ask the log
	sealed    bool   // never appended to again
	kept      bool   // its bytes are in files of the write-ahead log
	logs      uint32 // number of those files; 0 if its piece list is corrupt
}

// compacted describes a segment written by compaction; it is zero for one written by a flush. It is
// part of the file's name.
type compacted struct {
	generation int64 // counts the cleaner's segments of a partition from 1
	end        int64 // of the segment
	// clean is the offset below which the cleaner has looked for later records
	// with the same key; in [base, end].
	clean int64
	size  int64 // bytes of the segment
}

// gaps reports whether offsets may be missing.
func (seg *segment) gaps() bool { return seg.compacted.generation > 0 }

// cleanEnd returns the offset below which the segment is clean.
func (seg *segment) cleanEnd() int64 {
	if seg.gaps() {
		return seg.compacted.clean
	}
	return seg.base
}

// Values of segment.maxTs and segment.firstTs.
const (
	noTimestamp = -1
	unknownTs   = -2
)

// spillExtent is a run of batches of one partition in a spill file.
type spillExtent struct {
	base, end int64
	pos       int64
	len       int64
	maxTs     int64
	file      *spillFile
}

// searchSegments returns the index of the last segment with base <= offset,
// or -1.
func searchSegments(segs []segment, offset int64) int {
	low, high := 0, len(segs)
	for low < high {
		mid := int(uint(low+high) >> 1)
		if segs[mid].base <= offset {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low - 1
}

func extentBytes(extents []spillExtent) (n int64) {
	for i := range extents {
		n += extents[i].len
	}
	return n
}

// Names of files. A segment's three files are named by its base offset in 20
// digits, as in Kafka. One written by compaction has more numbers in its name,
// because it replaces several others in one step: end, clean end,
// bytes and generation.
//
//	00000000000000004711.log
//	00000000000000004711-9000-8500-65536-3.log
//
// A kept segment has a list of pieces and the files in which they lie:
//
//	00000000000000004711.kept
//	00000000000000004711.0.wal
const (
	logSuffix       = ".log"
	indexSuffix     = ".index"
	timeIndexSuffix = ".timeindex"
	keptSuffix      = ".kept"
	keptLogSuffix   = ".wal"
	spillSuffix     = ".spill"
	spillDirName    = "spill"
	partitionPrefix = "p"
)

func (s *Store) partitionDir(id uint64) string {
	return filepath.Join(s.opts.Dir, partitionPrefix+strconv.FormatUint(id, 10))
}

func (s *Store) spillDir() string { return filepath.Join(s.opts.Dir, spillDirName) }

// path returns the path of the log or spill file of key.
func (s *Store) path(key fileKey) string {
	name := segmentStem(key.base, key.compacted)
	if key.partition == spillPartition {
		return filepath.Join(s.spillDir(), name+spillSuffix)
	}
	if key.kept {
		return filepath.Join(s.partitionDir(key.partition), name+keptSuffix)
	}
	return filepath.Join(s.partitionDir(key.partition), name+logSuffix)
}

func segmentStem(base int64, c compacted) string {
	stem := fmt.Sprintf("%020d", base)
	if c.generation > 0 {
		stem = fmt.Sprintf("%s-%d-%d-%d-%d", stem, c.end, c.clean, c.size, c.generation)
	}
	return stem
}

// indexPaths returns the paths of a segment's two indexes.
func indexPaths(logPath string) (offsets, times string) {
	stem := strings.TrimSuffix(logPath, logSuffix)
	return stem + indexSuffix, stem + timeIndexSuffix
}

// parseName returns the number in a name of digits and suffix.
func parseName(name, suffix string) (int64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != 20 {
		return 0, false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	return n, err == nil && n >= 0
}

// parseSegmentName returns the segment that a file name describes. The end of an uncompacted
// segment is left unset, because it follows from the other files in the directory.
func parseSegmentName(name string) (segment, bool) {
	seg := segment{maxTs: unknownTs, firstTs: unknownTs, sealed: true}
	base, ok := parseName(name, logSuffix)
	if ok {
		seg.base = base
		return seg, true
	}
	if base, ok = parseName(name, keptSuffix); ok {
		seg.base, seg.kept = base, true
		return seg, true
	}
	stem, ok := strings.CutSuffix(name, logSuffix)
	parts := strings.Split(stem, "-")
	if !ok || len(parts) != 5 {
		return segment{}, false
	}
	c := &seg.compacted
	for i, to := range []*int64{&seg.base, &c.end, &c.clean, &c.size, &c.generation} {
		n, err := strconv.ParseInt(parts[i], 10, 64)
		if err != nil || n < 0 {
			return segment{}, false
		}
		*to = n
	}
	if c.generation < 1 || c.clean < seg.base || c.end < c.clean || stem != segmentStem(seg.base, *c) {
		return segment{}, false
	}
	seg.end, seg.size = c.end, c.size
	return seg, true
}

// parsePartitionDir returns the partition id in a directory's name.
func parsePartitionDir(name string) (uint64, bool) {
	digits, ok := strings.CutPrefix(name, partitionPrefix)
	if !ok || digits == "" || (digits[0] == '0' && digits != "0") {
		return 0, false
	}
	id, err := strconv.ParseUint(digits, 10, 64)
	return id, err == nil
}
