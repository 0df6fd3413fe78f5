package main

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// diskSyncs returns the rate of sequential one-block fsyncs to a preallocated file. It is the upper
// bound for a writer that waits for each fsync.
func diskSyncs(ctx context.Context, dir string, d time.Duration) (perSecond float64, err error) {
	const block, blocks = 4 << 10, 1 << 10
	f, err := os.CreateTemp(dir, "syncs-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	if _, err := f.Write(make([]byte, block*blocks)); err != nil {
		return 0, err
	}
	if err := f.Sync(); err != nil {
		return 0, err
	}
	direct, err := os.OpenFile(f.Name(), os.O_WRONLY|syscall.O_DSYNC, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, direct.Close()) }()
	data, n, began := make([]byte, block), 0, time.Now()
	for ; time.Since(began) < d && ctx.Err() == nil; n++ {
		if _, err := direct.WriteAt(data, int64(n%blocks)*block); err != nil {
			return 0, err
		}
	}
	return float64(n) / time.Since(began).Seconds(), ctx.Err()
}
