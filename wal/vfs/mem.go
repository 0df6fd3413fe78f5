package vfs

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// ErrCrashed is returned by everything that was opened before a crash, and
// by a [Fault] file system after its crash point.
var ErrCrashed = errors.New("vfs: the machine crashed")

// Mem is a file system in memory that remembers what is durable, for crash
// tests. The rules are the strictest that POSIX allows:
//
//   - data written to a file is durable after File.Sync;
//   - a created, removed or renamed name is durable after SyncDir of its
//     directory; syncing the file itself does not help, and a directory is
//     lost with everything in it if its own name was not synced;
//   - a rename between two directories is durable in each of them by itself.
//
// [Mem.Crash] and [Mem.CrashTorn] lose the rest. Paths are cleaned; "a" and
// "/a" are the same file. Equal seeds and equal operations give equal
// results. All methods are goroutine-safe.
type Mem struct {
	life gate // before mu

	mu         sync.Mutex
	root       *memNode
	locks      map[string]*memLock
	generation int // counts crashes
	usedPages  int64
	capacity   int64 // bytes
	cow        bool  // see SetCopyOnWrite
	src        *rand.PCG
	clock      func() time.Time // see SetClock
}

// memCapacity is the size of a new disk in bytes: more than any test writes, and small enough that
// sums do not overflow.
const memCapacity = 1 << 40

var _ FS = (*Mem)(nil)

// NewMem returns an empty memory file system of 1 TiB. The seed decides what
// CrashTorn keeps.
func NewMem(seed uint64) *Mem {
	return &Mem{
		root:     newDirNode(),
		locks:    make(map[string]*memLock),
		capacity: memCapacity,
		src:      rand.NewPCG(seed, 0),
	}
}

// SetCapacity sets the size of the disk in bytes. Writes and preallocations
// beyond it store what fits and return an error that is syscall.ENOSPC.
// Space is counted in pages of 4 KiB; names take none.
func (m *Mem) SetCapacity(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = bytes
}

// SetCopyOnWrite makes every write need free pages for all of its data, as on btrfs and ZFS. The
// replaced pages are freed afterwards.
func (m *Mem) SetCopyOnWrite(on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cow = on
}

// Reseed restarts the random choices of CrashTorn, for example after Clone.
func (m *Mem) Reseed(seed uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.src.Seed(seed, 0)
}

// Create implements [FS].
func (m *Mem) Create(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base, err := m.parent("create", name)
	if err != nil {
		return nil, err
	}
	node := dir.current[base]
	switch {
	case node == nil:
		node = newFileNode()
		node.links = 1
		dir.do(dirOp{to: base, node: node})
	case node.dir != nil:
		return nil, pathError("create", name, syscall.EISDIR)
	case node.current.size > 0 || len(node.current.table) > 0:
		m.usedPages -= int64(len(node.current.table))
		node.do(fileOp{kind: opTruncate})
	}
	node.modified = m.nowMs()
	return m.handle(node, name, true), nil
}

// Open implements [FS].
func (m *Mem) Open(name string) (File, error) { return m.openFile(name, false) }

// OpenReadWrite implements [FS].
func (m *Mem) OpenReadWrite(name string) (File, error) { return m.openFile(name, true) }

func (m *Mem) openFile(name string, write bool) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.find("open", name)
	if err != nil {
		return nil, err
	}
	if node.dir != nil {
		return nil, pathError("open", name, syscall.EISDIR)
	}
	return m.handle(node, name, write), nil
}

func (m *Mem) handle(node *memNode, name string, write bool) File {
	node.open++
	return &memFile{fs: m, node: node, name: name, write: write, generation: m.generation}
}

// Remove implements [FS].
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base, err := m.parent("remove", name)
	if err != nil {
		return err
	}
	node := dir.current[base]
	if node == nil {
		return pathError("remove", name, fs.ErrNotExist)
	}
	if node.dir != nil && len(node.dir.current) > 0 {
		return pathError("remove", name, syscall.ENOTEMPTY)
	}
	m.unlink(dir, base)
	return nil
}

