package broker_test

import (
	"bytes"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// grudging is a disk that cannot be read by one function, and serves all others.
type grudging struct {
	vfs.FS
	function string
	then     func()
}

func (g grudging) refuses() bool {
	if !bytes.Contains(debug.Stack(), []byte("."+g.function+"(")) {
		return false
	}
	g.then()
	return true
}

func (g grudging) Stat(name string) (vfs.FileInfo, error) {
	if g.refuses() {
		return vfs.FileInfo{}, syscall.EIO
	}
	return g.FS.Stat(name)
}

func (g grudging) List(dir string) ([]string, error) {
	if g.refuses() {
		return nil, syscall.EIO
	}
	return g.FS.List(dir)
}

func (g grudging) Open(name string) (vfs.File, error) {
	f, err := g.FS.Open(name)
	return grudgingFile{f, g}, err
}

type grudgingFile struct {
	vfs.File
	disk grudging
}

func (f grudgingFile) ReadAt(p []byte, off int64) (int, error) {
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
	b := startOn(t, disk, nil)
	newWitness(t, b).serves()
	closeBroker(t, b)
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
			err := startFails(t, broker.Config{DataDir: "/data", ShutdownTimeout: time.Second, FS: grudging{fault, c.function, func() {
				if c.forGood {
					fault.Inject(vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EIO})
				}
			}}})
			require.ErrorIs(t, err, syscall.EIO)
			require.ErrorAs(t, err, new(*broker.StorageError))
		})
	}
}
