package partlog

import (
	"context"
	"errors"
	"io/fs"

	"chronik/protocol/batch"
)

// Range is a run of offsets, [From, To).
type Range struct{ From, To int64 }

// Verified is the result of verifying all files of a partition.
type Verified struct {
	Bytes int64 // read
	// Bad are the runs of offsets that cannot be served from the files, in
	// order: whole segments, the front of the spill chain, and holes.
	Bad []Range
	// Damage is the first reason for Bad, nil if there is none.
	Damage *CorruptionError
	// Indexes is the number of segments whose index did not match and was rebuilt. An index is a
	// hint, so that is not corruption.
	Indexes int
}

// Verify reads all of the partition's data in files from the log start on, and checks it as a read
// does: order, leader epochs, CRC-32C and no holes. It compares the indexes of sealed segments with
// their logs. It is throttled by pace, or by Options.Pace if that is nil. Corruption, which
// includes unreadable data, is reported to Options.OnDamage and is not an error. The errors are
// [ErrDropped], [ErrClosed], and those of ctx and the file system. It may be called from any
// goroutine.
func (l *Log) Verify(ctx context.Context, pace func(ctx context.Context, bytes int) error) (Verified, error) {
	p := verifyPass{pass: cleanPass{ctx: ctx, s: l.store, l: l, emptied: l.emptied.Load(), opts: Cleaning{Pace: pace}}}
	end := l.View().fileEnd
	pos := int64(0)
	for {
		v := l.View()
		if pos = max(pos, v.logStart); pos >= end {
			break
		}
		next, err := p.piece(v, pos)
		switch {
		case p.pass.emptied != l.emptied.Load():
			return Verified{}, ctx.Err() // a snapshot has replaced the log
		case errors.Is(err, fs.ErrNotExist) && l.View().files != v.files:
			continue // a checkpoint or compaction may have removed the file
		case errors.Is(err, ErrOffsetOutOfRange):
			continue // the log start has passed it meanwhile
		case errors.Is(err, fs.ErrNotExist):
			err = &CorruptionError{Path: l.store.partitionDir(l.id), Err: err}
		}
		if damage := damageOf(err, l.store.partitionDir(l.id)); damage != nil {
			next = p.bad(v, pos, damage)
		} else if err != nil {
			return p.out, err
		}
		pos = next
	}
	if l.rebuilding.Load() && p.out.Damage == nil {
		start := l.View().logStart // Rebuild widens it to the whole log
		p.out.Bad, p.out.Damage = []Range{{start, start}}, l.partlyRebuilt()
	}
	p.out.Bytes = p.pass.read
	if p.out.Damage != nil {
		l.report(p.out.Damage)
	}
	return p.out, ctx.Err()
}

// verifyPass is one call of Verify.
type verifyPass struct {
	pass  cleanPass
	out   Verified
	files *layout // that the last piece was found in
}

// piece checks the segment, or the spill extent, that holds pos and returns the
// offset after it.
func (p *verifyPass) piece(v *View, pos int64) (int64, error) {
	p.files = nil
	files := v.files
	if !v.filesLoaded() {
		var err error
		if files, err = p.pass.l.filesAnyway(); err != nil {
			return 0, err
		}
	}
	p.files, p.pass.v = files, v
	if n := len(files.spill); n > 0 && pos >= files.spill[0].base {
		for i := range files.spill {
			if x := &files.spill[i]; x.base <= pos && pos < x.end {
				return x.end, p.extent(v, x)
			}
		}
		return 0, v.hole(files, len(files.segs)-1, pos)
	}
	i := searchSegments(files.segs, pos)
	if i < 0 || pos >= files.segs[i].end {
		return 0, v.hole(files, i, pos)
	}
	return files.segs[i].end, p.segment(files.segs[i])
}

func (p *verifyPass) extent(v *View, x *spillExtent) error {
	buf := p.pass.s.buffers.get(int(x.len))
	defer p.pass.s.buffers.put(buf)
	err := p.pass.s.readExtent(v, x, buf.b[:x.len])
	if err == nil {
		p.pass.read += x.len
		err = p.pass.rest(int(x.len))
	}
	return err
}

// segment checks the batches of a segment, and its index against them.
func (p *verifyPass) segment(seg segment) error {
	x := newSegIndex(seg.base, p.pass.s.opts.IndexIntervalBytes)
	c, err := p.indexCheck(&seg)
	if err != nil {
		return err
	}
	err = p.pass.each(&seg, 0, func(b batch.Batch) error {
		c.add(b, x.size)
		x.add(b)
		return nil
	})
	if err != nil || !seg.sealed || seg.kept || c.fits(x) {
		return err
	}
	return p.replaceIndex(seg, x)
}

