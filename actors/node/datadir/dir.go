package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"chronik/wal/vfs"
)

// ErrInUse tells that another process runs on the data directory.
var ErrInUse = errors.New("data directory is in use by another process")

// Names in a data directory.
const (
	// IdentityFile is there once a node was started on it.
	IdentityFile = "node.json"
	// SecureDir is for the owner of the node, who can keep its keys and certificates there. It
	// may be there before the first start.
	SecureDir = "secure"
	// AuditDir holds the audit log. It may be there before the first start.
	AuditDir = "audit"
	// LogDir has the write-ahead log.
	LogDir = "wal"
	// RaftDir has what Raft keeps beside it.
	RaftDir = "raft"

	replicasDir = "replicas"
	lockFile    = "LOCK"
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = 1

// Options say which directory to open.
type Options struct {
	FS   vfs.FS
	Path string
	// ReserveBytes is the room that is held for a full disk, see [Reserve]. Default 16 MiB.
	ReserveBytes int64
	// Random fills what names are made of.
	Random func([]byte)
	// Now is what the machine's clock shows.
	Now    time.Time
	Logger zerolog.Logger
}

// Dir is the data directory of a node that runs.
type Dir struct {
	Options
	Reserve Reserve
	// LastBoot is the boot epoch of the start before this one, the highest number if that is
	// not known.
	LastBoot uint64

	lock io.Closer
	mu   sync.Mutex // guards id
	id   Identity
}

// Open locks a data directory, which it makes if need be, and counts this start.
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

// Close lets another process have it.
func (d *Dir) Close() { d.lock.Close() }

// Join returns the path of something in it.
func (d *Dir) Join(names ...string) string { return filepath.Join(d.Path, filepath.Join(names...)) }

// InUse returns [ErrInUse] in a sentence if a process runs on a directory, else nil.
func InUse(fsys vfs.FS, dir string) error {
	path := filepath.Join(dir, lockFile)
	if _, err := fsys.Stat(path); err != nil {
		return nil //nolint:nilerr // nobody ever did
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

// Check tells if a data directory could be made or written to. Nothing stays behind.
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

// isForeign tells if a name in the data directory, or below it, is a file system's or a file
// manager's: each directory may be a volume of its own, with .snapshot or .Trashes, and
// somebody may have looked into it with a program that leaves a .DS_Store. The node does not
// touch them, and may not even be allowed to.
func isForeign(name string) bool { return name == lostAndFound || strings.HasPrefix(name, ".") }

// removeLeft removes what the node had stored for a cluster that it has left.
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

// empty removes what is in a directory, which may be a volume of its own.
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
