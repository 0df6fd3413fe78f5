package partlog

import (
	"encoding/binary"

	"chronik/protocol/batch"
)

// Offset index file (.index), Kafka's format: entries of 8 bytes, big endian,
// in ascending order.
//
//	 0                        4                       8
//	+------------------------+-----------------------+
//	| last offset of a batch | position of that      |
//	| - base offset          | batch in the .log     |
//	+------------------------+-----------------------+
//
// Time index file (.timeindex), Kafka's format: entries of 12 bytes, big
// endian, in ascending order of both fields.
//
//	 0                8                          12
//	+----------------+--------------------------+
//	| largest        | last offset of the batch |
//	| timestamp (ms) | with it - base offset    |
//	+----------------+--------------------------+
//
// An entry (t, o) says that no batch up to the offset index entry that was
// written with it has a larger timestamp than t. An entry is due when more
// than the index interval was written since the last one. Sealing a segment
// adds a last time entry.
//
// Indexes are hints that carry no checksum. Whatever is read through one is
// compared with the batch it points to; on a difference or an I/O error the
// index is rebuilt from the log, so a lost, torn, corrupt or unreadable index
// costs time, never data.
const (
	offsetEntryBytes = 8
	timeEntryBytes   = 12
)

type offsetEntry struct {
	rel uint32 // last offset of the batch - base offset
	pos uint32
}

type timeEntry struct {
	ts  int64
	rel uint32
}

// segIndex is a segment's index in memory. A published one is immutable; its
// successor shares the arrays and has more entries.
type segIndex struct {
	base     int64
	interval int64
	offsets  []offsetEntry
	times    []timeEntry
	// The index covers the first size bytes, which end at offset end.
	size, end int64
	// maxTs is the largest timestamp, noTimestamp if there is none; maxTsRel
	// is the last offset of its first batch, relative.
	maxTs    int64
	maxTsRel uint32
	// sinceLast is how many bytes were covered since the last offset entry.
	sinceLast int64
	// timesKnown is set if times and maxTs are valid. They are not after an unsynced index was
	// loaded for its offsets only.
	timesKnown bool
	// damage is set if the log cannot be scanned up to its expected end.
	damage *CorruptionError
	// rebuilt: made from the log alone.
	rebuilt bool
	// unreadable: reading the index files failed. The writer removes them and keeps the
	// index in memory only; [Log.Verify] writes new files once the segment is sealed.
	unreadable bool
	// list is the memory that the list of a kept segment takes, in bytes.
	list int64

	// The number of entries already in the files, and whether the files have bytes beyond them.
	// Used by the writer.
	diskOffsets, diskTimes int
	diskExcess             bool
}

// newSegIndex returns the index of an empty segment.
func newSegIndex(base int64, interval int) *segIndex {
	return &segIndex{base: base, interval: int64(interval), end: base, maxTs: noTimestamp, timesKnown: true}
}

func (x *segIndex) memory() int64 {
	return int64(cap(x.offsets))*8 + int64(cap(x.times))*16 + x.list
}

// add extends the index by the next batch. b needs only the header.
func (x *segIndex) add(b batch.Batch) {
	last := b.LastOffset()
	if ts := b.MaxTimestamp(); ts > x.maxTs {
		x.maxTs, x.maxTsRel = ts, uint32(last-x.base)
	}
	if x.sinceLast > x.interval {
		x.offsets = append(x.offsets, offsetEntry{rel: uint32(last - x.base), pos: uint32(x.size)})
		x.addTime()
		x.sinceLast = 0
	}
	x.sinceLast += int64(b.Size())
	x.size += int64(b.Size())
	x.end = last + 1
}

// addTime adds the max timestamp to the time index if it grew.
func (x *segIndex) addTime() {
	if x.maxTs < 0 {
		return
	}
	if n := len(x.times); n > 0 && (x.times[n-1].ts >= x.maxTs || x.times[n-1].rel >= x.maxTsRel) {
		return
	}
	x.times = append(x.times, timeEntry{ts: x.maxTs, rel: x.maxTsRel})
}

// lookup returns the position at which to start the walk to offset, and the
// last offset of the batch there, or -1 if that is the segment's first batch.
func (x *segIndex) lookup(offset int64) (pos, last int64) {
	low, high := 0, len(x.offsets)
	for low < high {
		mid := int(uint(low+high) >> 1)
		if x.base+int64(x.offsets[mid].rel) <= offset {
			low = mid + 1
		} else {
			high = mid
		}
	}
	if low == 0 {
		return 0, -1
	}
	e := x.offsets[low-1]
	return int64(e.pos), x.base + int64(e.rel)
}

// lookupTime returns the last time entry with a timestamp below ts.
func (x *segIndex) lookupTime(ts int64) (timeEntry, bool) {
	low, high := 0, len(x.times)
	for low < high {
		mid := int(uint(low+high) >> 1)
		if x.times[mid].ts < ts {
			low = mid + 1
		} else {
			high = mid
		}
	}
	if low == 0 {
		return timeEntry{}, false
	}
	return x.times[low-1], true
}

func encodeOffsetEntries(entries []offsetEntry) []byte {
	dst := make([]byte, 0, len(entries)*offsetEntryBytes)
	for _, e := range entries {
		dst = binary.BigEndian.AppendUint32(dst, e.rel)
		dst = binary.BigEndian.AppendUint32(dst, e.pos)
	}
	return dst
}

func encodeTimeEntries(entries []timeEntry) []byte {
	dst := make([]byte, 0, len(entries)*timeEntryBytes)
	for _, e := range entries {
		dst = binary.BigEndian.AppendUint64(dst, uint64(e.ts))
		dst = binary.BigEndian.AppendUint32(dst, e.rel)
	}
	return dst
}

// parseOffsetEntries returns the longest prefix of entries that is plausible for a segment of size
// bytes whose offsets are below base + relEnd.
func parseOffsetEntries(b []byte, size, relEnd int64) []offsetEntry {
	entries := make([]offsetEntry, 0, len(b)/offsetEntryBytes)
	for ; len(b) >= offsetEntryBytes; b = b[offsetEntryBytes:] {
		e := offsetEntry{rel: binary.BigEndian.Uint32(b), pos: binary.BigEndian.Uint32(b[4:])}
		if n := len(entries); n > 0 && (e.rel <= entries[n-1].rel || e.pos <= entries[n-1].pos) {
			break
		}
		if e.pos == 0 || int64(e.pos) > size-batch.HeaderSize || int64(e.rel) >= relEnd {
			break
		}
		entries = append(entries, e)
	}
	return entries
}

// parseTimeEntries is parseOffsetEntries for the time index.
func parseTimeEntries(b []byte, relEnd int64) []timeEntry {
	entries := make([]timeEntry, 0, len(b)/timeEntryBytes)
	for ; len(b) >= timeEntryBytes; b = b[timeEntryBytes:] {
		e := timeEntry{ts: int64(binary.BigEndian.Uint64(b)), rel: binary.BigEndian.Uint32(b[8:])}
		if n := len(entries); n > 0 && (e.ts <= entries[n-1].ts || e.rel <= entries[n-1].rel) {
			break
		}
		if e.ts < 0 || int64(e.rel) >= relEnd {
			break
		}
		entries = append(entries, e)
	}
	return entries
}
