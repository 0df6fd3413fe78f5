//go:build integration

package storage_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/node/datadir"
	"chronik/wal/vfs"
)

// Goal: a single node whose checkpoint is corrupt or missing, and whose log no longer has the shard's
// history, starts after a repair. The other shard keeps its records, and the reset needs consent.
func TestRepairResetsOnlyTheCorruptShard(t *testing.T) {
	t.Parallel()
	for name, ruin := range map[string]func(t testing.TB, file string){
		"corrupt": brokertest.CorruptFile,
		"missing": func(t testing.TB, file string) { require.NoError(t, os.RemoveAll(filepath.Dir(file))) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := broker.Config{DataDir: t.TempDir()}
			start := func() *broker.Broker {
				return brokertest.Start(t, brokertest.OnFS(vfs.OS()), func(c *broker.Config) {
					c.DataDir, c.DataShardsPerNode, c.RetainLogBytes, c.CheckpointInterval = cfg.DataDir, 2, 1, 20*time.Millisecond
				})
			}
			b := start()
			r := brokertest.Dial(t, b)
			r.CreateTopics(brokertest.NewTopic("t", 2, nil))
			logFiles, err := filepath.Glob(filepath.Join(cfg.DataDir, "wal", "0*"))
			require.NoError(t, err)
			written, value := int64(0), strings.Repeat("a", 100<<10)
			brokertest.Eventually(t, func() bool {
				for p := range int32(2) {
					require.Zero(t, r.Produce("t", p, brokertest.Batch(value)).ErrorCode)
				}
				written++
				_, err := os.Stat(logFiles[0])
				return os.IsNotExist(err)
			}, "the first log file is released")
			shards := brokertest.Status(t.Context(), t, b).Shards
			brokertest.Stop(t, b)
			ruin(t, brokertest.NewestFile(t, &cfg, fmt.Sprintf("replicas/s%d/r*/checkpoint/*", shards[len(shards)-1].ID)))
			require.Error(t, brokertest.StartError(t, cfg))

			opts := datadir.RepairOptions{FS: vfs.OS(), DataDir: cfg.DataDir}
			_, err = datadir.RepairCheckpoints(opts)
			require.ErrorIs(t, err, datadir.ErrDataLoss)
			require.Error(t, brokertest.StartError(t, cfg))
			opts.AcceptDataLoss = true
			plan, err := datadir.RepairCheckpoints(opts)
			require.NoError(t, err)
			require.Len(t, plan, 1)
			require.Equal(t, []string{"t-1"}, plan[0].Lost)

			for restarts := range int64(2) {
				b = start()
				r = brokertest.Dial(t, b)
				for p, end := range []int64{written, 0} {
					brokertest.Eventually(t, func() bool { return r.Fetch("t", int32(p), 0, 0).ErrorCode == 0 })
					require.Equal(t, end+restarts, r.Fetch("t", int32(p), 0, 0).HighWatermark)
					brokertest.Eventually(t, func() bool { return r.Produce("t", int32(p), brokertest.Batch("b")).ErrorCode == 0 })
				}
				brokertest.Stop(t, b)
			}
			require.DirExists(t, plan[0].Kept)
		})
	}
}
