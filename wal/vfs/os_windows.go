package vfs

import (
	"errors"
	"os"
)

// A node cannot run on Windows: the system calls that its storage needs are not implemented. These
// stubs exist because the client commands are built from the same packages.

// WritevAt implements File.
func (f *osFile) WritevAt([][]byte, int64) (int, error) { return 0, errors.ErrUnsupported }

func fdatasync(int) error { return errors.ErrUnsupported }

func syncAll(*os.File) error { return errors.ErrUnsupported }

func fallocate(int, int64) (bool, error) { return false, errors.ErrUnsupported }

func statfs(string) (DiskUsage, error) { return DiskUsage{}, errors.ErrUnsupported }

func flock(*os.File) error { return errors.ErrUnsupported }

func linksOf(os.FileInfo) int { return 1 }

type bypass struct{}

func (*bypass) close() error { return nil }

func remove(name string) error { return os.Remove(name) }

func removeAll(name string) error { return os.RemoveAll(name) }
