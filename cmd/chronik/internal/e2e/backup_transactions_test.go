//go:build integration

package e2e

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// txnClient returns a transactional client of the same cluster as c.
func txnClient(t *testing.T, c *kgo.Client, id string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	addr := c.OptValue(kgo.SeedBrokers).([]string)[0]
	return newClient(t, addr, append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))...)
}

func valuesOf(t *testing.T, run func(args ...string) result, topic string) []string {
	t.Helper()
	return strings.Fields(run("consume", topic, "--from-beginning", "--until-end").ok(t).out)
}

// A backup holds what was committed behind an open transaction, and the next backup holds that
// transaction once it is committed.
func TestBackupPassesAnOpenTransaction(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	c, a, run := ownNode(t)
	run("topic", "create", "t").ok(t)
	transfer, slow, failing := txnClient(t, c, "transfer"), txnClient(t, c, "slow"), txnClient(t, c, "failing")
	write := func(c *kgo.Client, value string) {
		t.Helper()
		require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
	}
	for _, c := range []*kgo.Client{transfer, slow, failing} {
		require.NoError(t, c.BeginTransaction())
	}
	write(transfer, "debit")
	write(slow, "slow")
	write(failing, "aborted")
	write(transfer, "credit")
	write(c, "plain")
	require.NoError(t, a.CommitAllOffsets(ctx, "g", offsetAt("t", 0, 4)))
	require.NoError(t, failing.EndTransaction(ctx, kgo.TryAbort))
	require.NoError(t, transfer.EndTransaction(ctx, kgo.TryCommit))
	run("backup", dir).ok(t)
	run("restore", dir, "--prefix", "first-").ok(t)
	require.Equal(t, []string{"debit", "credit", "plain"}, valuesOf(t, run, "first-t"))
	offsets, err := a.FetchOffsets(ctx, "first-g")
	require.NoError(t, err)
	require.EqualValues(t, 2, offsets.Offsets()["first-t"][0].At)

	require.NoError(t, slow.EndTransaction(ctx, kgo.TryCommit))
	run("backup", dir, "--topic", "t", "--keep", "1").ok(t)
	run("restore", dir, "--prefix", "second-").ok(t)
	require.Equal(t, []string{"debit", "slow", "credit", "plain"}, valuesOf(t, run, "second-t"))
}

// commitPairs writes 0, 1, 2, ... to two topics, one number per committed transaction. It aborts
// every third transaction.
func commitPairs(ctx context.Context, c *kgo.Client, id string, committed *atomic.Int64) error {
	for i := 0; ; i++ {
		value, how := strconv.FormatInt(committed.Load(), 10), kgo.TryCommit
		if i%3 == 2 {
			value, how = "aborted", kgo.TryAbort
		}
		if err := c.BeginTransaction(); err != nil {
			return err
		}
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: id + "-a", Value: []byte(value)}, &kgo.Record{Topic: id + "-b", Value: []byte(value)}).FirstErr(); err != nil {
			return err
		}
		if err := c.EndTransaction(ctx, how); err != nil {
			return err
		}
		if how == kgo.TryCommit {
			committed.Add(1)
		}
	}
}

// Incremental backups under load hold whole transactions of clients with and without KIP-890.
func TestBackupUnderTransactionalLoad(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, _, run := ownNode(t)
	load, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	committed := map[string]*atomic.Int64{"new": {}, "old": {}}
	for id, versions := range map[string]*kversion.Versions{"new": kversion.Stable(), "old": kversion.V3_0_0()} {
		run("topic", "create", id+"-a").ok(t)
		run("topic", "create", id+"-b").ok(t)
		client := txnClient(t, c, id, kgo.MaxVersions(versions), kgo.ProducerLinger(0))
		wg.Go(func() {
			if err := commitPairs(load, client, id, committed[id]); load.Err() == nil {
				t.Errorf("producer %s: %v", id, err)
			}
		})
	}
	before := map[string]int64{}
	for round := range 4 {
		for id, n := range committed {
			require.Eventually(t, func() bool { return n.Load() > before[id]+3 }, time.Minute, time.Millisecond)
			before[id] = n.Load()
		}
		said := run("backup", dir, "--topic", "new-a,new-b,old-a,old-b").ok(t).err
		prefix := fmt.Sprint("r", round, "-")
		run("restore", dir, "--prefix", prefix).ok(t)
		for id, least := range before {
			a, b := valuesOf(t, run, prefix+id+"-a"), valuesOf(t, run, prefix+id+"-b")
			require.GreaterOrEqual(t, int64(min(len(a), len(b))), least)
			for i, v := range a {
				require.Equal(t, strconv.Itoa(i), v)
			}
			if id == "new" || !strings.Contains(said, `"old" committed without a pause`) {
				require.Equal(t, a, b)
			}
		}
	}
}

// A restore warns before retention by time or size deletes records, and keeps them on request.
func TestRestoreWarnsOfRetention(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	c, a, run := ownNode(t)
	run("topic", "create", "aged").ok(t)
	run("topic", "create", "large", "--config", "retention.bytes=10").ok(t)
	run("topic", "create", "recent").ok(t)
	run("topic", "create", "table", "--config", "cleanup.policy=compact").ok(t)
	old := time.Now().Add(-30 * 24 * time.Hour)
	for topic, at := range map[string]time.Time{"aged": old, "large": time.Now(), "recent": time.Now(), "table": old} {
		require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("v"), Timestamp: at}).FirstErr())
	}
	run("backup", dir).ok(t)
	dry := run("restore", dir, "--prefix", "r-", "--dry-run").ok(t)
	require.Equal(t, 2, strings.Count(dry.err, "warning:"), dry.err)
	require.Regexp(t, `warning: topic "r-aged": .* older than retention.ms=604800000.*--keep-expired`, dry.err)
	require.Regexp(t, `warning: topic "r-large": .* larger than retention.bytes=10`, dry.err)
	require.Equal(t, dry.err, run("restore", dir, "--prefix", "r-").ok(t).err)

	require.NotContains(t, run("restore", dir, "--prefix", "k-", "--keep-expired").ok(t).err, "warning:")
	configs, err := a.DescribeTopicConfigs(ctx, "k-aged", "k-large", "k-recent")
	require.NoError(t, err)
	got := make(map[string]string)
	for _, topic := range configs {
		for _, kv := range topic.Configs {
			got[topic.Name+" "+kv.Key] = kv.MaybeValue()
		}
	}
	require.Subset(t, got, map[string]string{
		"k-aged retention.ms": "-1", "k-large retention.bytes": "-1", "k-large retention.ms": "604800000", "k-recent retention.ms": "604800000",
	})
}
