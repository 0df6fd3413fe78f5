package vfs

import (
	"errors"
	"fmt"
	"path/filepath"
)

// ReadFile returns the contents of a small file.
func ReadFile(fsys FS, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size == 0 {
		return nil, err
	}
	content := make([]byte, size)
	if _, err := f.ReadAt(content, 0); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return content, nil
}

// ReplaceFile atomically and durably replaces a file's contents. After an error or a crash the file
// has either the old or the new contents, and a file ending in ".tmp" may remain.
func ReplaceFile(fsys FS, path string, content []byte) error {
	next := path + ".tmp"
	f, err := fsys.Create(next)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(content, 0); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(next, path); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(path))
}
