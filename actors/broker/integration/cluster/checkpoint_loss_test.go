package cluster_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// startWithShortLogs starts three nodes with a topic "t" whose logs keep next to nothing of what
// their checkpoints have.
func startWithShortLogs(ctx context.Context, t *testing.T) *brokertest.Cluster {
	t.Helper()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		cfg.RetainLogBytes, cfg.CheckpointInterval = 1, 20*time.Millisecond
	})
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, 3, "t")
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	return c
}

// Goal: a node whose checkpoints are damaged or gone gets a new copy by itself if the others have
// everything, and its log alone is no reason to go on as if nothing were missing.
func TestNodeWithoutSoundCheckpointsStartsAnew(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startWithShortLogs(ctx, t)
	c.Stop(1) // it remembers from now on how far it was
	sound := brokertest.CaptureLog(&c.Configs[1])
	c.Start(1)
	acked := brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
	for _, ruin := range []func(cfg *broker.Config){
		func(cfg *broker.Config) {
			brokertest.CorruptFile(t, brokertest.NewestFile(t, cfg, "replicas/s[2-9]/r*/checkpoint/*"))
		},
		func(cfg *broker.Config) {
			brokertest.CorruptFile(t, brokertest.NewestFile(t, cfg, "replicas/s1/r*/checkpoint/*"))
		},
		func(cfg *broker.Config) { require.NoError(t, os.RemoveAll(filepath.Join(cfg.DataDir, "replicas"))) },
	} {
		require.Eventually(t, func() bool { return brokertest.Metric(t, c.Nodes[2], "chronik_raft_log_compactions_total") > 0 }, tier.Timeout, 10*time.Millisecond)
		c.Stop(2)
		ruin(&c.Configs[2])
		said := brokertest.CaptureLog(&c.Configs[2])
		c.Start(2)
		require.NotZero(t, said.Count("does not vote"))
		brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
		brokertest.ReadAll(ctx, t, c.Seeds(), acked)
		require.Zero(t, sound.Count("local Raft state is lost"), "what the new node was before does not count")
	}
}

// Goal: so does a node whose checkpoints held what a snapshot had brought: its log never had that, and
// Raft has thrown the snapshot away. Method: it takes no checkpoint of its own after it was filled.
func TestNodeWithoutWhatASnapshotBroughtStartsAnew(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c := startWithShortLogs(ctx, t)
	c.Stop(2)
	strip(t, c.Configs[2].DataDir, broker.IdentityFile)
	acked := brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
	c.Configs[2].CheckpointInterval = time.Hour
	c.Start(2)
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	c.Stop(2)
	brokertest.NewestFile(t, &c.Configs[2], "raft/*/*/*/snapshot-[2-9]-*/*/*.gbsnap")
	lost, err := filepath.Glob(filepath.Join(c.Configs[2].DataDir, "replicas/s[2-9]"))
	require.NoError(t, err)
	for _, dir := range lost {
		require.NoError(t, os.RemoveAll(dir))
	}
	said := brokertest.CaptureLog(&c.Configs[2])
	c.Start(2)
	brokertest.Eventually(t, func() bool { return said.Count("local Raft state is lost") > 0 }, "it notices")
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// Goal: a node whose checkpoint is damaged, and that finds no other node, says what is wrong, leaves
// the directory alone from then on, and goes on once a sound file is put back, in the same process.
func TestCheckpointsCanBePutBack(t *testing.T) {
	t.Parallel()
	for name, shard := range map[string]string{"metadata": "s1", "records": "s[2-9]"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := broker.Config{DataDir: t.TempDir()}
			start := func() *broker.Broker {
				return brokertest.Start(t, brokertest.OnFS(vfs.OS()), func(c *broker.Config) { c.DataDir = cfg.DataDir })
			}
			b := start()
			r := brokertest.Dial(t, b)
			r.CreateTopic("t", nil)
			require.Zero(t, r.Produce("t", 0, brokertest.Batch("a")).ErrorCode)
			brokertest.Stop(t, b)
			file := brokertest.NewestFile(t, &cfg, "replicas/"+shard+"/r*/checkpoint/*")
			sound, err := os.ReadFile(file)
			require.NoError(t, err)
			brokertest.CorruptFile(t, file)
			disk := vfs.NewFault(vfs.OS())
			cfg.FS = disk
			require.ErrorContains(t, brokertest.StartError(t, cfg), "corrupt")
			late := disk.Inject(vfs.Rule{Ops: vfs.OpMutating})
			require.NoError(t, os.WriteFile(file, sound, 0o600))
			b = start()
			require.NotEmpty(t, brokertest.Dial(t, b).Fetch("t", 0, 0, 0).RecordBatches)
			brokertest.Stop(t, b)
			require.Zero(t, late.Fired(), "writes of the node that had failed")
		})
	}
}

// Goal: a node forgets that files were missing once they are back: its replica may be moved away
// later, and files that nobody needs are no loss. Method: a note about one that is there.
func TestWhatWasPutBackIsForgotten(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func() *broker.Broker {
		return brokertest.Start(t, brokertest.OnFS(vfs.OS()), func(cfg *broker.Config) { cfg.DataDir = dir })
	}
	brokertest.Stop(t, start())
	path := filepath.Join(dir, broker.IdentityFile)
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	noted := bytes.Replace(raw, []byte(`"boots"`), []byte(`"unsound": {"shard": 1, "replica": 1, "what": "it is gone"}, "boots"`), 1)
	require.NotEqual(t, raw, noted)
	require.NoError(t, os.WriteFile(path, noted, 0o600))
	brokertest.Stop(t, start())
	raw, err = os.ReadFile(path)
	require.NoError(t, err)
	require.NotContains(t, string(raw), "unsound")
}
