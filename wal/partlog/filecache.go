package partlog

import (
	"cmp"
	"sync"
	"sync/atomic"

	"chronik/wal/vfs"
)

// Defaults of [NewFileCache].
const (
	DefaultMaxFiles      = 512
	DefaultMaxIndexBytes = 64 << 20
)

// FileCache keeps the most recently used files of a node's stores open, with their loaded indexes.
// Files are opened on first use. Only files in use can exceed the descriptor limit: one for each
// read in progress, and those that a flush has written but not yet synced. Goroutine-safe. Its lock
// is a leaf: nothing is called while it is held, not even a file operation.
type FileCache struct {
	maxFiles      int
	maxIndexBytes int64
	storeIDs      atomic.Uint64

	mu         sync.Mutex
	files      map[fileKey]*cachedFile
	lru        cachedFile // ring: lru.next is the most, lru.prev the least recently used
	indexBytes int64
}

// NewFileCache returns a cache of at most maxFiles open files (0 means
// DefaultMaxFiles) and DefaultMaxIndexBytes of index memory.
func NewFileCache(maxFiles int) *FileCache {
	maxFiles = cmp.Or(maxFiles, DefaultMaxFiles)
	c := &FileCache{
		maxFiles:      maxFiles,
		maxIndexBytes: DefaultMaxIndexBytes,
		files:         make(map[fileKey]*cachedFile),
	}
	c.lru.next, c.lru.prev = &c.lru, &c.lru
	return c
}

// Open returns the number of files in the cache.
func (c *FileCache) Open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.files)
}

// fileKey identifies a partition's segment or a spill file. Spill files have partition
// spillPartition and their number as base.
type fileKey struct {
	store, partition uint64
	base             int64
	compacted        compacted
	kept             bool
}

const spillPartition = ^uint64(0)

// cachedFile is an open segment or spill file.
type cachedFile struct {
	key  fileKey
	path string

	once sync.Once // opens
	f    vfs.File
	err  error

	indexMu sync.Mutex // one index load at a time; held while reading the file
	index   atomic.Pointer[segIndex]

	// Guarded by the cache's lock.
	prev, next *cachedFile
	refs       int
	removed    bool  // not in the cache any more: closed with the last reference
	cost       int64 // index bytes
}

// acquire returns the file, opening it if needed. The caller must release it.
func (c *FileCache) acquire(s *Store, key fileKey) (*cachedFile, error) {
	c.mu.Lock()
	e := c.files[key]
	var victims []*cachedFile
	if e == nil {
		e = &cachedFile{key: key}
		victims = c.insert(e)
	} else {
		c.touch(e)
	}
	e.refs++
	c.mu.Unlock()
	closeAll(victims)
	e.once.Do(func() {
		e.path = s.path(key)
		e.f, e.err = s.openFile(key, e.path)
	})
	if e.err != nil {
		err := e.err
		c.remove(e)
		c.release(e)
		return nil, err
	}
	return e, nil
}

// adopt puts a file that was just created into the cache, instead of any
// older one under the key. The caller must release it.
func (c *FileCache) adopt(key fileKey, path string, f vfs.File) *cachedFile {
	e := &cachedFile{key: key, path: path, f: f, refs: 1}
	e.once.Do(func() {})
	c.mu.Lock()
	old := c.files[key]
	c.mu.Unlock()
	if old != nil {
		c.remove(old)
	}
	c.mu.Lock()
	victims := c.insert(e)
	c.mu.Unlock()
	closeAll(victims)
	return e
}

// pin adds a reference to a file that the caller holds already.
func (c *FileCache) pin(e *cachedFile) {
	c.mu.Lock()
	e.refs++
	c.mu.Unlock()
}

// release gives a reference back.
func (c *FileCache) release(e *cachedFile) {
	c.mu.Lock()
	e.refs--
	var victims []*cachedFile
	switch {
	case e.refs > 0:
	case e.removed:
		victims = append(victims, e)
	default:
		victims = c.evict()
	}
	c.mu.Unlock()
	closeAll(victims)
}

// setIndex makes x the index of e, which the caller holds, and accounts for its memory.
func (c *FileCache) setIndex(e *cachedFile, x *segIndex) {
	e.index.Store(x)
	cost := x.memory()
	c.mu.Lock()
	var victims []*cachedFile
	if !e.removed {
		c.indexBytes += cost - e.cost
		e.cost = cost
		victims = c.evict()
	}
	c.mu.Unlock()
	closeAll(victims)
}

// removeMatching forgets all files for which match is true. They are closed
// when their last user is done.
func (c *FileCache) removeMatching(match func(fileKey) bool) {
	var victims []*cachedFile
	c.mu.Lock()
	for key, e := range c.files {
		if match(key) {
			victims = c.unlink(e, victims)
		}
	}
	c.mu.Unlock()
	closeAll(victims)
}

// removeKey forgets one file.
func (c *FileCache) removeKey(key fileKey) {
	c.mu.Lock()
	e := c.files[key]
	c.mu.Unlock()
	if e != nil {
		c.remove(e)
	}
}

func (c *FileCache) remove(e *cachedFile) {
	c.mu.Lock()
	victims := c.unlink(e, nil)
	c.mu.Unlock()
	closeAll(victims)
}

// insert adds e as the most recently used file and returns what to close.
func (c *FileCache) insert(e *cachedFile) []*cachedFile {
	c.files[e.key] = e
	e.prev, e.next = &c.lru, c.lru.next
	e.prev.next, e.next.prev = e, e
	e.refs++ // so that it is not evicted itself
	victims := c.evict()
	e.refs--
	return victims
}

func (c *FileCache) touch(e *cachedFile) {
	if c.lru.next == e {
		return
	}
	e.prev.next, e.next.prev = e.next, e.prev
	e.prev, e.next = &c.lru, c.lru.next
	e.prev.next, e.next.prev = e, e
}

// evict takes the least recently used files that are not in use out of the
// cache until it is within its bounds.
func (c *FileCache) evict() (victims []*cachedFile) {
	for e := c.lru.prev; e != &c.lru && (len(c.files) > c.maxFiles || c.indexBytes > c.maxIndexBytes); {
		prev := e.prev
		if e.refs == 0 {
			victims = c.unlink(e, victims)
		}
		e = prev
	}
	return victims
}

// unlink takes e out of the cache, and appends it to victims if it is not in use.
func (c *FileCache) unlink(e *cachedFile, victims []*cachedFile) []*cachedFile {
	if e.removed {
		return victims
	}
	e.removed = true
	if c.files[e.key] == e {
		delete(c.files, e.key)
	}
	e.prev.next, e.next.prev = e.next, e.prev
	c.indexBytes -= e.cost
	if e.refs == 0 {
		victims = append(victims, e)
	}
	return victims
}

func closeAll(files []*cachedFile) {
	for _, e := range files {
		e.close()
	}
}

func (e *cachedFile) close() {
	if e.f != nil {
		e.f.Close()
	}
}
