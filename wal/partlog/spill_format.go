package partlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"

	"chronik/wal/vfs"
)

// A spill file holds the small remainders of many partitions as of one
// flush, so that a thousand nearly idle partitions cost one sequential write
// and one fsync. Its name is its number in 20 digits. All integers are big
// endian.
//
//	+---------+---------+-----+-----------+-------+-----+--------+
//	| extent  | extent  | ... | directory | entry | ... | footer |
//	+---------+---------+-----+-----------+-------+-----+--------+
//
// An extent is a run of record batches of one partition, as in a segment.
//
//	directory entry, 48 bytes
//	 0           8             16           24         32       40              48
//	+-----------+-------------+------------+----------+--------+---------------+
//	| partition | base offset | end offset | position | length | max timestamp |
//	+-----------+-------------+------------+----------+--------+---------------+
//
//	footer, 40 bytes
//	 0         8                    16      24        28          32      40
//	+---------+--------------------+-------+---------+-----------+-------+
//	| number  | directory position | count | version | CRC-32C   | magic |
//	+---------+--------------------+-------+---------+-----------+-------+
//
// The CRC covers the directory and the footer before it. The footer is
// written and synced only after all extents, and all segment bytes that were
// written before them, are synced. So a file with a valid footer is valid as a
// whole, and everything below its extents is durable, whether or not a
// checkpoint knows the file; a file without one is from an incomplete flush.
const (
	spillVersion    = 1
	spillEntryBytes = 48
	spillFooter     = 40
	spillMagic      = "CHRSPILL"
	// maxSpillEntries bounds the directory that is read at open.
	maxSpillEntries = 1 << 24
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// spillEntry is a directory entry.
type spillEntry struct {
	partition uint64
	extent    spillExtent
}

// spillDirectory returns directory and footer.
func spillDirectory(seq, pos int64, entries []spillEntry) []byte {
	dst := make([]byte, 0, len(entries)*spillEntryBytes+spillFooter)
	for i := range entries {
		x := &entries[i].extent
		dst = binary.BigEndian.AppendUint64(dst, entries[i].partition)
		for _, n := range [...]int64{x.base, x.end, x.pos, x.len, x.maxTs} {
			dst = binary.BigEndian.AppendUint64(dst, uint64(n))
		}
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(seq))
	dst = binary.BigEndian.AppendUint64(dst, uint64(pos))
	dst = binary.BigEndian.AppendUint64(dst, uint64(len(entries)))
	dst = binary.BigEndian.AppendUint32(dst, spillVersion)
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst, castagnoli))
	return append(dst, spillMagic...)
}

// spillDirectoryRead is the parsed directory of a spill file.
type spillDirectoryRead struct {
	entries []spillEntry
	found   bool // false: the file is from an incomplete flush
	sound   bool // false: entries may be missing, or wrong
}

