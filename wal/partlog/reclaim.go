package partlog

import "context"

// Reclaim copies kept segments to files of their own whose log files are held by little
// more than them: a partition with long retention would else keep what its neighbours
// have long given up. It looks at one log file of each segment. It blocks on the disk
// and pauses as pace says, nil for Options.Pace. Errors are those of [Log.Clean].
// Any goroutine; it waits for a cleaning of the store.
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
		return nil // nobody has looked at it since the start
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
		p.end = seg.base // nothing is clean by that
		if err := p.clean(files.segs[i : i+1]); err != nil {
			return err
		}
	}
	return p.ctx.Err()
}

// wasteful tells if the partitions that keep a segment's log files need less than
// 1/keepShare of them, if all of them need as much as this one.
func (s *Store) wasteful(l *Log, seg *segment) (bool, error) {
	info, err := s.opts.FS.Stat(keptLogPath(s.path(l.segmentKey(seg)), int((seg.logs-1)/2))) // the last one may not be the log's
	if err != nil {
		return false, err
	}
	return seg.size/int64(seg.logs)*int64(info.Links)*keepShare < info.Size, nil
}
