package raft

import (
	"errors"
	"io"
	"io/fs"
)

// Dragonboat tolerates some disk errors and panics on the others, on any of its goroutines. It logs
// the error first, but to a logger that all hosts of a process share. So each error carries the
// callback of its host.

// diskError wraps a disk error that is passed to Dragonboat.
type diskError struct {
	error
	onHalt func(error)
	absent bool // the file also counts as not existing, see isTempDir
}

// Is implements the interface of errors.Is.
func (e *diskError) Is(target error) bool { return e.absent && target == fs.ErrNotExist }

// Unwrap returns the disk's own error.
func (e *diskError) Unwrap() error { return e.error }

// fromDisk wraps an error before it is passed to Dragonboat. Expected errors such as io.EOF are not
// wrapped, because Dragonboat compares them.
func (h *Host) fromDisk(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		return err
	}
	return &diskError{error: err, onHalt: h.opts.OnHalt}
}

// haltFor calls OnHalt of each host whose disk error is among the causes of a panic.
func haltFor(causes []any) {
	for _, cause := range causes {
		err, _ := cause.(error)
		if disk, ok := errors.AsType[*diskError](err); ok && disk.onHalt != nil {
			disk.onHalt(disk.error)
		}
	}
}
