package storage_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal"
	"chronik/wal/checkpoint"
	"chronik/wal/vfs"
)

// filesIn returns the paths of the files below dir with one of the suffixes.
func filesIn(t *testing.T, fsys vfs.FS, dir string, suffixes ...string) []string {
	t.Helper()
	var found []string
	names, err := fsys.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		p := path.Join(dir, name)
		info, err := fsys.Stat(p)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the node has just removed it
		}
		require.NoError(t, err)
		if info.IsDir {
			found = append(found, filesIn(t, fsys, p, suffixes...)...)
			continue
		}
		for _, suffix := range suffixes {
			if strings.HasSuffix(name, suffix) {
				found = append(found, p)
			}
		}
	}
	return found
}

// rewrite changes the content of a file durably.
func rewrite(t *testing.T, fsys vfs.FS, name string, change func(b []byte) []byte) {
	t.Helper()
	f, err := fsys.OpenReadWrite(name)
	require.NoError(t, err)
	size, err := f.Size()
	require.NoError(t, err)
	b := make([]byte, size)
	_, err = f.ReadAt(b, 0)
	require.NoError(t, err)
	b = change(b)
	require.NoError(t, f.Truncate(int64(len(b))))
	_, err = f.WriteAt(b, 0)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
}

func flipMiddle(b []byte) []byte {
	b[len(b)/2] ^= 1
	return b
}

// A node whose checkpoint is damaged, of whichever shard, does not start: the
// error names the file and is the storage's. The same for a state that is
// whole but cannot be decoded. A newer format is no damage.
func TestDamagedCheckpointIsRefused(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk))
	brokertest.NewCanary(t, b).Check()
	brokertest.Stop(t, b)
	files := filesIn(t, disk, "/data/replicas", ".full", ".delta")
	require.GreaterOrEqual(t, len(files), 3, "metadata, data and coordination shards")
	for _, file := range files {
		t.Run(file, func(t *testing.T) {
			refused := func(change func(b []byte) []byte) error {
				copied := disk.Clone()
				rewrite(t, copied, file, change)
				return brokertest.StartError(t, broker.Config{DataDir: "/data", FS: copied, ShutdownTimeout: time.Second})
			}
			var storage *broker.StorageError
			var damage *checkpoint.CorruptionError
			err := refused(flipMiddle)
			require.ErrorAs(t, err, &storage)
			require.ErrorAs(t, err, &damage)
			require.ErrorContains(t, err, file)

			var newer *checkpoint.VersionError
			err = refused(func(b []byte) []byte {
				binary.LittleEndian.PutUint16(b[8:], 99)
				binary.LittleEndian.PutUint32(b[60:], crc32.Checksum(b[:60], crc32.MakeTable(crc32.Castagnoli)))
				return b
			})
			require.ErrorAs(t, err, &newer)
			require.NotErrorAs(t, err, &storage)
			require.ErrorContains(t, err, "use a newer chronik")
		})
	}
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(disk)))
}

// Goal: a start that fails does not give its directory up while a replica is still at work in it, and
// does not wait for a disk that hangs either. Method: one replica's checkpoint is damaged, and is read
// once the reading of another's hangs.
func TestFailedStartKeepsADirectoryInUse(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk))
	brokertest.NewCanary(t, b).Check()
	brokertest.Stop(t, b)
	slow, damaged := filesIn(t, disk, "/data/replicas/s2", ".full")[0], filesIn(t, disk, "/data/replicas/s3", ".full")[0]
	rewrite(t, disk, damaged, flipMiddle)
	fault, hang := vfs.NewFault(disk), make(chan struct{})
	defer close(hang)
	hanging := fault.Inject(vfs.Rule{Ops: vfs.OpRead, Path: slow, Hang: hang})
	fault.Inject(vfs.Rule{Ops: vfs.OpRead, Path: damaged, Sleep: func() { <-hanging.Reached() }})
	require.ErrorContains(t, brokertest.StartError(t, broker.Config{DataDir: "/data", FS: fault, ShutdownTimeout: time.Second}), damaged)
	require.ErrorIs(t, brokertest.StartError(t, broker.Config{DataDir: "/data", FS: disk}), broker.ErrDataDirInUse)
}

// onLine is a log that does something at each line.
type onLine func(line []byte)

func (do onLine) Write(line []byte) (int, error) {
	do(line)
	return len(line), nil
}

// Goal: a stop ends, and says that it failed, if a failure halts Raft in the middle of it.
// Method: the disk fails at the log's last record.
func TestFailureDuringAStopEndsIt(t *testing.T) {
	t.Parallel()
	fault := vfs.NewFault(vfs.NewMem(1))
	b := brokertest.Start(t, brokertest.OnFS(fault), func(cfg *broker.Config) {
		cfg.Logger = zerolog.New(onLine(func(line []byte) {
			if bytes.Contains(line, []byte(`"step":"checkpoint"`)) { // the one before Raft's
				fault.Inject(vfs.Rule{Ops: vfs.OpWrite, Dir: "/data/wal", Err: syscall.EIO})
			}
		}))
	})
	closed := make(chan error, 1)
	go func() { closed <- b.Close(context.Background()) }()
	select {
	case err := <-closed:
		require.Error(t, err)
	case <-time.After(tier.Timeout):
		t.Fatal("the stop hangs")
	}
	require.ErrorIs(t, <-b.Fatal(), syscall.EIO)
}

// Damage in a part of the write-ahead log that was synced and that is read
// only after the start, when Raft delivers what no checkpoint holds, ends the
// node in its own way: neither is the damaged record served nor does Raft
// panic.
func TestDamagedLogIsFatal(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk))
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	for i := range 40 { // the log's first file has 1 MiB
		require.Zero(t, r.Produce("t", 0, brokertest.Batch(fmt.Sprintf("%d-%s", i, strings.Repeat("v", 100_000)))).ErrorCode)
	}
	copied := brokertest.Crash(t, b, disk)
	hit := false
	for _, file := range filesIn(t, copied, "/data/wal", "") {
		rewrite(t, copied, file, func(b []byte) []byte {
			if at := bytes.Index(b, []byte("3-vvvv")); at >= 0 && !hit {
				hit = true
				b[at+50_000] ^= 1
			}
			return b
		})
	}
	require.True(t, hit)
	err := brokertest.StartError(t, broker.Config{DataDir: "/data", FS: copied, ShutdownTimeout: time.Second})
	var storage *broker.StorageError
	var damage *wal.CorruptionError
	require.ErrorAs(t, err, &storage)
	require.ErrorAs(t, err, &damage)
	require.NotErrorIs(t, err, context.DeadlineExceeded)
}
