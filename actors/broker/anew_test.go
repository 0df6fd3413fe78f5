package broker_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
	"chronik/wal"
	"chronik/wal/vfs"
)

// ear is a node's log in which a test waits for lines.
type ear struct {
	mu    sync.Mutex
	lines []string
}

// Write implements io.Writer.
func (e *ear) Write(line []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lines = append(e.lines, string(line))
	return len(line), nil
}

// count returns how many lines have a text in them.
func (e *ear) count(text string) (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.lines {
		if strings.Contains(l, text) {
			n++
		}
	}
	return n
}

// before returns what came before the first line with a text in it.
func (e *ear) before(text string) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	first := slices.IndexFunc(e.lines, func(l string) bool { return strings.Contains(l, text) })
	return strings.Join(e.lines[:max(first, 0)], "")
}

// listen has a node tell its log to an ear as well.
func listen(cfg *broker.Config) *ear {
	e := new(ear)
	cfg.Logger = zerolog.New(e).Level(zerolog.InfoLevel)
	return e
}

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

// produceTo has a topic t take records and returns what was acknowledged.
func produceTo(ctx context.Context, t *testing.T, seeds kgo.Opt, n int) map[spot]string {
	t.Helper()
	cl, err := newClient(seeds, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	acked := make(map[spot]string)
	for i := range n {
		r := &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}
		require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
		acked[spot{r.Partition, r.Offset}] = string(r.Value)
	}
	return acked
}

// whole waits until a cluster has its nodes, no more and no less, and no problems.
func whole(ctx context.Context, t *testing.T, b *broker.Broker, nodes int) {
	t.Helper()
	var problems []string
	eventually(t, func() bool {
		c := status(ctx, t, b)
		problems = c.Problems
		return len(c.Nodes) == nodes && len(problems) == 0
	}, "%v", &problems)
}

// fixedGossip gives each node a gossip address that it keeps, by which others can join it.
func fixedGossip(t *testing.T) func(*broker.Config) {
	return func(cfg *broker.Config) {
		if strings.HasSuffix(cfg.GossipAddr, ":0") {
			cfg.GossipAddr = freePort(t)
		}
	}
}

// filledTrio starts three nodes with some records, and returns these as well.
func filledTrio(ctx context.Context, t *testing.T) (*trio, map[spot]string) {
	t.Helper()
	c := startTrioWith(t, fixedGossip(t))
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, 3, nil, "t")
	require.NoError(t, err)
	whole(ctx, t, c.b[0], 3)
	return c, produceTo(ctx, t, c.seeds(), 100)
}

// Goal: a node that comes back without its log has no vote, so that it cannot make a majority
// with one that was away: what the third one has acknowledged would be gone. Once that one is
// back, it gets a copy of everything by itself. Method: records that only the node has that
// starts last, and the one without a log.
func TestNodeWithoutItsLogHasNoVote(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrioWith(t, fixedGossip(t))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, 3, nil, "t")
	require.NoError(t, err)
	whole(ctx, t, c.b[0], 3)
	c.stop(2)
	acked := produceTo(ctx, t, c.seeds(), 100)
	c.stop(0)
	c.stop(1)
	strip(t, c.cfgs[1].DataDir, "node.json")
	forgetful, away := listen(&c.cfgs[1]), listen(&c.cfgs[2])
	c.cfgs[1].Join = []string{c.cfgs[0].GossipAddr, c.cfgs[2].GossipAddr}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.start(1, 2) })
	eventually(t, func() bool {
		return forgetful.count("does not vote") > 0 && away.count("waiting for a leader of the cluster's metadata") > 0
	})
	require.Zero(t, away.count("this node leads the shard")+forgetful.count("this node leads the shard"))
	c.start(0)
	wg.Wait()
	readAll(ctx, t, c.seeds(), acked)
	whole(ctx, t, c.b[0], 3)
}

