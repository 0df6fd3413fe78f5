package storage_test

import (
	"bytes"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// unreadableFS is a disk that cannot be read by one function, and serves all others.
type unreadableFS struct {
	vfs.FS
	function string
	then     func()
}

func (g unreadableFS) refuses() bool {
	if !bytes.Contains(debug.Stack(), []byte("."+g.function+"(")) {
		return false
	}
	g.then()
	return true
}

func (g unreadableFS) Stat(name string) (vfs.FileInfo, error) {
	if g.refuses() {
		return vfs.FileInfo{}, syscall.EIO
	}
	return g.FS.Stat(name)
}

func (g unreadableFS) List(dir string) ([]string, error) {
	if g.refuses() {
		return nil, syscall.EIO
	}
	return g.FS.List(dir)
}

func (g unreadableFS) Open(name string) (vfs.File, error) {
	f, err := g.FS.Open(name)
	return unreadableFile{f, g}, err
}

type unreadableFile struct {
	vfs.File
	disk unreadableFS
}

func (f unreadableFile) ReadAt(p []byte, off int64) (int, error) {
	if f.disk.refuses() {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, off)
}

// Goal: a disk that fails under Dragonboat's hands ends a start with the disk's error, not with a
// panic, and not never. Method: it fails for one function at a time; for good means that the log
// cannot be closed either.
func TestDiskThatFailsForRaftEndsTheStart(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk))
	brokertest.NewCanary(t, b).Check()
	brokertest.Stop(t, b)
	for _, c := range []struct {
		name, function string
		forGood        bool
	}{
		{"entries", "IterateEntries", false},
		{"snapshots", "processOrphans", false},
		{"directory", "NewNodeHost", false},
		{"directory and log", "NewNodeHost", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fault := vfs.NewFault(disk.Clone())
			err := brokertest.StartError(t, broker.Config{DataDir: "/data", ShutdownTimeout: time.Second, FS: unreadableFS{fault, c.function, func() {
				if c.forGood {
					fault.Inject(vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EIO})
				}
			}}})
			require.ErrorIs(t, err, syscall.EIO)
			require.ErrorAs(t, err, new(*broker.StorageError))
		})
	}
}
