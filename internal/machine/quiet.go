package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	// quietTime is longer than ext4 waits before it discards freed blocks.
	quietTime  = 6 * time.Second
	quietLimit = 2 * time.Minute
	// quietFsync is longer than an idle disk takes to sync one block.
	quietFsync = 20 * time.Millisecond
	// quietFreed is how many bytes of memory and disk may be freed during quietTime.
	quietFreed = 64 << 20
)

// AwaitQuietDisk waits until fsyncs in dir have been fast for six seconds while little memory or
// disk space was freed. It returns false after two minutes. Freeing large files or much memory can
// stall a virtual disk for half a second at a time.
func AwaitQuietDisk(ctx context.Context, dir string) (quiet bool, err error) {
	return awaitQuietDisk(ctx, dir, quietTime, quietLimit)
}

func awaitQuietDisk(ctx context.Context, dir string, long, limit time.Duration) (quiet bool, err error) {
	f, err := os.CreateTemp(dir, "quiet-")
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	probe := time.NewTicker(10 * time.Millisecond)
	defer probe.Stop()
	block := make([]byte, 4<<10)
	began, before := time.Now(), freed()
	for since := began; time.Since(since) < long; {
		if time.Since(began) > limit {
			return false, nil
		}
		at := time.Now()
		if _, err := f.WriteAt(block, 0); err != nil {
			return false, err
		}
		if err := f.Sync(); err != nil {
			return false, fmt.Errorf("sync %s: %w", f.Name(), err)
		}
		took, now := time.Since(at), freed()
		if took > quietFsync || now > before+quietFreed {
			since, before = time.Now(), now
		}
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-probe.C:
		}
	}
	return true, nil
}

// freed returns the sum of free memory and of the bytes discarded on all disks since boot.
func freed() (sum int64) {
	if kb, _, ok := strings.Cut(field("/proc/meminfo", "MemFree"), " "); ok {
		n, _ := strconv.ParseInt(kb, 10, 64)
		sum = n << 10
	}
	for line := range strings.Lines(read("/proc/diskstats")) {
		// The 17th field counts discarded sectors of 512 bytes (Documentation/admin-guide/iostats.rst).
		if f := strings.Fields(line); len(f) > 16 {
			n, _ := strconv.ParseInt(f[16], 10, 64)
			sum += n << 9
		}
	}
	return sum
}
