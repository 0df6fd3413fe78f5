package datadir

import (
	"encoding/json"
	"path/filepath"

	"chronik/wal/vfs"
)

// Save replaces a file with a value as JSON, durably.
func (d *Dir) Save(name string, v any) error { return saveJSON(d.FS, d.Path, name, v) }

// Load reads a file that Save has written.
func (d *Dir) Load(name string, v any) error {
	raw, err := vfs.ReadFile(d.FS, d.Join(name))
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
	return vfs.ReplaceFile(fsys, filepath.Join(dir, name), append(raw, '\n'))
}
