package datadir

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"chronik/wal/vfs"
)

// Save replaces a file with a value as JSON, durably.
func (d *Dir) Save(name string, v any) error { return saveJSON(d.FS, d.Path, name, v) }

// Load reads a file that Save has written.
func (d *Dir) Load(name string, v any) error {
	raw, err := readFile(d.FS, d.Join(name))
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, v)
}

// saveJSON replaces a file in dir durably.
func saveJSON(fsys vfs.FS, dir, name string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	path := filepath.Join(dir, name)
	f, err := fsys.Create(path + ".tmp")
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(append(raw, '\n'), 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := fsys.Rename(path+".tmp", path); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

func readFile(fsys vfs.FS, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size == 0 {
		return nil, err
	}
	buf := make([]byte, size)
	if _, err := f.ReadAt(buf, 0); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return buf, nil
}
