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

// IsDiskFull tells if a checkpoint failed only because the disk was full. An fsync that
// failed is something else, whatever it says: what was written before may be lost (R12).
func IsDiskFull(err error) bool { return vfs.IsFull(err) && IsRetryable(err) }

// IsRetryable tells if a checkpoint failed only because the disk did not do something. Nothing
// was lost by that, and the next one may succeed.
func IsRetryable(err error) bool {
	var unsynced *checkpoint.SyncError
	var errno syscall.Errno
	return errors.As(err, &errno) && !errors.Is(err, partlog.ErrSync) && !errors.As(err, &unsynced)
}

// diskFullPause is the time between two attempts on a full disk.
const diskFullPause = time.Second

// AwaitSpace repeats what the disk has no room for until it has, or ctx ends. Who ended the
// node for it would have it end again at each start, and nobody could delete anything there.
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
