// Package vfs replaces Pebble's vfs package. It declares the file system interface that
// Dragonboat's adapter implements.
package vfs

import (
	"io"
	"os"
)

// File is an open file.
type File interface {
	io.Closer
	io.Reader
	io.ReaderAt
	io.Writer
	Stat() (os.FileInfo, error)
	Sync() error
}

// OpenOption changes a file that was just opened.
type OpenOption interface{ Apply(File) }

// DiskUsage is in bytes.
type DiskUsage struct{ AvailBytes, TotalBytes, UsedBytes uint64 }

// FS is a file system; Dragonboat implements it, but it is never called.
type FS interface {
	Create(name string) (File, error)
	Open(name string, opts ...OpenOption) (File, error)
}