// readSpillDirectory reads the directory of a spill file. The footer is largely redundant, so that
// a corrupt footer is not mistaken for a missing one. A newer version is a [VersionError], unless
// the checksum is valid for the current version: then the version field itself is corrupt.
func readSpillDirectory(fsys vfs.FS, path string, seq int64) (d spillDirectoryRead, err error) {
	f, err := fsys.Open(path)
	if err != nil {
		return d, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size < spillFooter {
		return d, err
	}
	var footer [spillFooter]byte
	if err := readFull(f, path, footer[:], size-spillFooter); err != nil {
		return d, err
	}
	marked := string(footer[32:]) == spillMagic
	var newer error
	if version := binary.BigEndian.Uint32(footer[24:]); marked && version > spillVersion {
		newer = &VersionError{Path: path, Version: version}
	}
	numbered := int64(binary.BigEndian.Uint64(footer[:])) == seq
	pos := int64(binary.BigEndian.Uint64(footer[8:]))
	byCount := int64(-1)
	if count := binary.BigEndian.Uint64(footer[16:]); count <= maxSpillEntries {
		byCount = size - spillFooter - int64(count)*spillEntryBytes
	}
	if d.found = marked && (numbered || pos == byCount) || numbered && pos == byCount; !d.found {
		return d, newer
	}
	for _, at := range slices.Compact([]int64{pos, byCount}) {
		if at < 0 || at > size-spillFooter || (size-spillFooter-at)%spillEntryBytes != 0 || size-at > maxSpillEntries*spillEntryBytes {
			continue
		}
		b := make([]byte, size-at)
		if err := readFull(f, path, b, at); err != nil {
			return d, err
		}
		setSpillFooter(b, seq, at)
		entries, ok := parseSpillDirectory(b, at)
		if !ok && newer == nil && turnBack(b) {
			entries, ok = parseSpillDirectory(b, at)
		}
		if ok {
			return spillDirectoryRead{entries: entries, found: true, sound: true}, nil
		}
		if len(d.entries) == 0 {
			d.entries, _ = parseSpillEntries(b[:len(b)-spillFooter], at)
		}
	}
	return d, newer
}

// setSpillFooter overwrites the footer at the end of b with the expected values, except for the
// CRC.
func setSpillFooter(b []byte, seq, pos int64) {
	n := len(b) - spillFooter
	binary.BigEndian.PutUint64(b[n:], uint64(seq))
	binary.BigEndian.PutUint64(b[n+8:], uint64(pos))
	binary.BigEndian.PutUint64(b[n+16:], uint64(n/spillEntryBytes))
	binary.BigEndian.PutUint32(b[n+24:], spillVersion)
	copy(b[n+32:], spillMagic)
}

// turnBack corrects a single flipped bit in a directory and reports whether it did. The difference
// between the checksums identifies the bit. b ends with the footer.
func turnBack(b []byte) bool {
	n := len(b) - spillFooter + 28
	sum := crc32.Checksum(b[:n], castagnoli)
	wrong := sum ^ binary.BigEndian.Uint32(b[n:])
	if bits.OnesCount32(wrong) == 1 { // the bit is in the checksum itself
		binary.BigEndian.PutUint32(b[n:], sum)
		return true
	}
	var bit [8]uint32 // checksum difference caused by each bit of the current byte
	for i := range bit {
		bit[i] = castagnoli[1<<i]
	}
	for at := n - 1; at >= 0; at-- {
		for i := range bit {
			if bit[i] == wrong {
				b[at] ^= 1 << i
				return true
			}
			bit[i] = bit[i]>>8 ^ castagnoli[byte(bit[i])]
		}
	}
	return false
}

// parseSpillDirectory parses a directory at position pos with its footer.
func parseSpillDirectory(b []byte, pos int64) ([]spillEntry, bool) {
	n := len(b) - spillFooter
	if n < 0 || n%spillEntryBytes != 0 ||
		crc32.Checksum(b[:n+28], castagnoli) != binary.BigEndian.Uint32(b[n+28:]) {
		return nil, false
	}
	return parseSpillEntries(b[:n], pos)
}

// parseSpillEntries returns the plausible entries, and whether all entries are plausible.
func parseSpillEntries(b []byte, pos int64) ([]spillEntry, bool) {
	entries := make([]spillEntry, 0, len(b)/spillEntryBytes)
	all := true
	for ; len(b) > 0; b = b[spillEntryBytes:] {
		var v [5]int64
		for i := range v {
			v[i] = int64(binary.BigEndian.Uint64(b[8+8*i:]))
		}
		x := spillExtent{base: v[0], end: v[1], pos: v[2], len: v[3], maxTs: v[4]}
		if x.base < 0 || x.end <= x.base || x.pos < 0 || x.len <= 0 || x.len > pos || x.pos > pos-x.len {
			all = false
			continue
		}
		entries = append(entries, spillEntry{partition: binary.BigEndian.Uint64(b), extent: x})
	}
	return entries, all
}

// resolveChain selects from a partition's extents in complete spill files a contiguous chain that
// ends at end. The chain reaches as far down as possible, but no further than needed for logStart.
//
// The checkpoint's chain is among the candidates, and the bytes below it are durable in segments. A
// longer chain therefore also starts where segments are durable, while a shorter one might not.
func resolveChain(candidates []spillExtent, logStart, end int64) []spillExtent {
	byStart := map[int64]*spillExtent{}
	low := end
	for queue := []int64{end}; len(queue) > 0; {
		at := queue[0]
		queue = queue[1:]
		if at <= logStart {
			continue
		}
		for i := range candidates {
			x := &candidates[i]
			if x.end != at || byStart[x.base] != nil {
				continue
			}
			byStart[x.base] = x
			queue = append(queue, x.base)
			low = min(low, x.base)
		}
	}
	var chain []spillExtent
	for at := low; at < end; at = byStart[at].end {
		chain = append(chain, *byStart[at])
	}
	return chain
}

func (s *Store) spillKey(seq int64) fileKey {
	return fileKey{store: s.id, partition: spillPartition, base: seq}
}

func (l *Log) segmentKey(seg *segment) fileKey {
	return fileKey{store: l.store.id, partition: l.id, base: seg.base, compacted: seg.compacted, kept: seg.kept}
}

// String describes an extent in test failures and logs.
func (x *spillExtent) String() string { return fmt.Sprintf("[%d, %d) at %d", x.base, x.end, x.pos) }
