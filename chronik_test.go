package chronik_test

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik"
	"chronik/actors/broker"
	"chronik/internal/tier"
)

const patience = tier.Timeout

// produce sends a record to topic t.
func produce(t *testing.T, addr, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
}

// consume returns the values of so many records of topic t.
func consume(t *testing.T, addr string, n int) (values []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	defer c.Close()
	for len(values) < n {
		fetches := c.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			values = append(values, string(r.Value))
		}
	}
	return values
}

func quiet() chronik.Option { return chronik.Logger(slog.New(slog.DiscardHandler)) }

// openFiles returns what the process has open, as the system describes it.
func openFiles(t *testing.T) (files []string) {
	const list = "/proc/self/fd"
	descriptors, err := os.ReadDir(list)
	if os.IsNotExist(err) {
		return nil // no such list on this system
	}
	require.NoError(t, err)
	for _, d := range descriptors {
		if to, err := os.Readlink(filepath.Join(list, d.Name())); err == nil { // else it was that of the list
			files = append(files, to)
		}
	}
	return files
}

// Goal: ten nodes run side by side, each with its own records; when they are closed, no goroutine
// is left of them, no open file, and no file but those in their directories, on which the next node
// goes on. Method: others' goroutines would disturb it, so this test is not parallel.
func TestNothingIsLeftAfterClose(t *testing.T) {
	temp, work := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temp)
	t.Chdir(work)
	goroutines, files := runtime.NumGoroutine(), openFiles(t)
	const side = 10
	dirs := make([]string, side)
	var wg sync.WaitGroup
	for i := range dirs {
		dirs[i] = t.TempDir()
		wg.Go(func() {
			n, err := chronik.Start(t.Context(), chronik.Dir(dirs[i]), quiet())
			if err != nil {
				t.Error(err)
				return
			}
			produce(t, n.Addr(), dirs[i])
			if err := n.Close(); err != nil {
				t.Error(err)
			}
			if err := n.Close(); err != nil {
				t.Error("closed twice:", err)
			}
		})
	}
	wg.Wait()
	stacks := make([]byte, 1<<20)
	if !eventually(func() bool { return runtime.NumGoroutine() <= goroutines && len(openFiles(t)) <= len(files) }) {
		t.Fatalf("%d goroutines and open files %q, before the nodes %d and %q\n%s",
			runtime.NumGoroutine(), openFiles(t), goroutines, files, stacks[:runtime.Stack(stacks, true)])
	}
	for _, dir := range []string{temp, work} {
		left, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, left)
	}
	n, err := chronik.Start(t.Context(), chronik.Dir(dirs[3]), quiet())
	require.NoError(t, err)
	defer n.Close()
	require.Equal(t, dirs[3:4], consume(t, n.Addr(), 1))
}

func eventually(is func() bool) bool {
	for began := time.Now(); time.Since(began) < patience; time.Sleep(time.Millisecond) {
		if is() {
			return true
		}
	}
	return is()
}

// Goal: nothing in a start waits for a time to pass. Method: the fastest of some starts counts, as
// others use the machine too.
func TestFirstRecordIsThroughSoon(t *testing.T) {
	// A new node syncs some twenty files one after the other, however long the disk takes.
	limit := 300*time.Millisecond + 20*syncTime(t)
	best := time.Hour
	for began := time.Now(); best > limit && time.Since(began) < patience; {
		at := time.Now()
		n, err := chronik.Start(t.Context(), chronik.Dir(t.TempDir()), quiet())
		require.NoError(t, err)
		produce(t, n.Addr(), "first")
		best = min(best, time.Since(at))
		require.NoError(t, n.Close())
	}
	t.Log("from Start to the first record:", best)
	require.LessOrEqual(t, best, limit)
}

// syncTime returns how long the disk takes to sync a small file, at its best.
func syncTime(t *testing.T) time.Duration {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	require.NoError(t, err)
	defer f.Close()
	best := time.Hour
	for range 5 {
		_, err = f.Write(make([]byte, 4096))
		require.NoError(t, err)
		at := time.Now()
		require.NoError(t, f.Sync())
		best = min(best, time.Since(at))
	}
	return best
}

// test is what a test gives to StartTest; it ends when the real one says so.
type test struct {
	*testing.T
	cleanups []func()
	dirs     []string
}

func (t *test) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

func (t *test) TempDir() string {
	dir, err := os.MkdirTemp(t.T.TempDir(), "")
	require.NoError(t.T, err)
	t.dirs = append(t.dirs, dir)
	t.Cleanup(func() { require.NoError(t.T, os.RemoveAll(dir)) })
	return dir
}

func (t *test) end() {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	t.cleanups = nil
}

// Goal: a test's node serves while the test runs, a consumer group does not wait for more members,
// and node and directory are gone after it.
func TestANodeForATest(t *testing.T) {
	t.Parallel()
	of := &test{T: t}
	n := chronik.StartTest(of)
	require.DirExists(t, filepath.Join(of.dirs[0], "wal"))
	produce(t, n.Addr(), "v")
	require.Equal(t, []string{"v"}, consume(t, n.Addr(), 1))
	of.end()
	require.NoDirExists(t, of.dirs[0])
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Addr()))
	require.NoError(t, err)
	defer c.Close()
	require.Error(t, c.Ping(ctx))
}

// Goal: topics of a test's cluster have three replicas, and two nodes go on without the third.
func TestAClusterForATest(t *testing.T) {
	t.Parallel()
	nodes := chronik.StartTestCluster(t)
	require.Len(t, nodes, 3)
	produce(t, nodes[0].Addr(), "one")
	c, err := kgo.NewClient(kgo.SeedBrokers(nodes[1].Addr()))
	require.NoError(t, err)
	defer c.Close()
	topics, err := kadm.NewClient(c).ListTopics(t.Context(), "t")
	require.NoError(t, err)
	require.Len(t, topics["t"].Partitions[0].Replicas, 3)
	require.NoError(t, nodes[0].Close())
	produce(t, nodes[1].Addr(), "two")
	require.Equal(t, []string{"one", "two"}, consume(t, nodes[2].Addr(), 2))
}

// The node's lines arrive with level and values, and none after Close. A start that fails says why.
func TestLogsGoWhereTheCallerSays(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer // slog's handlers write one line at a time
	logger := chronik.Logger(slog.New(slog.NewTextHandler(&log, nil)))
	dir := t.TempDir()
	n, err := chronik.Start(t.Context(), chronik.Dir(dir), logger)
	require.NoError(t, err)
	_, err = chronik.Start(t.Context(), chronik.Dir(dir), quiet())
	require.ErrorIs(t, err, broker.ErrDataDirInUse)
	_, err = chronik.Start(t.Context(), chronik.Dir(t.TempDir()), chronik.Addr("nowhere"), quiet())
	require.ErrorContains(t, err, `kafka-addr "nowhere" is not HOST:PORT`)
	require.NoError(t, n.Close())
	lines := log.String()
	require.Contains(t, lines, `level=INFO msg="this node leads the shard" shard=1 term=`)
	require.True(t, strings.Contains(lines[strings.LastIndex(strings.TrimSpace(lines), "\n")+1:], "msg=stopped"), lines)
}
