package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"chronik/wal/vfs"
)

// ErrInUse means that another process has locked the data directory.
var ErrInUse = errors.New("data directory is in use by another process")

// Names in a data directory.
const (
	// IdentityFile is created by the node's first start.
	IdentityFile = "node.json"
	// SecureDir holds the keys and certificates of the node's owner. It may exist before the first
	// start.
	SecureDir = "secure"
	// AuditDir holds the audit log. It may be there before the first start.
	AuditDir = "audit"
	// LogDir holds the write-ahead log.
	LogDir = "wal"
	// RaftDir holds Raft's other files.
	RaftDir = "raft"

	replicasDir = "replicas"
	lockFile    = "LOCK"
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = 1

// Options configure [Open].
type Options struct {
	FS   vfs.FS
	Path string
	// ReserveBytes is the size of the [Reserve]. Default 16 MiB.
	ReserveBytes int64
	// Random fills a buffer with random bytes for names.
	Random func([]byte)
	// Now is the system time.
	Now    time.Time
	Logger zerolog.Logger
}

// Dir is the data directory of a running node.
type Dir struct {
	Options
	Reserve Reserve
	// LastBoot is the boot epoch of the previous start, or the maximum value if it is unknown.
	LastBoot uint64

	lock io.Closer
	mu   sync.Mutex // guards id
	id   Identity
}

// Open creates the data directory if needed, locks it and assigns this start a boot epoch.
func Open(opts Options) (*Dir, error) {
	if err := vfs.MkdirAllDurable(opts.FS, opts.Path); err != nil {
		return nil, &Error{opts.Path, err}
	}
	lock, err := opts.FS.Lock(filepath.Join(opts.Path, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%s: %w", opts.Path, ErrInUse)
	}
	if err != nil {
		return nil, &Error{opts.Path, err}
	}
	d := &Dir{Options: opts, lock: lock}
	if err = d.loadIdentity(); err == nil || d.toleratesFull(err) {
		err = d.removeLeft()
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	d.Reserve.find(opts.FS, d.Join(reserveFile), cmp.Or(opts.ReserveBytes, reserveBytes))
	return d, nil
}

// Close releases the lock.
func (d *Dir) Close() { d.lock.Close() }

// Join returns a path inside the directory.
func (d *Dir) Join(names ...string) string { return filepath.Join(d.Path, filepath.Join(names...)) }

// InUse returns an error wrapping [ErrInUse] if a process has locked dir, and nil otherwise.
func InUse(fsys vfs.FS, dir string) error {
	path := filepath.Join(dir, lockFile)
	if _, err := fsys.Stat(path); err != nil {
		return nil //nolint:nilerr // it was never locked
	}
	lock, err := fsys.Lock(path)
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("%s: %w", dir, ErrInUse)
	}
	if err == nil {
		lock.Close()
	}
	return nil
}

// Check verifies that dir can be created or written. It leaves nothing behind.
func Check(fsys vfs.FS, dir string) error {
	there := filepath.Clean(dir)
	for {
		if _, err := fsys.Stat(there); err == nil || there == filepath.Dir(there) {
			break
		}
		there = filepath.Dir(there)
	}
	probe := filepath.Join(there, ".chronik-check")
	err := fsys.MkdirAll(probe)
	if err == nil {
		err = fsys.Remove(probe)
	}
	if err != nil {
		return &Error{dir, err}
	}
	return nil
}

// lostAndFound is what ext4 and others put at the root of every file system.
const lostAndFound = "lost+found"

// isForeign reports whether a name at any level of the data directory belongs to the file system or
// a file manager. Any directory may be its own volume with .snapshot or .Trashes, or contain a
// .DS_Store. The node never touches these, and may lack the permission to.
func isForeign(name string) bool { return name == lostAndFound || strings.HasPrefix(name, ".") }

// hasOwn reports whether any of the names is not foreign.
func hasOwn(names []string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return !isForeign(n) })
}

// removeLeft deletes the data of a cluster that the node has left.
func (d *Dir) removeLeft() error {
	if d.id.Left == "" {
		return nil
	}
	if err := d.FS.RemoveAll(d.Join(pendingFile)); err != nil {
		return err
	}
	for _, name := range []string{LogDir, RaftDir, replicasDir} {
		if err := empty(d.FS, d.Join(name)); err != nil {
			return err
		}
	}
	if err := d.FS.SyncDir(d.Path); err != nil {
		return err
	}
	return d.Update(func(id *Identity) { id.Left = "" })
}

// empty deletes the contents of a directory, which may be a mount point.
func empty(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, n := range names {
		if isForeign(n) {
			continue
		}
		if err := fsys.RemoveAll(filepath.Join(dir, n)); err != nil {
			return err
		}
	}
	return fsys.SyncDir(dir)
}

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
