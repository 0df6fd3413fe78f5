package partlog

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// openSpills reads the directories of the spill files, builds each partition's chain and deletes
// unneeded files. An unreadable file is left in place; partitions that lack its records are
// detected as corrupt.
func (s *Store) openSpills(durable []Durable) error {
	dir := s.spillDir()
	names, err := s.opts.FS.List(dir)
	if err != nil {
		return err
	}
	var unknown []string
	voids := s.openVoids(names)
	candidates := make(map[uint64][]spillExtent)
	for _, name := range names {
		seq, ok := parseName(name, spillSuffix)
		if !ok {
			if _, _, void := parseVoid(name); !void {
				unknown = append(unknown, name)
			}
			continue
		}
		s.spillSeq = max(s.spillSeq, seq)
		path := filepath.Join(dir, name)
		d, err := readSpillDirectory(s.opts.FS, path, seq)
		switch {
		case damageOf(err, path) != nil:
			s.opts.Metrics.unreadSpills.Inc()
			s.unreadSpills = append(s.unreadSpills, seq)
		case err != nil:
			return err
		case !d.found:
			unknown = append(unknown, name)
		default:
			s.addCandidates(seq, &d, voids, candidates)
		}
	}
	for i := range durable {
		s.logs[durable[i].ID].openChain(candidates[durable[i].ID])
	}
	s.spills = slices.DeleteFunc(s.spills, func(f *spillFile) bool {
		f.obsolete = f.obsolete || f.sparse() // the node may have stopped before a sweep
		if f.dead() {
			unknown = append(unknown, filepath.Base(s.path(s.spillKey(f.seq))))
		}
		return f.dead()
	})
	return s.removeAll(dir, append(unknown, s.idleVoids()...))
}

// addCandidates lists a spill file and its extents by partition.
func (s *Store) addCandidates(seq int64, d *spillDirectoryRead, voids map[uint64]int64, candidates map[uint64][]spillExtent) {
	f := &spillFile{seq: seq, doubtful: !d.sound}
	s.spills = append(s.spills, f)
	for i := range d.entries {
		e := &d.entries[i]
		f.size = max(f.size, e.extent.pos+e.extent.len)
		if s.logs[e.partition] == nil {
			f.obsolete = true
			continue
		}
		f.ids = append(f.ids, e.partition)
		if seq <= voids[e.partition] {
			continue
		}
		e.extent.file = f
		candidates[e.partition] = append(candidates[e.partition], e.extent)
	}
	slices.Sort(f.ids)
	f.ids = slices.Compact(f.ids)
}

// openChain sets a partition's chain and keeps the earlier extents as spares, in case the chain or
// the segments have lost batches. That is determined when the partition's directory is loaded.
func (l *Log) openChain(candidates []spillExtent) {
	if len(candidates) == 0 {
		return
	}
	v := l.view.Load()
	sound := slices.DeleteFunc(slices.Clone(candidates), func(x spillExtent) bool { return x.file.doubtful })
	chain := resolveChain(sound, v.logStart, l.openEnd)
	low := l.openEnd
	if len(chain) > 0 {
		low = chain[0].base
	}
	spare := slices.DeleteFunc(candidates, func(x spillExtent) bool { return x.end <= v.logStart || x.end > low })
	if len(chain)+len(spare) == 0 {
		return
	}
	refer(chain)
	for i := range spare {
		spare[i].file.spare += spare[i].len
	}
	l.update(func(v *View) bool {
		v.files = &layout{spill: chain, spare: spare}
		return true
	})
}

// fill returns the spare extents that cover missing offsets in [from, to).
func (l *Log) fill(spare []spillExtent, from, to int64) (filled []spillExtent) {
	spare = slices.Clone(spare)
	slices.SortFunc(spare, func(a, b spillExtent) int { return cmp.Or(cmp.Compare(a.base, b.base), cmp.Compare(b.end, a.end)) })
	for i := range spare {
		x := spare[i]
		if x.end <= from || x.end > to || x.file.doubtful && !l.confirms(spare, &x) {
			continue
		}
		if x.base < from {
			var err error
			if x, err = l.store.cutExtent(x, from); err != nil {
				continue
			}
		}
		filled = append(filled, x)
		from = x.end
	}
	return filled
}

// fillBetween creates segments from spare extents that fill the gap between two segments. Such a
// gap arises if the spill file was unreadable when the second segment was started. Writer lock
// held.
func (l *Log) fillBetween(segs []segment, spare []spillExtent) []segment {
	spare = slices.Clone(spare)
	slices.SortFunc(spare, func(a, b spillExtent) int { return cmp.Compare(b.end, a.end) })
	for i := range spare {
		x := &spare[i]
		at := searchSegments(segs, x.base)
		if at < 0 || at+1 == len(segs) || segs[at+1].base != x.end || l.endOf(&segs[at]) != x.base || x.file.doubtful && !l.confirms(spare, x) {
			continue
		}
		run, whole, err := l.store.readChain(l, []spillExtent{*x}, false)
		if err != nil || !whole {
			continue
		}
		filled, err := l.store.appendSegments(l, nil, [][]byte{run})
		if err != nil {
			continue // the remains of the failed write are cleared later
		}
		for i := range filled {
			filled[i].sealed = true
		}
		segs[at].end = x.base
		l.store.opts.Files.removeKey(l.segmentKey(&segs[at])) // its cached index reports it as too short
		segs = slices.Insert(segs, at+1, filled...)
	}
	return segs
}