// indexCheck compares the entries of a segment's index files with its batches.
type indexCheck struct {
	base    int64
	offsets []offsetEntry // not confirmed yet
	times   []timeEntry
	// unreadable: reading the files failed. empty: they hold no offset entry.
	unreadable, empty bool
}

func (p *verifyPass) indexCheck(seg *segment) (*indexCheck, error) {
	s := p.pass.s
	path := s.path(p.pass.l.segmentKey(seg))
	offsets, times, err := s.readIndexFiles(path)
	if damageOf(err, path) != nil {
		return &indexCheck{unreadable: true}, nil //nolint:nilerr // the index is rebuilt from the log
	}
	return &indexCheck{
		base: seg.base, empty: len(offsets) == 0,
		offsets: parseOffsetEntries(offsets, seg.size, seg.end-seg.base), times: parseTimeEntries(times, seg.end-seg.base),
	}, err
}

// add consumes the entries that the batch at pos confirms.
func (c *indexCheck) add(b batch.Batch, pos int64) {
	rel := b.LastOffset() - c.base
	if len(c.offsets) > 0 && int64(c.offsets[0].rel) == rel && int64(c.offsets[0].pos) == pos {
		c.offsets = c.offsets[1:]
	}
	if len(c.times) > 0 && int64(c.times[0].rel) == rel && c.times[0].ts == b.MaxTimestamp() {
		c.times = c.times[1:]
	}
}

// fits reports whether the files can stay: they are readable, the batches have confirmed all
// their entries, and they have entries if x, the index of those batches, has any.
func (c *indexCheck) fits(x *segIndex) bool {
	return !c.unreadable && len(c.offsets) == 0 && len(c.times) == 0 && (!c.empty || len(x.offsets) == 0)
}

// replaceIndex replaces the index files of a sealed segment and the index in memory. If the
// new files cannot be written, the segment is left without any.
func (p *verifyPass) replaceIndex(seg segment, x *segIndex) error {
	s := p.pass.s
	key := p.pass.l.segmentKey(&seg)
	path := s.path(key)
	offsetPath, timePath := indexPaths(path)
	p.out.Indexes++
	s.opts.Metrics.indexRebuilds.Inc()
	x.addTime()
	err := s.removeIndexFiles(path) // new files get other disk blocks
	if err == nil {
		err = s.writeWhole(offsetPath, encodeOffsetEntries(x.offsets))
	}
	if err == nil {
		err = s.writeWhole(timePath, encodeTimeEntries(x.times))
	}
	if damageOf(err, path) != nil {
		s.countRemoval(s.removeIndexFiles(path))
		err = nil // the records are intact
	}
	if err != nil {
		return err
	}
	e, err := s.opts.Files.acquire(s, key)
	if err != nil {
		return err
	}
	defer s.opts.Files.release(e)
	e.indexMu.Lock()
	defer e.indexMu.Unlock()
	_, err = s.loadIndex(e, seg, true, false)
	return err
}

// bad records the unservable range at pos and returns the offset after it. The range of a bad
// extent includes the extents before it, because segments precede the chain.
func (p *verifyPass) bad(v *View, pos int64, damage *CorruptionError) int64 {
	if p.out.Damage == nil {
		p.out.Damage = damage
	}
	r := Range{From: pos, To: v.fileEnd}
	if files := p.files; files != nil {
		r = files.badAt(pos, v.fileEnd)
		if len(files.spill) > 0 && pos >= files.spill[0].base {
			for n := len(p.out.Bad); n > 0 && p.out.Bad[n-1].From >= r.From; n-- {
				p.out.Bad = p.out.Bad[:n-1]
			}
		}
	}
	p.out.Bad = append(p.out.Bad, r)
	return r.To
}

// badAt returns the range of offsets to replace if the data at pos is bad.
func (f *layout) badAt(pos, fileEnd int64) Range {
	if len(f.spill) > 0 && pos >= f.spill[0].base {
		for i := range f.spill {
			switch x := &f.spill[i]; {
			case pos < x.base: // a hole
				return Range{From: f.spill[0].base, To: x.base}
			case pos < x.end:
				return Range{From: f.spill[0].base, To: x.end}
			}
		}
		return Range{From: f.spill[0].base, To: fileEnd}
	}
	to := fileEnd
	if len(f.spill) > 0 {
		to = f.spill[0].base
	}
	i := searchSegments(f.segs, pos)
	if i+1 < len(f.segs) {
		to = f.segs[i+1].base
	}
	if i >= 0 && pos < f.segs[i].end {
		return Range{From: f.segs[i].base, To: f.segs[i].end}
	}
	return Range{From: pos, To: to}
}
