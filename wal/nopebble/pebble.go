package pebble

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/vfs"
)

// ErrLeftOut is what Open returns, and everything else that returns an error.
var ErrLeftOut = errors.New("pebble is not linked into this binary")

// ErrNotFound is compared with by Dragonboat; nothing returns it.
var ErrNotFound = errors.New("pebble: not found")

// Open returns ErrLeftOut.
func Open(string, *Options) (*DB, error) { return nil, ErrLeftOut }

// DB is never opened, so its methods are never called.
type DB struct{}

// Apply returns ErrLeftOut.
func (*DB) Apply(*Batch, *WriteOptions) error { return ErrLeftOut }

// Close returns ErrLeftOut.
func (*DB) Close() error { return ErrLeftOut }

// Compact returns ErrLeftOut.
func (*DB) Compact(_, _ []byte, _ bool) error { return ErrLeftOut }

// Delete returns ErrLeftOut.
func (*DB) Delete([]byte, *WriteOptions) error { return ErrLeftOut }

// Get returns ErrLeftOut.
func (*DB) Get([]byte) ([]byte, io.Closer, error) { return nil, nil, ErrLeftOut }

// Metrics returns nothing measured.
func (*DB) Metrics() *Metrics { return &Metrics{Levels: make([]LevelMetrics, 1)} }

// NewBatch returns a batch that takes nothing.
func (*DB) NewBatch() *Batch { return new(Batch) }

// NewIter returns an iterator that has failed.
func (*DB) NewIter(*IterOptions) *Iterator { return new(Iterator) }

// Set returns ErrLeftOut.
func (*DB) Set(_, _ []byte, _ *WriteOptions) error { return ErrLeftOut }

// Batch takes nothing.
type Batch struct{}

// Close returns ErrLeftOut.
func (*Batch) Close() error { return ErrLeftOut }

// Count returns 0.
func (*Batch) Count() uint32 { return 0 }

// Delete returns ErrLeftOut.
func (*Batch) Delete([]byte, *WriteOptions) error { return ErrLeftOut }

// DeleteRange returns ErrLeftOut.
func (*Batch) DeleteRange(_, _ []byte, _ *WriteOptions) error { return ErrLeftOut }

// Set returns ErrLeftOut.
func (*Batch) Set(_, _ []byte, _ *WriteOptions) error { return ErrLeftOut }

// Iterator has failed from the start.
type Iterator struct{}

// Close returns ErrLeftOut.
func (*Iterator) Close() error { return ErrLeftOut }

// Error returns ErrLeftOut.
func (*Iterator) Error() error { return ErrLeftOut }

// Key returns nil.
func (*Iterator) Key() []byte { return nil }

// Next returns false.
func (*Iterator) Next() bool { return false }

// SeekGE returns false.
func (*Iterator) SeekGE([]byte) bool { return false }

// Valid returns false.
func (*Iterator) Valid() bool { return false }

// Value returns nil.
func (*Iterator) Value() []byte { return nil }

// What follows are the settings and events that Dragonboat fills in before it
// calls Open.
type (
	// Options has the fields that Dragonboat sets.
	Options struct {
		Cache                       *Cache
		EventListener               EventListener
		FS                          vfs.FS
		L0CompactionFileThreshold   int
		L0StopWritesThreshold       int
		LBaseMaxBytes               int64
		Levels                      []LevelOptions
		Logger                      Logger
		MaxManifestFileSize         int64
		MemTableSize                int
		MemTableStopWritesThreshold int
		WALDir                      string
	}
	// LevelOptions are those of one level.
	LevelOptions struct {
		BlockSize      int
		Compression    Compression
		TargetFileSize int64
	}
	// Compression is how blocks are compressed.
	Compression int
	// IterOptions are those of an iterator.
	IterOptions struct{}
	// WriteOptions are those of a write.
	WriteOptions struct{ Sync bool }
	// EventListener would receive events; there are none.
	EventListener struct {
		CompactionEnd func(CompactionInfo)
		FlushEnd      func(FlushInfo)
		WALCreated    func(WALCreateInfo)
	}
	// CompactionInfo describes a compaction.
	CompactionInfo struct{}
	// FlushInfo describes a flush.
	FlushInfo struct{}
	// WALCreateInfo describes a new log.
	WALCreateInfo struct{}
	// Metrics are what DB.Metrics returns.
	Metrics struct {
		Levels   []LevelMetrics
		MemTable struct{ Size uint64 }
	}
	// LevelMetrics are those of one level.
	LevelMetrics struct{ Sublevels int32 }
	// Logger would receive log messages; there are none.
	Logger interface {
		Infof(format string, args ...any)
		Fatalf(format string, args ...any)
	}
	// Cache holds nothing.
	Cache struct{}
)

// NoCompression leaves blocks as they are.
const NoCompression Compression = 0

// DefaultLogger is silent.
var DefaultLogger Logger = silent{}

type silent struct{}

func (silent) Infof(string, ...any)  {}
func (silent) Fatalf(string, ...any) {}

// NewCache returns a cache that holds nothing.
func NewCache(int64) *Cache { return new(Cache) }

// Unref does nothing: there is nothing to release.
func (*Cache) Unref() {}
