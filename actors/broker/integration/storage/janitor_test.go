package storage_test

import (
	"io/fs"
	"path"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/wal/vfs"
)

// Goal: what is left of a replica that was given up and cannot be removed keeps no node down, and is removed by a later
// start at the latest. Method: a directory of a replica that no member has, and a file system on which it is never empty.
func TestGarbageThatStaysIsInNobodysWay(t *testing.T) {
	t.Parallel()
	disk := vfs.NewFault(vfs.NewMem(1))
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(disk)))
	const garbage = "/data/replicas/s3/r0" // no member has the id 0
	require.NoError(t, disk.MkdirAll(garbage))
	refusal := disk.Inject(vfs.Rule{Ops: vfs.OpRemove, Dir: garbage, Err: syscall.ENOTEMPTY})
	var said *brokertest.Log
	b := brokertest.Start(t, brokertest.OnFS(disk), func(cfg *broker.Config) { said = brokertest.CaptureLog(cfg) })
	require.Equal(t, 1, said.Count("cannot be removed now"))
	brokertest.Stop(t, b)
	refusal.Remove()
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(disk)))
	_, err := disk.Stat(garbage)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// Goal: what file systems and file managers leave in directories is none of the node's business, and keeps none from
// starting. Method: each directory of a node, before its first start and later, gets lost+found, which only root may
// list, and a file of the Finder's.
func TestForeignNamesAreLeftAlone(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	disk := vfs.NewFault(mem)
	disk.Inject(vfs.Rule{Ops: vfs.OpList | vfs.OpOpen, Path: "lost+found", Err: syscall.EACCES})
	var visit func(dir string)
	visit = func(dir string) {
		names, err := mem.List(dir)
		require.NoError(t, err)
		for _, name := range names {
			if info, err := mem.Stat(path.Join(dir, name)); err == nil && info.IsDir && name != "lost+found" {
				visit(path.Join(dir, name))
			}
		}
		require.NoError(t, mem.MkdirAll(path.Join(dir, "lost+found")))
		f, err := mem.Create(path.Join(dir, ".DS_Store"))
		require.NoError(t, err)
		f.Close()
	}
	require.NoError(t, mem.MkdirAll("/data"))
	for i := range int64(3) {
		visit("/data")
		b := brokertest.Start(t, brokertest.OnFS(disk))
		r := brokertest.Dial(t, b)
		if i == 0 {
			r.CreateTopic("t", nil)
		}
		require.Equal(t, i, r.Produce("t", 0, brokertest.Batch("x")).BaseOffset)
		require.NotEmpty(t, r.Fetch("t", 0, 0, 0).RecordBatches)
		brokertest.Stop(t, b)
	}
}
