package vfs

import (
	"errors"
	"io"
)

// ErrLocked is returned by [FS.Lock] when another process, or another part
// of this one, holds the lock.
var ErrLocked = errors.New("vfs: file is locked")

// FS is the file system interface. All durable state goes through it, so that tests can run the
// broker on a disk that loses data, tears writes, fills up or hangs. All methods are
// goroutine-safe. Errors for a missing file satisfy errors.Is(err, fs.ErrNotExist).
type FS interface {
	// Create creates the named file, or truncates it, for reading and writing.
	// The new name is durable only after SyncDir of its directory.
	Create(name string) (File, error)
	// Open opens an existing file for reading.
	Open(name string) (File, error)
	// OpenReadWrite opens an existing file for reading and writing and keeps
	// its content.
	OpenReadWrite(name string) (File, error)
	// Remove removes a file or an empty directory. The name disappears immediately; the space of a
	// large file may be freed over a minute. Open handles can still read the file.
	Remove(name string) error
	// RemoveAll removes a file or a whole directory; a missing one is no error.
	RemoveAll(name string) error
	// Rename replaces newname by oldname atomically. It is durable only after
	// SyncDir of the directories.
	Rename(oldname, newname string) error
	// Link creates a hard link; newname must not exist. The file persists until its last link is
	// removed. The new name is durable only after SyncDir of its directory. Link fails on file
	// systems that do not report link counts.
	Link(oldname, newname string) error
	// MkdirAll creates a directory and its missing parents.
	MkdirAll(dir string) error
	// List returns the base names in dir, sorted.
	List(dir string) ([]string, error)
	// Stat describes a file or directory.
	Stat(name string) (FileInfo, error)
	// SyncDir makes created, removed and renamed names in dir durable.
	SyncDir(dir string) error
	// Lock takes an exclusive lock on the named file, creating it if needed.
	// It never waits: a held lock is ErrLocked.
	Lock(name string) (io.Closer, error)
	// DiskUsage reports the space of the disk that holds path.
	DiskUsage(path string) (DiskUsage, error)
}

// File is an open file. ReadAt and WriteAt may be called concurrently.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// WritevAt writes the buffers back to back at off, with one system call
	// where the platform allows it. It never modifies or keeps bufs.
	WritevAt(bufs [][]byte, off int64) (int, error)
	// Size returns the file's length in bytes.
	Size() (int64, error)
	// Truncate changes the file's length.
	Truncate(size int64) error
	// Preallocate reserves blocks for the first size bytes and extends the
	// file's length to size if it is shorter; the new part reads as zeros.
	Preallocate(size int64) error
	// Sync makes the data written so far durable, with the metadata needed to
	// read it back (fdatasync).
	Sync() error
	// Name returns the name the file was opened by.
	Name() string
}

// FileInfo describes a file or directory.
type FileInfo struct {
	Name  string // base name
	Size  int64  // bytes
	IsDir bool
	Links int // hard link count; 1 for a directory
}

// DiskUsage describes the space of one disk, in bytes, and the ways in which its file system gives
// weaker guarantees than usual.
type DiskUsage struct {
	TotalBytes uint64 // 0 if unknown; AvailBytes is then meaningless
	AvailBytes uint64 // what this process may still write

	FileSystem string // such as "ext4", or its magic number; empty if unknown
	// Remote is set if a network or another program is between this process and the disk. Synced
	// data is only as durable as that layer makes it.
	Remote bool
	// CopyOnWrite is set if every write allocates new space, even an overwrite. Neither existing
	// bytes nor Preallocate then reserve space for later writes.
	CopyOnWrite bool
}
