package archive

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"chronik/wal/vfs"
)

const (
	lockFile     = "LOCK"
	manifestFile = "copy.json"
	unfinished   = "unfinished.json"
	nameLayout   = "2006-01-02T15-04-05Z" // sorts by time
)

// Archive is a directory of backups.
type Archive struct {
	fs   vfs.FS
	dir  string
	lock io.Closer // nil if opened read-only
}

// ErrBusy means that another process is writing to the archive.
var ErrBusy = errors.New("another backup is writing to this directory")

// Open opens an archive for reading.
func Open(fsys vfs.FS, dir string) *Archive { return &Archive{fs: fsys, dir: dir} }

// OpenToWrite locks an archive for a new backup. It creates the directory if necessary.
func OpenToWrite(fsys vfs.FS, dir string) (*Archive, error) {
	if err := vfs.MkdirAllDurable(fsys, dir); err != nil {
		return nil, err
	}
	names, err := fsys.List(dir)
	if err != nil {
		return nil, err
	}
	a := &Archive{fs: fsys, dir: dir}
	if len(names) > 0 && !slices.Contains(names, lockFile) {
		return nil, fmt.Errorf("%s has other files: use a new or empty directory, or one with earlier backups", dir)
	}
	a.lock, err = fsys.Lock(filepath.Join(dir, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%s: %w", dir, ErrBusy)
	}
	return a, err
}

// Close releases the archive's lock.
func (a *Archive) Close() error {
	if a.lock == nil {
		return nil
	}
	return a.lock.Close()
}

// Names returns the names of all complete backups, oldest first.
func (a *Archive) Names() ([]string, error) { return a.with(manifestFile) }

// with returns the backup directories that contain file.
func (a *Archive) with(file string) (names []string, err error) {
	all, err := a.fs.List(a.dir)
	if err != nil {
		return nil, err
	}
	for _, name := range all {
		if _, err := time.Parse(nameLayout, name); err != nil {
			continue
		}
		_, err := a.fs.Stat(filepath.Join(a.dir, name, file))
		switch {
		case err == nil:
			names = append(names, name)
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return names, nil
}

// Load returns the manifest of a complete backup.
func (a *Archive) Load(name string) (*Manifest, error) { return a.load(name, manifestFile) }

func (a *Archive) load(name, file string) (*Manifest, error) {
	path := filepath.Join(a.dir, name, file)
	text, err := a.readAll(path)
	if err != nil {
		return nil, err
	}
	c, err := decode(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

func (a *Archive) readAll(path string) ([]byte, error) {
	f, err := a.fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, 0, size))
}

// Latest returns the newest readable manifest, complete or not, or nil if there is none. The next
// backup reuses its files.
func (a *Archive) Latest() (*Manifest, error) {
	var last *Manifest
	var lastName string
	for _, file := range []string{manifestFile, unfinished} {
		names, err := a.with(file)
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Backward(names) {
			if c, err := a.load(name, file); err == nil {
				if name > lastName {
					last, lastName = c, name
				}
				break
			}
		}
	}
	return last, nil
}

// Begin creates the directory of a new backup and returns its name. The name sorts after all
// others, even if the clock was set back.
func (a *Archive) Begin(now time.Time) (string, error) {
	names, err := a.fs.List(a.dir)
	if err != nil {
		return "", err
	}
	for _, name := range names {
		if at, err := time.Parse(nameLayout, name); err == nil && now.Before(at.Add(time.Second)) {
			now = at.Add(time.Second)
		}
	}
	name := now.UTC().Format(nameLayout)
	return name, vfs.MkdirAllDurable(a.fs, filepath.Join(a.dir, name))
}

// Checkpoint saves the manifest of an unfinished backup, so that the next run can resume it.
func (a *Archive) Checkpoint(name string, c *Manifest) error { return a.save(name, unfinished, c) }

// Finish completes a backup. When it returns, the whole backup is durable.
func (a *Archive) Finish(name string, c *Manifest) error { return a.save(name, manifestFile, c) }

func (a *Archive) save(name, file string, c *Manifest) error {
	c.Format = c.version()
	if err := c.check(); err != nil {
		return err
	}
	text, err := encode(c)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(a.fs, filepath.Join(a.dir, name, file), text)
}

// Trim removes all but the newest keep backups (none if keep is 0), and all files that no backup
// uses. It returns the number of removed backups. It stops at a corrupt manifest, whose files are
// unknown.
func (a *Archive) Trim(keep int) (gone int, err error) {
	names, err := a.Names()
	if err != nil {
		return 0, err
	}
	if keep > 0 && len(names) > keep {
		for _, name := range names[:len(names)-keep] {
			dir := filepath.Join(a.dir, name)
			if err := a.fs.Remove(filepath.Join(dir, manifestFile)); err != nil {
				return gone, err
			}
			if err := a.fs.SyncDir(dir); err != nil {
				return gone, err
			}
			gone++
		}
		names = names[gone:]
	}
	needed := make(map[string]bool)
	for _, name := range names {
		c, err := a.Load(name)
		if err != nil {
			return gone, err
		}
		needed[filepath.Join(a.dir, name, manifestFile)] = true
		for f := range c.Files() {
			needed[filepath.Join(a.dir, f.Path)] = true
		}
	}
	all, err := a.fs.List(a.dir)
	if err != nil {
		return gone, err
	}
	for _, name := range all {
		if _, err := time.Parse(nameLayout, name); err == nil {
			if _, err := a.sweep(filepath.Join(a.dir, name), needed); err != nil {
				return gone, err
			}
		}
	}
	return gone, nil
}

// sweep removes unneeded files below a directory, and the directory itself if it becomes empty.
func (a *Archive) sweep(dir string, needed map[string]bool) (empty bool, err error) {
	names, err := a.fs.List(dir)
	if err != nil {
		return false, err
	}
	empty = true
	for _, name := range names {
		path := filepath.Join(dir, name)
		info, err := a.fs.Stat(path)
		if err != nil {
			return false, err
		}
		switch {
		case info.IsDir:
			left, err := a.sweep(path, needed)
			if err != nil {
				return false, err
			}
			empty = empty && left
		case needed[path]:
			empty = false
		default:
			if err := a.fs.Remove(path); err != nil {
				return false, err
			}
		}
	}
	if empty {
		return true, a.fs.Remove(dir)
	}
	return false, nil
}