// RemoveAll implements [FS].
func (m *Mem) RemoveAll(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base, err := m.parent("remove", name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if dir.current[base] != nil {
		m.removeTree(dir, base)
	}
	return nil
}

// removeTree removes names bottom-up, one at a time like the real removal, so a crash may leave any
// part of the tree.
func (m *Mem) removeTree(dir *memDir, base string) {
	if sub := dir.current[base].dir; sub != nil {
		for _, name := range sortedNames(sub.current) {
			m.removeTree(sub, name)
		}
	}
	m.unlink(dir, base)
}

func (m *Mem) unlink(dir *memDir, base string) {
	node := dir.current[base]
	dir.do(dirOp{from: base})
	m.dropLink(node)
}

// dropLink frees the pages of a file that has neither name nor handle.
func (m *Mem) dropLink(node *memNode) {
	node.links--
	m.release(node)
}

func (m *Mem) release(node *memNode) {
	if node.dir == nil && node.links == 0 && node.open == 0 {
		m.usedPages -= int64(len(node.current.table))
	}
}

// Rename implements [FS].
func (m *Mem) Rename(oldname, newname string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	oldDir, oldBase, err := m.parent("rename", oldname)
	if err != nil {
		return err
	}
	newDir, newBase, err := m.parent("rename", newname)
	if err != nil {
		return err
	}
	node := oldDir.current[oldBase]
	if node == nil {
		return pathError("rename", oldname, fs.ErrNotExist)
	}
	replaced := newDir.current[newBase]
	if replaced == node {
		return nil
	}
	if err := mayReplace(node, replaced); err != nil {
		return pathError("rename", newname, err)
	}
	if oldDir == newDir {
		newDir.do(dirOp{from: oldBase, to: newBase, node: node})
	} else {
		oldDir.do(dirOp{from: oldBase})
		newDir.do(dirOp{to: newBase, node: node})
	}
	if replaced != nil {
		m.dropLink(replaced)
	}
	return nil
}

func mayReplace(node, replaced *memNode) error {
	switch {
	case replaced == nil:
		return nil
	case replaced.dir != nil:
		return fs.ErrExist // as package os does, also for an empty directory
	case node.dir != nil:
		return syscall.ENOTDIR
	}
	return nil
}

// Link implements [FS].
func (m *Mem) Link(oldname, newname string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.find("link", oldname)
	if err != nil {
		return err
	}
	dir, base, err := m.parent("link", newname)
	switch {
	case err != nil:
		return err
	case node.dir != nil:
		return pathError("link", oldname, syscall.EPERM)
	case dir.current[base] != nil:
		return pathError("link", newname, fs.ErrExist)
	}
	dir.do(dirOp{to: base, node: node})
	node.links++
	return nil
}

// MkdirAll implements [FS].
func (m *Mem) MkdirAll(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := m.root.dir
	for _, part := range splitPath(dir) {
		node := at.current[part]
		if node == nil {
			node = newDirNode()
			node.links = 1
			at.do(dirOp{to: part, node: node})
		}
		if node.dir == nil {
			return pathError("mkdir", dir, syscall.ENOTDIR)
		}
		at = node.dir
	}
	return nil
}

// List implements [FS].
func (m *Mem) List(dir string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.findDir("list", dir)
	if err != nil {
		return nil, err
	}
	return sortedNames(node.dir.current), nil
}

// Stat implements [FS].
func (m *Mem) Stat(name string) (FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.find("stat", name)
	if err != nil {
		return FileInfo{}, err
	}
	info := FileInfo{Name: filepath.Base(filepath.Clean(name)), IsDir: node.dir != nil, Links: 1}
	if !info.IsDir {
		info.Size, info.Links = node.current.size, node.links
	}
	return info, nil
}

// SyncDir implements [FS].
func (m *Mem) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	node, err := m.findDir("sync", dir)
	if err != nil {
		return err
	}
	node.dir.sync()
	return nil
}

// DiskUsage implements [FS].
func (m *Mem) DiskUsage(path string) (DiskUsage, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.find("statfs", path); err != nil {
		return DiskUsage{}, err
	}
	return DiskUsage{TotalBytes: uint64(m.capacity), AvailBytes: uint64(m.freePages() * pageBytes), CopyOnWrite: m.cow}, nil
}

func (m *Mem) freePages() int64 {
	return max(0, m.capacity/pageBytes-m.usedPages)
}

// find returns the node of name.
func (m *Mem) find(op, name string) (*memNode, error) {
	node := m.root
	for _, part := range splitPath(name) {
		if node.dir == nil {
			return nil, pathError(op, name, syscall.ENOTDIR)
		}
		if node = node.dir.current[part]; node == nil {
			return nil, pathError(op, name, fs.ErrNotExist)
		}
	}
	return node, nil
}

func (m *Mem) findDir(op, name string) (*memNode, error) {
	node, err := m.find(op, name)
	if err == nil && node.dir == nil {
		err = pathError(op, name, syscall.ENOTDIR)
	}
	return node, err
}

// parent returns the directory that holds, or would hold, name.
func (m *Mem) parent(op, name string) (*memDir, string, error) {
	parts := splitPath(name)
	if len(parts) == 0 {
		return nil, "", pathError(op, name, fs.ErrInvalid)
	}
	base := parts[len(parts)-1]
	node, err := m.findDir(op, strings.Join(parts[:len(parts)-1], "/"))
	if err != nil {
		return nil, "", pathError(op, name, errors.Unwrap(err))
	}
	return node.dir, base, nil
}

func splitPath(name string) []string {
	name = strings.TrimPrefix(filepath.ToSlash(filepath.Clean("/"+name)), "/")
	if name == "" {
		return nil
	}
	return strings.Split(name, "/")
}

func pathError(op, path string, err error) error {
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// memLock is a held lock. A second Close releases nothing.
type memLock struct {
	fs   *Mem
	name string
}

// Lock implements [FS].
func (m *Mem) Lock(name string) (io.Closer, error) {
	f, err := m.openOrCreate(name)
	if err != nil {
		return nil, err
	}
	f.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	key := strings.Join(splitPath(name), "/")
	if m.locks[key] != nil {
		return nil, pathError("lock", name, ErrLocked)
	}
	lock := &memLock{fs: m, name: key}
	m.locks[key] = lock
	return lock, nil
}

func (m *Mem) openOrCreate(name string) (File, error) {
	f, err := m.OpenReadWrite(name)
	if errors.Is(err, fs.ErrNotExist) {
		return m.Create(name)
	}
	return f, err
}

// Close releases the lock.
func (l *memLock) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	if l.fs.locks[l.name] != l {
		return pathError("unlock", l.name, fs.ErrClosed)
	}
	delete(l.fs.locks, l.name)
	return nil
}
