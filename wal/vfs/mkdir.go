package vfs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
)

// MkdirAllDurable is like MkdirAll, but the directories are durable when it returns. It syncs each
// new name before creating the next, so a crash leaves at most the deepest directory unsynced, and
// the next call syncs that one again. The directories above it were created by this function or by
// an operator.
func MkdirAllDurable(fsys FS, dir string) error {
	dir = filepath.Clean(dir)
	var missing []string // bottom up
	for {
		info, err := fsys.Stat(dir)
		if err == nil && info.IsDir {
			break
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return err
		}
		missing = append(missing, dir)
		if err == nil {
			break // a regular file: MkdirAll reports the error
		}
		dir = filepath.Dir(dir)
	}
	if err := syncName(fsys, dir); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err // without permission to sync it, an operator created it
	}
	for _, name := range slices.Backward(missing) {
		if err := fsys.MkdirAll(name); err != nil {
			return err
		}
		if err := syncName(fsys, name); err != nil {
			return err
		}
	}
	return nil
}

// syncName makes a directory's name durable. A process that may traverse the parent but not list it
// cannot sync the parent. It then syncs the directory itself: the name is older, so a journaling
// file system writes it first.
func syncName(fsys FS, dir string) error {
	err := fsys.SyncDir(filepath.Dir(dir))
	if errors.Is(err, fs.ErrPermission) {
		return fsys.SyncDir(dir)
	}
	return err
}
