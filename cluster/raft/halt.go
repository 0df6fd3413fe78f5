package raft

import (
	"errors"
	"io"
	"io/fs"
)

// Dragonboat bears some errors of the disk and panics over the others, on any of its goroutines. It
// logs the error first, but to a logger that all hosts of a process share. So each error takes along
// whom to tell.

// diskError is an error of the disk on its way through Dragonboat.
type diskError struct {
	error
	onHalt func(error)
}

// Unwrap returns the disk's own error.
func (e *diskError) Unwrap() error { return e.error }

// fromDisk marks an error that Dragonboat is about to get. Those that are answers stay as they
// are: it compares them.
func (h *Host) fromDisk(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		return err
	}
	return &diskError{err, h.opts.OnHalt}
}

// haltFor tells a host's owner if one of the causes of a panic is that host's disk.
func haltFor(causes []any) {
	for _, cause := range causes {
		err, _ := cause.(error)
		if disk, ok := errors.AsType[*diskError](err); ok && disk.onHalt != nil {
			disk.onHalt(disk.error)
		}
	}
}
