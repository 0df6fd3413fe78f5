package partlog

import (
	"context"
	"errors"
	"path/filepath"
)

// rebuildingName is an empty file in a partition's directory. It exists while [Log.Rebuild] has
// replaced some of the segments but not all. Such a mix is not a valid compaction (R24), so the log
// counts as corrupt until a rebuild completes, also after a restart.
const rebuildingName = "rebuilding"

// errPartlyRebuilt is the reason in the [CorruptionError] of such a log.
var errPartlyRebuilt = errors.New("the rebuild from another replica has not completed")

// Rebuild replaces everything that files hold below the last checkpoint with one replica's data.
// It is the repair for a log that [Log.Repair] rejects with [ErrCompacted]. bad is what [Log.Verify]
// found and is not empty. The errors are those of Repair; ErrCompacted means that the source removed
// tombstones during the copy. Any goroutine.
func (l *Log) Rebuild(ctx context.Context, bad []Range, source Source, pace func(ctx context.Context, bytes int) error) (int64, error) {
	return l.repair(ctx, source, pace, func(r *repairing) error {
		all, err := l.entire(bad)
		if err != nil {
			return err
		}
		r.rebuildTo = all[len(all)-1].To
		for _, part := range all {
			if part.From == part.To {
				continue // retention has removed all of it
			}
			if err := r.replace(part); err != nil {
				return err
			}
		}
		return l.setRebuilding(false)
	})
}

// entire returns the offsets that a rebuild replaces.
func (l *Log) entire(bad []Range) ([]Range, error) {
	files, err := l.filesAnyway()
	if err != nil {
		return nil, err
	}
	all := Range{From: bad[0].From, To: bad[len(bad)-1].To}
	include := func(base, end int64) {
		if end <= l.ckptEnd.Load() {
			all.From, all.To = min(all.From, base), max(all.To, end)
		}
	}
	for i := range files.segs {
		include(files.segs[i].base, files.segs[i].end)
	}
	for i := range files.spill {
		include(files.spill[i].base, files.spill[i].end)
	}
	if len(files.spill) > 0 && all.From < files.spill[0].base && files.spill[0].base < all.To {
		// An extent is replaced as a whole, whatever a segment may hold.
		return []Range{{all.From, files.spill[0].base}, {files.spill[0].base, all.To}}, nil
	}
	return []Range{all}, nil
}

// setRebuilding durably creates or removes the file rebuildingName.
func (l *Log) setRebuilding(on bool) error {
	s := l.store
	dir := s.partitionDir(l.id)
	path := filepath.Join(dir, rebuildingName)
	var err error
	if on {
		l.report(l.partlyRebuilt())
		err = s.writeWhole(path, nil)
	} else {
		err = unlessGone(s.opts.FS.Remove(path))
	}
	if err != nil {
		return err
	}
	if err := unlessGone(s.opts.FS.SyncDir(dir)); err != nil { // gone: dropped meanwhile
		return s.fail(syncError(dir, err))
	}
	l.rebuilding.Store(on)
	return nil
}

// partlyRebuilt returns the error for reading a log in the middle of a rebuild.
func (l *Log) partlyRebuilt() *CorruptionError {
	return &CorruptionError{Path: l.store.partitionDir(l.id), Err: errPartlyRebuilt}
}
