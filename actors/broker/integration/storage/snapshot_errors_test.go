//go:build integration

package storage_test

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/wal/vfs"
)

// Goal: Dragonboat does not panic if the disk fails while it abandons a snapshot record. Method: a
// failed Stat makes it abandon one; then the sync after the removal fails, and the Stat after that.
func TestDiskErrorsWhileASnapshotRecordIsAbandoned(t *testing.T) {
	t.Parallel()
	fault := vfs.NewFault(vfs.NewMem(1))
	var failed atomic.Int32
	disk := unreadableFS{unreadableFS{fault, "finalDirExists", func() {}}, "MustRemoveTempDir", func() { failed.Add(1) }}
	b := brokertest.Start(t, brokertest.OnFS(disk), func(c *broker.Config) {
		c.RetainLogBytes, c.CheckpointInterval, c.ShutdownTimeout = 1, 20*time.Millisecond, time.Second
	})
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	brokertest.Eventually(t, func() bool {
		require.Zero(t, r.Produce("t", 0, brokertest.Batch("a")).ErrorCode)
		return failed.Load() >= 4
	})

	fault.Inject(vfs.Rule{Ops: vfs.OpRemove, Path: "*.generating", Err: syscall.EIO})
	cl := brokertest.Client(t, b)
	brokertest.Eventually(t, func() bool {
		cl.TryProduce(t.Context(), &kgo.Record{Topic: "t"}, nil)
		return len(b.Fatal()) > 0
	}, "a directory that cannot be removed ends the node")
	require.ErrorIs(t, <-b.Fatal(), syscall.EIO)
	require.Error(t, b.Close(t.Context()))
}
