//go:build unix

package vfs

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// flock takes a whole-file lock that is released when its descriptor is closed. Unlike fcntl locks,
// it also excludes other descriptors of the same process.
func flock(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	switch {
	case errors.Is(err, unix.EWOULDBLOCK):
		return ErrLocked
	case errors.Is(err, unix.ENOLCK), errors.Is(err, errors.ErrUnsupported):
		return fmt.Errorf("%w: the file system does not support locks, so two processes could write the same files; mount it with locking enabled or use another file system", err)
	}
	return err
}

// linksOf returns a file's hard link count.
func linksOf(info os.FileInfo) int {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.IsDir() {
		return 1
	}
	return int(st.Nlink)
}