// endOf returns the end of a segment's batches, which may be before the next segment's start, or -1
// on error.
func (l *Log) endOf(seg *segment) int64 {
	if seg.gaps() || seg.kept {
		return seg.end
	}
	s := l.store
	e, err := s.opts.Files.acquire(s, l.segmentKey(seg))
	if err != nil {
		return -1
	}
	defer s.opts.Files.release(e)
	x, err := s.indexOf(e, *seg, false)
	if err != nil {
		return -1
	}
	return x.end
}

// confirms reports whether an extent matches its entry in a corrupt directory, and no other entry
// there claims the same offsets. If one does, one of the two belongs to another partition.
func (l *Log) confirms(spare []spillExtent, x *spillExtent) bool {
	for i := range spare {
		if y := &spare[i]; y.file == x.file && y.pos != x.pos && y.base < x.end && x.base < y.end {
			return false
		}
	}
	return l.store.readExtent(l.view.Load(), x, make([]byte, x.len)) == nil
}

// When a snapshot replaces a partition's log, its old batches may remain in spill files that other
// partitions need. An empty file marks them as invalid:
//
//	00000000000000000017-42.void    partition 42 has nothing in spill files up to 17
const voidSuffix = ".void"

func voidName(partition uint64, seq int64) string {
	return fmt.Sprintf("%020d-%d%s", seq, partition, voidSuffix)
}

func parseVoid(name string) (partition uint64, seq int64, ok bool) {
	stem, ok := strings.CutSuffix(name, voidSuffix)
	number, id, _ := strings.Cut(stem, "-")
	seq, err := strconv.ParseInt(number, 10, 64)
	partition, err2 := strconv.ParseUint(id, 10, 64)
	return partition, seq, ok && err == nil && err2 == nil && name == voidName(partition, seq)
}

// openVoids returns, by partition, the number of the last spill file whose batches are invalid.
func (s *Store) openVoids(names []string) map[uint64]int64 {
	voids := make(map[uint64]int64)
	for _, name := range names {
		if partition, seq, ok := parseVoid(name); ok {
			voids[partition] = max(voids[partition], seq)
			s.voids = append(s.voids, void{partition: partition, seq: seq, written: true})
			s.spillSeq = max(s.spillSeq, seq) // that file may be gone, and its number must not be reused
		}
	}
	return voids
}

// void records that a partition has nothing in spill files up to a number.
type void struct {
	partition uint64
	seq       int64
	written   bool
}

// voidSpilled invalidates all of a partition's batches in existing spill files. That becomes
// durable with the next flush. The writer lock is held and no flush is running.
func (s *Store) voidSpilled(partition uint64) {
	if s.spill != nil {
		s.unsealed = append(s.unsealed, s.spill)
		s.spill = nil
	}
	for _, w := range s.unsealed {
		w.entries = slices.DeleteFunc(w.entries, func(e spillEntry) bool { return e.partition == partition })
	}
	if s.spilledUpTo(partition, s.spillSeq) {
		s.voids = append(s.voids, void{partition: partition, seq: s.spillSeq})
	}
}

// spilledUpTo reports whether any complete spill file up to a number may have batches of a
// partition. An unneeded file counts until it is removed.
func (s *Store) spilledUpTo(partition uint64, seq int64) bool {
	has := func(f *spillFile) bool {
		_, ok := slices.BinarySearch(f.ids, partition)
		return ok && f.seq <= seq
	}
	return slices.ContainsFunc(s.unreadSpills, func(unread int64) bool { return unread <= seq }) ||
		slices.ContainsFunc(s.spills, has) || slices.ContainsFunc(s.leaving, has)
}

// writeVoids creates the marker files requested by voidSpilled. Writer lock held.
func (s *Store) writeVoids() error {
	for i := range s.voids {
		v := &s.voids[i]
		if v.written {
			continue
		}
		f, err := s.opts.FS.Create(filepath.Join(s.spillDir(), voidName(v.partition, v.seq)))
		if err != nil {
			return err
		}
		f.Close()
		s.syncDirs[s.spillDir()] = struct{}{}
		v.written = true
	}
	return nil
}

// idleVoids drops the voids whose spill files are gone and returns their file names. Writer lock
// held.
func (s *Store) idleVoids() (names []string) {
	s.voids = slices.DeleteFunc(s.voids, func(v void) bool {
		idle := !s.spilledUpTo(v.partition, v.seq)
		if idle && v.written {
			names = append(names, voidName(v.partition, v.seq))
		}
		return idle
	})
	return names
}
