package storage_test

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// Goal: one refused write costs no record: those that it had are in memory and in the log, and what it
// left behind does not hide them after a restart. Method: more records than memory is for, so that
// some are written to a segment before the next checkpoint; the disk takes a part of one such write.
func TestOneRefusedWriteCostsNoRecord(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewFault(vfs.NewMem(1))
	change := func(cfg *broker.Config) {
		cfg.CheckpointInterval, cfg.CheckpointBytes = 2*time.Second, 1<<40
		cfg.TailBytes, cfg.KeepBytes, cfg.KeepRunBytes = 8<<20, 1, 1
	}
	b := brokertest.Start(t, brokertest.OnFS(disk), change)
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	value, acked := strings.Repeat("v", 500_000), 0
	add := func() {
		require.Zero(t, r.Produce("t", 0, brokertest.Batch(value)).ErrorCode)
		acked++
	}
	for range 10 {
		add()
	}
	brokertest.Eventually(t, func() bool { return len(filesIn(t, disk, "/data/replicas", ".kept")) > 0 })
	refused := disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Path: "*.log", Times: 1, Torn: true, Err: syscall.EIO})
	for refused.Fired() == 0 {
		add()
	}
	brokertest.Stop(t, b) // with a checkpoint

	b = brokertest.Start(t, brokertest.OnFS(disk), change)
	defer brokertest.Stop(t, b)
	r = brokertest.Dial(t, b)
	for offset := range int64(acked) {
		got := r.Fetch("t", 0, offset, 0)
		require.Zero(t, got.ErrorCode, "offset %d of %d", offset, acked)
		require.Contains(t, string(got.RecordBatches), value, "offset %d of %d", offset, acked)
	}
}

// Goal: a spill file that cannot be read damages the partitions in there, and neither ends the node nor
// keeps it from starting. Method: refuse all reads of them between two checkpoints, and at a start.
func TestUnreadableSpillFileEndsNoNode(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	disk := vfs.NewFault(mem)
	change := func(cfg *broker.Config) { cfg.CheckpointInterval = 200 * time.Millisecond }
	b := brokertest.Start(t, brokertest.OnFS(disk), change)
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	spills := func() string {
		all := filesIn(t, disk, "/data/replicas", ".spill")
		return strings.Join(all, " ")
	}
	before := spills()
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("small")).ErrorCode)
	brokertest.Eventually(t, func() bool { return spills() != before })
	disk.Inject(vfs.Rule{Ops: vfs.OpRead, Path: "*.spill", Err: syscall.EIO})
	before = spills()
	require.Zero(t, r.Produce("t", 0, brokertest.Batch(strings.Repeat("v", 100_000))).ErrorCode)
	brokertest.Eventually(t, func() bool {
		select {
		case err := <-b.Fatal():
			require.NoError(t, err, "the node has ended")
		default:
		}
		return strings.Contains(brokertest.AwaitReady(t, b), "cannot be read") && spills() != before // the next checkpoint
	})
	_ = b.Close(context.Background())
	mem.Kill()

	b = brokertest.Start(t, brokertest.OnFS(disk), change)
	defer brokertest.Stop(t, b)
	brokertest.Dial(t, b).CreateTopic("sound", nil)
	require.Zero(t, brokertest.Dial(t, b).Produce("sound", 0, brokertest.Batch("x")).ErrorCode)
}

// Goal: what one replica cannot read it gets from the others. Method: as in
// TestDamagedReplicaIsRebuiltFromItsPeers, with a segment whose reads the disk refuses.
func TestUnreadableSegmentIsRebuiltFromPeers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.SegmentBytes, cfg.ScrubInterval = 128<<10, 200*time.Millisecond
		cfg.CheckpointInterval = 300 * time.Millisecond
	})
	ctx := brokertest.Context(t)
	acked := fillTopic(ctx, t, c, 3)
	c.Stop(0)
	disk := vfs.NewFault(vfs.OS())
	disk.Inject(vfs.Rule{Ops: vfs.OpRead, Path: segmentsOf(t, c.Configs[0].DataDir)[0], Err: syscall.EIO})
	c.Configs[0].FS = disk
	c.Start(0)
	brokertest.Eventually(t, func() bool { return brokertest.Metric(t, c.Nodes[0], "chronik_storage_repair_partitions_total") > 0 })
	require.Zero(t, brokertest.Metric(t, c.Nodes[0], "chronik_storage_damaged_partitions"))
	c.Stop(2)
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}
