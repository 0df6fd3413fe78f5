package replica

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"chronik/wal/checkpoint"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// IsDiskFull reports whether a checkpoint failed only because the disk was full. A failed fsync
// never qualifies, whatever its errno: earlier writes may be lost (R12).
func IsDiskFull(err error) bool { return vfs.IsFull(err) && IsRetryable(err) }

// IsRetryable reports whether a checkpoint failed with a file system error that lost no data, so
// that the next checkpoint may succeed.
func IsRetryable(err error) bool {
	var unsynced *checkpoint.SyncError
	var errno syscall.Errno
	return errors.As(err, &errno) && !errors.Is(err, partlog.ErrSync) && !errors.As(err, &unsynced)
}

// diskFullPause is the time between two attempts on a full disk.
const diskFullPause = time.Second

// AwaitSpace repeats try while it fails because the disk is full, until ctx is done. Exiting
// instead would make the node exit again on every start, and its data could never be deleted to
// free space.
func AwaitSpace(ctx context.Context, log *zerolog.Logger, try func() error) error {
	err := try()
	if !IsDiskFull(err) {
		return err
	}
	log.Warn().Err(err).Msg("disk is full; replica is waiting for free space to start")
	for IsDiskFull(err) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(diskFullPause):
			err = try()
		}
	}
	return err
}
