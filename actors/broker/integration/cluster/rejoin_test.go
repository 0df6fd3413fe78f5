package cluster_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
	"chronik/wal"
	"chronik/wal/vfs"
)

// strip removes all but some files from the data directory of a node.
func strip(t *testing.T, dir string, keep ...string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, f := range files {
		if !strings.Contains(strings.Join(keep, " "), f.Name()) {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, f.Name())))
		}
	}
}

// fixedGossip gives each node a gossip address that it keeps, by which others can join it.
func fixedGossip(t *testing.T) func(*broker.Config) {
	return func(cfg *broker.Config) {
		if strings.HasSuffix(cfg.GossipAddr, ":0") {
			cfg.GossipAddr = brokertest.FreeAddr(t)
		}
	}
}

// startWithRecords starts three nodes with some records, and returns these as well.
func startWithRecords(ctx context.Context, t *testing.T) (*brokertest.Cluster, brokertest.Acked) {
	t.Helper()
	c := brokertest.StartCluster(t, 3, fixedGossip(t))
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, 3, "t")
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	return c, brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
}

// Goal: a node that comes back without its log has no vote, so that it cannot make a majority
// with one that was away: what the third one has acknowledged would be gone. Once that one is
// back, it gets a copy of everything by itself. Method: records that only the node has that
// starts last, and the one without a log.
func TestNodeWithoutItsLogHasNoVote(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, fixedGossip(t))
	ctx := brokertest.Context(t)
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, 3, "t")
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	c.Stop(2)
	acked := brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
	c.Stop(0)
	c.Stop(1)
	strip(t, c.Configs[1].DataDir, "node.json")
	forgetful, away := brokertest.CaptureLog(&c.Configs[1]), brokertest.CaptureLog(&c.Configs[2])
	c.Configs[1].Join = []string{c.Configs[0].GossipAddr, c.Configs[2].GossipAddr}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.Start(1, 2) })
	brokertest.Eventually(t, func() bool {
		return forgetful.Count("does not vote") > 0 && away.Count("waiting for a metadata leader") > 0
	})
	require.Zero(t, away.Count("this node leads the shard")+forgetful.Count("this node leads the shard"))
	c.Start(0)
	wg.Wait()
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
}

// Goal: a node that is alone and has lost its log does not start empty in silence.
func TestLoneNodeWithoutItsLogSaysSo(t *testing.T) {
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	b := brokertest.StartConfig(t, cfg)
	brokertest.Stop(t, b)
	require.NoError(t, os.RemoveAll(filepath.Join(cfg.DataDir, "wal")))
	for range 2 {
		_, err := broker.Start(t.Context(), cfg)
		var storage *broker.StorageError
		require.ErrorAs(t, err, &storage)
		require.ErrorContains(t, err, "the write-ahead log is missing")
	}
	require.DirExists(t, filepath.Join(cfg.DataDir, "replicas"), "nothing was removed")
}

// Goal: a node that is started on an older copy of its whole data directory, as from a backup,
// is found out by the others before it takes part in anything, and gets a new copy. Method: with
// a copy made between two starts, the metadata know the later one; one made while the node ran
// shows only in what its replicas have told since, which the others know also once they have
// started again.
func TestOlderDataDirectoryIsFoundOut(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, name := range []string{"copied while stopped", "copied while running", "copied while running, all have restarted"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			running := name != "copied while stopped"
			c := brokertest.StartCluster(t, 3, fixedGossip(t))
			ctx := brokertest.Context(t)
			brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, 3, "t")
			brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
			dir, backup := c.Configs[2].DataDir, filepath.Join(t.TempDir(), "backup")
			if !running {
				c.Stop(2)
			}
			brokertest.Eventually(t, func() bool { // files may go in the middle of it
				return os.RemoveAll(backup) == nil && os.CopyFS(backup, os.DirFS(dir)) == nil
			})
			if !running {
				c.Start(2)
				brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
			}
			acked := brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
			c.Stop(2)
			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.Rename(backup, dir))
			if strings.HasSuffix(name, "restarted") {
				c.Stop(0)
				c.Stop(1)
				c.Start(0, 1)
			}
			said := brokertest.CaptureLog(&c.Configs[2])
			c.Start(2)
			require.NotZero(t, said.Count("the data directory is an older copy"))
			old := said.Before("rejoining as a new member")
			require.NotEmpty(t, old)
			require.NotContains(t, old, "this node leads the shard")
			brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
			brokertest.ReadAll(ctx, t, c.Seeds(), acked)
		})
	}
}

