package partlog

import "context"

// Reclaim copies kept segments to ordinary segment files if little of their log files is still in
// use. Otherwise a partition with long retention would retain data that other partitions deleted
// long ago. It samples one log file per segment. It blocks on the disk and is throttled by pace, or
// by Options.Pace if that is nil. Errors are those of [Log.Clean]. It may be called from any
// goroutine and waits for a compaction in progress.
func (l *Log) Reclaim(ctx context.Context, pace func(ctx context.Context, bytes int) error) (Cleaned, error) {
	s := l.store
	s.cleanMu.Lock()
	defer s.cleanMu.Unlock()
	if err := s.failure(); err != nil {
		return Cleaned{}, err
	}
	p := cleanPass{ctx: ctx, s: s, l: l, emptied: l.emptied.Load(), v: l.View(), opts: Cleaning{Pace: pace}, copies: true}
	err := p.result(p.reclaim())
	return p.done, err
}

func (p *cleanPass) reclaim() error {
	files := p.v.files
	if files == nil || !files.loaded || p.v.dropped {
		return nil // not loaded since the store was opened
	}
	for i := range files.segs {
		seg := &files.segs[i]
		if seg.logs == 0 || seg.end > p.l.ckptEnd.Load() {
			continue
		}
		wasteful, err := p.s.wasteful(p.l, seg)
		if err != nil {
			return err
		}
		if !wasteful {
			continue
		}
		p.end = seg.base // copying compacts nothing
		if err := p.clean(files.segs[i : i+1]); err != nil {
			return err
		}
	}
	return p.ctx.Err()
}

// wasteful reports whether less than 1/keepShare of a segment's log files is in use, assuming that
// every partition that links them uses as much as this one.
func (s *Store) wasteful(l *Log, seg *segment) (bool, error) {
	info, err := s.opts.FS.Stat(keptLogPath(s.path(l.segmentKey(seg)), int((seg.logs-1)/2))) // the last file may not be a log file
	if err != nil {
		return false, err
	}
	return seg.size/int64(seg.logs)*int64(info.Links)*keepShare < info.Size, nil
}
