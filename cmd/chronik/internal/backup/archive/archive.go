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

// Archive is a directory with copies.
type Archive struct {
	fs   vfs.FS
	dir  string
	lock io.Closer // nil for one that is only read
}

// ErrBusy tells that another program writes to the archive.
var ErrBusy = errors.New("another backup is being written there")

// Open opens an archive to read it.
func Open(fsys vfs.FS, dir string) *Archive { return &Archive{fs: fsys, dir: dir} }

// OpenToWrite opens an archive for a new copy, and makes its directory if it is missing.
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
		return nil, fmt.Errorf("%s has other files: name a directory that is new, empty, or has earlier backups", dir)
	}
	a.lock, err = fsys.Lock(filepath.Join(dir, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%s: %w", dir, ErrBusy)
	}
	return a, err
}

// Close lets others write to the archive.
func (a *Archive) Close() error {
	if a.lock == nil {
		return nil
	}
	return a.lock.Close()
}

// Names returns the names of all whole copies, oldest first.
func (a *Archive) Names() ([]string, error) { return a.with(manifestFile) }

// with returns the directories of copies that have a file.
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

// Load returns a whole copy by its name.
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

// Latest returns what the next copy can go on from: the latest one, whole or not; nil if there is
// none. Copies that are damaged do not count.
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

// Begin makes the directory of a new copy and returns its name, which comes after those of all
// others, also if the clock was set back.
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

// Checkpoint keeps what an unfinished copy has, so that the next one can go on from it.
func (a *Archive) Checkpoint(name string, c *Manifest) error { return a.save(name, unfinished, c) }

// Finish makes the copy a whole one. When it returns, everything in it is durable.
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

// Trim removes the oldest copies but for the last ones, none with keep 0, and all files that no
// copy has. It returns how many copies have gone. A damaged copy.json stops it: what it names is
// not known.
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

// sweep removes what is not needed below a directory, and the directory if nothing is left.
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