// Goal: a node with a new disk takes the place of the one that had its name, which is its
// address if it was given none, without a command, but not of one that runs. Method: the data
// directories of two of three are emptied, one after the other; the named one comes back at
// another address. A fourth node then joins under the name of one that runs.
func TestNodeWithANewDiskTakesItsPlace(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		cfg.KafkaAddr = brokertest.FreeAddr(t)
		if cfg.GossipAddr != cfg.Join[0] {
			cfg.Name = "db-" + strings.ReplaceAll(cfg.GossipAddr, ":", "-")
		}
	})
	c.Configs[1].Name = ""
	ctx := brokertest.Context(t)
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, 3, "t")
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	acked := brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
	c.Stop(1) // it forgets its name
	c.Start(1)
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	for _, i := range []int{2, 1} {
		gone := c.Nodes[i].NodeID()
		c.Stop(i)
		strip(t, c.Configs[i].DataDir)
		if c.Configs[i].Name != "" {
			c.Configs[i].KafkaAddr = brokertest.FreeAddr(t)
		}
		c.Start(i)
		require.NotEqual(t, gone, c.Nodes[i].NodeID(), "ids are not given twice")
		brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	}
	c.Stop(0) // the new copies are whole
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
	c.Start(0)

	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Join, cfg.Name = c.Configs[0].Join, c.Configs[2].Name
	late := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, late)
	brokertest.Eventually(t, func() bool {
		named := 0
		for _, n := range brokertest.Status(ctx, t, late).Nodes {
			if n.Label == cfg.Name {
				named++
			}
		}
		return named == 2
	})
	require.Contains(t, brokertest.RejectedChange(ctx, t, late, adminapi.Change{Action: adminapi.ActionDrain, Node: cfg.Name}), "are both called "+cfg.Name)
	require.Len(t, brokertest.Status(ctx, t, late).Nodes, 4)
}

// Goal: nobody takes a sound node for one that has lost something, in whatever order nodes start.
// Method: the third node comes when the others have gone on for a while, so that it hears of
// them what they did not know when they started.
func TestSoundNodesAreNotSuspected(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	var said []*brokertest.Log
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		said = append(said, brokertest.CaptureLog(cfg))
	})
	ctx := brokertest.Context(t)
	brokertest.MustCreateTopic(ctx, t, brokertest.Client(t, c.Nodes[0]), 3, 3, "t")
	for last := range 3 {
		c.StopAll()
		c.Start((last+1)%3, (last+2)%3)
		brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
		c.Start(last)
		brokertest.AwaitHealthy(ctx, t, c.Nodes[last], 3)
	}
	for _, e := range said {
		require.Zero(t, e.Count(`"lost":`))
	}
}

// Goal: if most nodes have lost their logs at the same time, nobody guesses whether the last one
// has everything: all say which command decides it, and after that they get new copies by
// themselves. Method: two of three, and the command's function.
func TestMostNodesWithoutTheirLogsNeedADecision(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c, acked := startWithRecords(ctx, t)
	c.StopAll()
	said := brokertest.CaptureLog(&c.Configs[1])
	for _, i := range []int{1, 2} {
		require.NoError(t, os.RemoveAll(filepath.Join(c.Configs[i].DataDir, "wal")))
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.Start(1, 2) })
	alone, stop := context.WithCancel(ctx)
	left := make(chan error, 1)
	go func() {
		_, err := broker.Start(alone, c.Configs[0])
		left <- err
	}()
	brokertest.Eventually(t, func() bool { return said.Count("2 of the 3 nodes") > 0 })
	require.NotZero(t, said.Count("doctor recover-shard --all"))
	stop()
	require.Error(t, <-left)
	done, err := broker.RecoverShards(broker.RecoverOptions{FS: vfs.OS(), DataDir: c.Configs[0].DataDir})
	require.NoError(t, err)
	require.NotEmpty(t, done.Shards)
	c.Start(0)
	wg.Wait()
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// Goal: a node whose log is damaged gets a new copy by itself if the others have everything.
// Method: some bytes of the newest file that were synced for sure are others.
func TestNodeWithADamagedLogStartsAnew(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	c, acked := startWithRecords(ctx, t)
	c.Stop(2)
	dir := filepath.Join(c.Configs[2].DataDir, "wal")
	mark, err := wal.ReadMark(vfs.OS(), dir)
	require.NoError(t, err)
	f, err := os.OpenFile(filepath.Join(dir, fmt.Sprintf("%020d.wal", mark.File)), os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("damage"), 4096+300)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	said := brokertest.CaptureLog(&c.Configs[2])
	c.Start(2)
	require.NotZero(t, said.Count("does not vote"))
	brokertest.AwaitHealthy(ctx, t, c.Nodes[0], 3)
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}
