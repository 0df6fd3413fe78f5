package vfs

import (
	"io"
	"sync"
)

// gate admits the operations of a process that has not crashed.
type gate struct {
	mu         sync.RWMutex // held for reading during an operation, for writing in a crash
	generation int
}

// Boot returns the file system as one process sees it: after a crash or a kill, all its operations
// return [ErrCrashed]. The goroutines of a simulated crashed process cannot be stopped; on Mem
// itself they would keep renaming and removing files under the next process.
func (m *Mem) Boot() FS {
	m.life.mu.RLock()
	defer m.life.mu.RUnlock()
	return &bootFS{m: m, generation: m.life.generation}
}

// endLife invalidates the current Boot. The returned function admits the next process.
func (m *Mem) endLife() func() {
	m.life.mu.Lock()
	m.life.generation++
	return m.life.mu.Unlock
}

type bootFS struct {
	m          *Mem
	generation int
}

func alive[T any](b *bootFS, op func() (T, error)) (T, error) {
	b.m.life.mu.RLock()
	defer b.m.life.mu.RUnlock()
	if b.m.life.generation != b.generation {
		var none T
		return none, ErrCrashed
	}
	return op()
}

func (b *bootFS) do(op func() error) error {
	_, err := alive(b, func() (struct{}, error) { return struct{}{}, op() })
	return err
}

func (b *bootFS) Create(name string) (File, error) {
	return alive(b, func() (File, error) { return b.m.Create(name) })
}

func (b *bootFS) Open(name string) (File, error) {
	return alive(b, func() (File, error) { return b.m.Open(name) })
}

func (b *bootFS) OpenReadWrite(name string) (File, error) {
	return alive(b, func() (File, error) { return b.m.OpenReadWrite(name) })
}

func (b *bootFS) Remove(name string) error {
	return b.do(func() error { return b.m.Remove(name) })
}

func (b *bootFS) RemoveAll(name string) error {
	return b.do(func() error { return b.m.RemoveAll(name) })
}

func (b *bootFS) Rename(oldname, newname string) error {
	return b.do(func() error { return b.m.Rename(oldname, newname) })
}

func (b *bootFS) Link(oldname, newname string) error {
	return b.do(func() error { return b.m.Link(oldname, newname) })
}

func (b *bootFS) MkdirAll(dir string) error {
	return b.do(func() error { return b.m.MkdirAll(dir) })
}

func (b *bootFS) List(dir string) ([]string, error) {
	return alive(b, func() ([]string, error) { return b.m.List(dir) })
}

func (b *bootFS) Stat(name string) (FileInfo, error) {
	return alive(b, func() (FileInfo, error) { return b.m.Stat(name) })
}

func (b *bootFS) SyncDir(dir string) error {
	return b.do(func() error { return b.m.SyncDir(dir) })
}

func (b *bootFS) Lock(name string) (io.Closer, error) {
	return alive(b, func() (io.Closer, error) { return b.m.Lock(name) })
}

func (b *bootFS) DiskUsage(path string) (DiskUsage, error) {
	return alive(b, func() (DiskUsage, error) { return b.m.DiskUsage(path) })
}