// Goal: a node that is alone and has lost its log does not start empty in silence.
func TestLoneNodeWithoutItsLogSaysSo(t *testing.T) {
	t.Parallel()
	cfg := nodeConfig(t)
	b, err := broker.Start(t.Context(), cfg)
	require.NoError(t, err)
	closeBroker(t, b)
	require.NoError(t, os.RemoveAll(filepath.Join(cfg.DataDir, "wal")))
	for range 2 {
		_, err = broker.Start(t.Context(), cfg)
		var storage *broker.StorageError
		require.ErrorAs(t, err, &storage)
		require.ErrorContains(t, err, "its write-ahead log is gone")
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
			c := startTrioWith(t, fixedGossip(t))
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, 3, nil, "t")
			require.NoError(t, err)
			whole(ctx, t, c.b[0], 3)
			dir, backup := c.cfgs[2].DataDir, filepath.Join(t.TempDir(), "backup")
			if !running {
				c.stop(2)
			}
			eventually(t, func() bool { // files may go in the middle of it
				return os.RemoveAll(backup) == nil && os.CopyFS(backup, os.DirFS(dir)) == nil
			})
			if !running {
				c.start(2)
				whole(ctx, t, c.b[0], 3)
			}
			acked := produceTo(ctx, t, c.seeds(), 100)
			c.stop(2)
			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.Rename(backup, dir))
			if strings.HasSuffix(name, "restarted") {
				c.stop(0)
				c.stop(1)
				c.start(0, 1)
			}
			said := listen(&c.cfgs[2])
			c.start(2)
			require.NotZero(t, said.count("its data directory is an older copy"))
			old := said.before("joins the cluster anew")
			require.NotEmpty(t, old)
			require.NotContains(t, old, "this node leads the shard")
			whole(ctx, t, c.b[0], 3)
			readAll(ctx, t, c.seeds(), acked)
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
	c := startTrioWith(t, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		cfg.KafkaAddr = freePort(t)
		if cfg.GossipAddr != cfg.Join[0] {
			cfg.Name = "db-" + strings.ReplaceAll(cfg.GossipAddr, ":", "-")
		}
	})
	c.cfgs[1].Name = ""
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, 3, nil, "t")
	require.NoError(t, err)
	whole(ctx, t, c.b[0], 3)
	acked := produceTo(ctx, t, c.seeds(), 100)
	c.stop(1) // it forgets its name
	c.start(1)
	whole(ctx, t, c.b[0], 3)
	for _, i := range []int{2, 1} {
		gone := c.b[i].NodeID()
		c.stop(i)
		strip(t, c.cfgs[i].DataDir)
		if c.cfgs[i].Name != "" {
			c.cfgs[i].KafkaAddr = freePort(t)
		}
		c.start(i)
		require.NotEqual(t, gone, c.b[i].NodeID(), "ids are not given twice")
		whole(ctx, t, c.b[0], 3)
	}
	c.stop(0) // the new copies are whole
	readAll(ctx, t, c.seeds(), acked)
	c.start(0)

	cfg := nodeConfig(t)
	cfg.Join, cfg.Name = c.cfgs[0].Join, c.cfgs[2].Name
	late, err := broker.Start(ctx, cfg)
	require.NoError(t, err)
	defer closeBroker(t, late)
	eventually(t, func() bool {
		named := 0
		for _, n := range status(ctx, t, late).Nodes {
			if n.Label == cfg.Name {
				named++
			}
		}
		return named == 2
	})
	require.Contains(t, refused(ctx, t, late, adminapi.Change{Action: adminapi.ActionDrain, Node: cfg.Name}), "are both called "+cfg.Name)
	require.Len(t, status(ctx, t, late).Nodes, 4)
}

// Goal: nobody takes a sound node for one that has lost something, in whatever order nodes start.
// Method: the third node comes when the others have gone on for a while, so that it hears of
// them what they did not know when they started.
func TestSoundNodesAreNotSuspected(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	var said []*ear
	c := startTrioWith(t, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		said = append(said, listen(cfg))
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := createWithin(ctx, kadm.NewClient(client(t, c.b[0])), 3, 3, nil, "t")
	require.NoError(t, err)
	for last := range 3 {
		c.stopAll()
		c.start((last+1)%3, (last+2)%3)
		produceTo(ctx, t, c.seeds(), 100)
		c.start(last)
		whole(ctx, t, c.b[last], 3)
	}
	for _, e := range said {
		require.Zero(t, e.count(`"lost":`))
	}
}

// Goal: if most nodes have lost their logs at the same time, nobody guesses whether the last one
// has everything: all say which command decides it, and after that they get new copies by
// themselves. Method: two of three, and the command's function.
func TestMostNodesWithoutTheirLogsNeedADecision(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, acked := filledTrio(ctx, t)
	c.stopAll()
	said := listen(&c.cfgs[1])
	for _, i := range []int{1, 2} {
		require.NoError(t, os.RemoveAll(filepath.Join(c.cfgs[i].DataDir, "wal")))
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.start(1, 2) })
	alone, stop := context.WithCancel(ctx)
	left := make(chan error, 1)
	go func() {
		_, err := broker.Start(alone, c.cfgs[0])
		left <- err
	}()
	eventually(t, func() bool { return said.count("2 of the 3 nodes") > 0 })
	require.NotZero(t, said.count("doctor recover-shard --all"))
	stop()
	require.Error(t, <-left)
	done, err := broker.RecoverShards(broker.RecoverOptions{FS: vfs.OS(), DataDir: c.cfgs[0].DataDir})
	require.NoError(t, err)
	require.NotEmpty(t, done.Shards)
	c.start(0)
	wg.Wait()
	whole(ctx, t, c.b[0], 3)
	readAll(ctx, t, c.seeds(), acked)
}

// Goal: a node whose log is damaged gets a new copy by itself if the others have everything.
// Method: some bytes of the newest file that were synced for sure are others.
func TestNodeWithADamagedLogStartsAnew(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, acked := filledTrio(ctx, t)
	c.stop(2)
	dir := filepath.Join(c.cfgs[2].DataDir, "wal")
	mark, err := wal.ReadMark(vfs.OS(), dir)
	require.NoError(t, err)
	f, err := os.OpenFile(filepath.Join(dir, fmt.Sprintf("%020d.wal", mark.File)), os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("damage"), 4096+300)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	said := listen(&c.cfgs[2])
	c.start(2)
	require.NotZero(t, said.count("does not vote"))
	whole(ctx, t, c.b[0], 3)
	readAll(ctx, t, c.seeds(), acked)
}
