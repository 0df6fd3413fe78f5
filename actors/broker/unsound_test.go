package broker_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/actors/broker"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// newestFile returns the last file that a pattern matches in a node's data directory.
func newestFile(t *testing.T, cfg *broker.Config, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(cfg.DataDir, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, found, pattern)
	return found[len(found)-1]
}

// harm changes a byte in the middle of a file.
func harm(t *testing.T, path string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	raw[len(raw)/2] ^= 0x10
	require.NoError(t, os.WriteFile(path, raw, 0o600))
}

// startTrioWithShortLogs starts three nodes with a topic "t" whose logs keep next to nothing of what
// their checkpoints have.
func startTrioWithShortLogs(ctx context.Context, t *testing.T) *trio {
	t.Helper()
	c := startTrioWith(t, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		cfg.RetainLogBytes, cfg.CheckpointInterval = 1, 20*time.Millisecond
	})
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, 3, nil, "t")
	require.NoError(t, err)
	whole(ctx, t, c.b[0], 3)
	return c
}

// Goal: a node whose checkpoints are damaged or gone gets a new copy by itself if the others have
// everything, and its log alone is no reason to go on as if nothing were missing.
func TestNodeWithoutSoundCheckpointsStartsAnew(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := startTrioWithShortLogs(ctx, t)
	c.stop(1) // it remembers from now on how far it was
	sound := listen(&c.cfgs[1])
	c.start(1)
	acked := produceTo(ctx, t, c.seeds(), 100)
	for _, ruin := range []func(cfg *broker.Config){
		func(cfg *broker.Config) { harm(t, newestFile(t, cfg, "replicas/s[2-9]/r*/checkpoint/*")) },
		func(cfg *broker.Config) { harm(t, newestFile(t, cfg, "replicas/s1/r*/checkpoint/*")) },
		func(cfg *broker.Config) { require.NoError(t, os.RemoveAll(filepath.Join(cfg.DataDir, "replicas"))) },
	} {
		require.Eventually(t, func() bool { return metric(t, c.b[2], "chronik_raft_log_compactions_total") > 0 }, patience, 10*time.Millisecond)
		c.stop(2)
		ruin(&c.cfgs[2])
		said := listen(&c.cfgs[2])
		c.start(2)
		require.NotZero(t, said.count("does not vote"))
		whole(ctx, t, c.b[0], 3)
		readAll(ctx, t, c.seeds(), acked)
		require.Zero(t, sound.count("it has lost"), "what the new node was before does not count")
	}
}

// Goal: so does a node whose checkpoints held what a snapshot had brought: its log never had that, and
// Raft has thrown the snapshot away. Method: it takes no checkpoint of its own after it was filled.
func TestNodeWithoutWhatASnapshotBroughtStartsAnew(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := startTrioWithShortLogs(ctx, t)
	c.stop(2)
	strip(t, c.cfgs[2].DataDir, broker.IdentityFile)
	acked := produceTo(ctx, t, c.seeds(), 100)
	c.cfgs[2].CheckpointInterval = time.Hour
	c.start(2)
	whole(ctx, t, c.b[0], 3)
	c.stop(2)
	newestFile(t, &c.cfgs[2], "raft/*/*/*/snapshot-[2-9]-*/*/*.gbsnap")
	lost, err := filepath.Glob(filepath.Join(c.cfgs[2].DataDir, "replicas/s[2-9]"))
	require.NoError(t, err)
	for _, dir := range lost {
		require.NoError(t, os.RemoveAll(dir))
	}
	said := listen(&c.cfgs[2])
	c.start(2)
	eventually(t, func() bool { return said.count("it has lost") > 0 }, "it notices")
	readAll(ctx, t, c.seeds(), acked)
}

// Goal: a node whose checkpoint is damaged, and that finds no other node, says what is wrong, leaves
// the directory alone from then on, and goes on once a sound file is put back, in the same process.
func TestCheckpointsCanBePutBack(t *testing.T) {
	t.Parallel()
	for name, shard := range map[string]string{"metadata": "s1", "records": "s[2-9]"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := broker.Config{DataDir: t.TempDir()}
			start := func() *broker.Broker { return startOn(t, vfs.OS(), func(c *broker.Config) { c.DataDir = cfg.DataDir }) }
			b := start()
			r := dial(t, b)
			createTopic(t, r, "t", nil)
			require.Zero(t, produceOne(r, "t", 0, records("a")).ErrorCode)
			closeBroker(t, b)
			file := newestFile(t, &cfg, "replicas/"+shard+"/r*/checkpoint/*")
			sound, err := os.ReadFile(file)
			require.NoError(t, err)
			harm(t, file)
			disk := vfs.NewFault(vfs.OS())
			cfg.FS = disk
			require.ErrorContains(t, startFails(t, cfg), "damaged")
			late := disk.Inject(vfs.Rule{Ops: vfs.OpMutating})
			require.NoError(t, os.WriteFile(file, sound, 0o600))
			b = start()
			require.NotEmpty(t, fetchOne(dial(t, b), "t", 0, 0, 0).RecordBatches)
			closeBroker(t, b)
			require.Zero(t, late.Fired(), "writes of the node that had failed")
		})
	}
}

// Goal: a node forgets that files were missing once they are back: its replica may be moved away
// later, and files that nobody needs are no loss. Method: a note about one that is there.
func TestWhatWasPutBackIsForgotten(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func() *broker.Broker { return startOn(t, vfs.OS(), func(cfg *broker.Config) { cfg.DataDir = dir }) }
	closeBroker(t, start())
	path := filepath.Join(dir, broker.IdentityFile)
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	noted := bytes.Replace(raw, []byte(`"boots"`), []byte(`"unsound": {"shard": 1, "replica": 1, "what": "it is gone"}, "boots"`), 1)
	require.NotEqual(t, raw, noted)
	require.NoError(t, os.WriteFile(path, noted, 0o600))
	closeBroker(t, start())
	raw, err = os.ReadFile(path)
	require.NoError(t, err)
	require.NotContains(t, string(raw), "unsound")
}
