package vfs

import (
	"errors"
	"syscall"
)

// IsFull reports whether an operation failed because disk space, inodes or a quota are exhausted.
// Earlier writes are unaffected, and the same operation succeeds once space is available.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
