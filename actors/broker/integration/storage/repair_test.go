package storage_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/shardfsm"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
	"chronik/wal/checkpoint"
	"chronik/wal/vfs"
)

// segmentsOf returns the log files of partitions below a data directory, those
// with records only.
func segmentsOf(t *testing.T, dir string) []string {
	t.Helper()
	var found []string
	require.NoError(t, filepath.WalkDir(filepath.Join(dir, "replicas"), func(path string, d os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".log") {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Size() > 1000 {
			found = append(found, path)
		}
		return err
	}))
	slices.Sort(found)
	return found
}

// fillTopic writes records that end up in segments, and returns them.
func fillTopic(ctx context.Context, t *testing.T, c *brokertest.Cluster, factor int16) brokertest.Acked {
	t.Helper()
	cl, err := brokertest.NewClient(c.Seeds(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer cl.Close()
	brokertest.MustCreateTopic(ctx, t, cl, 1, factor, "t")
	acked := make(brokertest.Acked)
	for i := range 60 {
		acked.Produce(ctx, t, cl, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%d-%s", i, strings.Repeat("v", 10_000))})
	}
	return acked
}

// Goal: a replica whose files are damaged is rebuilt from its peers by itself,
// leader or not, one file or all of them, and nothing acknowledged is missing
// after. Method: three nodes; stop one, flip bits in its segments, lose others,
// start it and have the scrubber meet them.
func TestDamagedReplicaIsRebuiltFromItsPeers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.SegmentBytes, cfg.ScrubInterval = 128<<10, 200*time.Millisecond
		cfg.CheckpointInterval = 300 * time.Millisecond
	})
	ctx := brokertest.Context(t)
	acked := fillTopic(ctx, t, c, 3)
	for i := range 2 {
		c.Stop(i)
		segs := segmentsOf(t, c.Configs[i].DataDir)
		require.GreaterOrEqual(t, len(segs), 3)
		brokertest.CorruptFile(t, segs[0])
		require.NoError(t, os.Remove(segs[1]))
		c.Start(i)
		brokertest.Eventually(t, func() bool { return brokertest.Metric(t, c.Nodes[i], "chronik_storage_repair_partitions_total") > 0 }, "node %d", i)
		require.Zero(t, brokertest.Metric(t, c.Nodes[i], "chronik_storage_damaged_partitions"))
		require.NotContains(t, brokertest.AwaitReady(t, c.Nodes[i]), "degraded")
		require.Positive(t, brokertest.Metric(t, c.Nodes[i], "chronik_storage_scrub_read_bytes_total"))
	}
	c.Stop(2) // one of the two serves what was rebuilt
	brokertest.ReadAll(ctx, t, c.Seeds(), acked)
}

// Goal: a damaged partition that no other node has stays offline and says so
// wherever somebody looks; what is sound is served, other partitions go on. What
// is damaged on all replicas is not made good by any. Method: damage the same
// segment on all three nodes.
func TestDamageWithoutASoundReplicaStaysOffline(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.SegmentBytes, cfg.ScrubInterval = 128<<10, 200*time.Millisecond
		cfg.CheckpointInterval = 300 * time.Millisecond
	})
	ctx := brokertest.Context(t)
	fillTopic(ctx, t, c, 3)
	c.StopAll()
	for i := range 3 {
		brokertest.CorruptFile(t, segmentsOf(t, c.Configs[i].DataDir)[0])
	}
	c.Start(0, 1, 2)
	for i := range 3 {
		brokertest.Eventually(t, func() bool {
			return brokertest.Metric(t, c.Nodes[i], "chronik_storage_damaged_partitions") == 1 && brokertest.Metric(t, c.Nodes[i], "chronik_storage_repair_failures_total") > 0
		}, "node %d", i)
		require.Contains(t, brokertest.AwaitReady(t, c.Nodes[i]), "partition t-0: partlog:")
	}
	brokertest.Eventually(t, func() bool {
		return strings.Contains(brokertest.Get(t, c.Nodes[0], "/api/v1/cluster"), "no other replica of the shard is fully intact")
	})
	cl := c.Client()
	hasty := c.Client(kgo.RecordRetries(1), kgo.RetryTimeout(5*time.Second))
	brokertest.Eventually(t, func() bool {
		p := brokertest.PartitionsAt(ctx, t, cl, c.Nodes[0].NodeID(), "t")[0]
		return len(p.OfflineReplicas) == 3 && len(p.ISR) == 0
	})
	brokertest.Eventually(t, func() bool { // another leader may have been elected
		err := hasty.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr()
		require.Error(t, err)
		return errors.Is(err, kerr.KafkaStorageError)
	})
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "u")
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "u", Value: []byte("x")}).FirstErr())
}

// plantDivergence changes the digest in the checkpoint of a node's data shard,
// as if the node had applied something else.
func plantDivergence(t *testing.T, dir string) {
	t.Helper()
	planted := 0
	dirs, err := filepath.Glob(filepath.Join(dir, "replicas", "s*", "r*"))
	require.NoError(t, err)
	for _, d := range dirs {
		store, image, err := checkpoint.Open(vfs.OS(), filepath.Join(d, "checkpoint"))
		require.NoError(t, err)
		record := image.Records[0]
		shard, n := binary.Uvarint(record[1:])
		machine := shardfsm.New(shard)
		if n <= 0 || machine.Restore(record, maps.All(image.Records)) != nil || !hasEpochs(machine) {
			continue // the metadata, or group offsets
		}
		at := 1
		for range 7 { // the numbers before the digest
			_, n := binary.Uvarint(record[at:])
			at += n
		}
		require.Equal(t, machine.Digest(), binary.LittleEndian.Uint64(record[at:]))
		record[at] ^= 1
		var records []checkpoint.Record
		for key, value := range image.Records {
			records = append(records, checkpoint.Record{Key: key, Value: value})
		}
		slices.SortFunc(records, func(a, b checkpoint.Record) int { return cmp.Compare(a.Key, b.Key) })
		require.NoError(t, store.Save(image.Index, true, slices.Values(records)))
		planted++
	}
	require.Equal(t, 1, planted)
}

// hasEpochs tells if a shard's partitions hold records.
func hasEpochs(m *shardfsm.Machine) bool {
	for _, id := range m.IDs() {
		if p, _ := m.Partition(id); p.NextOffset() > 0 {
			return true
		}
	}
	return false
}

// Goal: R5: a replica whose state differs is found by its digest, serves nothing,
// leads nothing and says so, also after a restart; the others go on. Method: change
// the digest in one node's checkpoint, produce until an index is common.
func TestR5DivergedReplicaGoesOffline(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.DigestInterval = 50 * time.Millisecond })
	ctx, cancel := context.WithTimeout(t.Context(), 2*tier.Timeout)
	defer cancel()
	fillTopic(ctx, t, c, 3)
	leader := c.Leader(ctx)
	c.Stop(leader)
	plantDivergence(t, c.Configs[leader].DataDir)
	c.Start(leader)
	produce := func(cl *kgo.Client) {
		t.Helper()
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr())
	}
	offline := func() {
		t.Helper()
		cl, err := brokertest.NewClient(c.Seeds())
		require.NoError(t, err)
		defer cl.Close()
		// Digests are kept every 64 entries, and each record here is one.
		brokertest.Eventually(t, func() bool {
			produce(cl)
			return brokertest.Metric(t, c.Nodes[leader], "chronik_storage_diverged_replicas") == 1
		})
		require.Contains(t, brokertest.AwaitReady(t, c.Nodes[leader]), "has diverged from the majority")
		for i, b := range c.Nodes {
			brokertest.Eventually(t, func() bool {
				p := brokertest.PartitionsAt(ctx, t, cl, b.NodeID(), "t")[0]
				return strings.Contains(brokertest.Get(t, b, "/api/v1/cluster"), "has diverged from the others and is offline") &&
					slices.Contains(p.OfflineReplicas, c.Nodes[leader].NodeID()) && p.Leader != c.Nodes[leader].NodeID()
			}, "node %d", i)
			require.Equal(t, i == leader, brokertest.Metric(t, b, "chronik_storage_diverged_replicas") == 1)
			brokertest.Eventually(t, func() bool { return brokertest.Metric(t, b, "chronik_storage_divided_shards") == 0 })
		}
		produce(cl)
	}
	// It leads again: too little has been applied since its start to compare.
	image := brokertest.Status(ctx, t, c.Nodes[leader])
	shard := image.Shards[slices.IndexFunc(image.Shards, func(s adminapi.Shard) bool { return s.Kind == "data" && s.Partitions > 0 })].ID
	brokertest.ApplyChange(ctx, t, c.Nodes[leader], adminapi.Change{Action: adminapi.ActionTransfer, Shard: shard, Node: fmt.Sprint(c.Nodes[leader].NodeID())})
	require.Equal(t, leader, c.Leader(ctx))
	offline()
	c.Restart(leader)
	offline()
	require.Contains(t, brokertest.RejectedChange(ctx, t, c.Nodes[leader], adminapi.Change{Action: adminapi.ActionTransfer, Shard: shard, Node: fmt.Sprint(c.Nodes[leader].NodeID())}),
		"must not lead")
}

func compareAt(t *testing.T, b *broker.Broker, query string) adminapi.Comparison {
	t.Helper()
	var c adminapi.Comparison
	require.NoError(t, json.Unmarshal([]byte(brokertest.Get(t, b, "/api/v1/compare?"+query)), &c))
	return c
}

// Goal: replicas of a partition are compared by every byte up to the end that all
// have, by any node, and a changed byte on one is found there. Method: three
// nodes, first as they are, then with a flipped bit on one and without a scrubber.
func TestReplicasAreCompared(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.SegmentBytes, cfg.ScrubInterval, cfg.CheckpointInterval = 128<<10, -1, 200*time.Millisecond
	})
	ctx := brokertest.Context(t)
	fillTopic(ctx, t, c, 3)
	for _, b := range c.Nodes {
		brokertest.Eventually(t, func() bool {
			got := compareAt(t, b, "topic=t&partition=0")
			require.Empty(t, got.Differences)
			require.True(t, got.Done)
			return got.End == 60 && len(got.Replicas) == 3
		})
	}
	require.JSONEq(t, `[{"name":"t","partitions":1}]`, brokertest.Get(t, c.Nodes[0], "/api/v1/topics"))
	part := compareAt(t, c.Nodes[0], "topic=t&partition=0&from=10&to=20")
	require.Equal(t, []int64{10, 20, 20}, []int64{part.From, part.To, part.End})

	c.Stop(2) // its newest records go to files
	segs := segmentsOf(t, c.Configs[2].DataDir)
	brokertest.CorruptFile(t, segs[1])
	c.Start(2)
	got := compareAt(t, c.Nodes[0], "topic=t&partition=0")
	require.Len(t, got.Differences, 1, "%+v", got)
	require.Equal(t, []int32{c.Nodes[2].NodeID()}, got.Differences[0].Nodes)
	require.Contains(t, got.Differences[0].Problems[0], "is corrupt at byte")
	brokertest.Eventually(t, func() bool { // the read has found the corruption and triggered a repair
		return len(compareAt(t, c.Nodes[1], "topic=t&partition=0").Differences) == 0
	})
	resp, err := http.Get("http://" + c.Nodes[0].Addrs().Admin + "/api/v1/compare?topic=u&partition=0")
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusConflict, resp.StatusCode)
	c.Stop(1)
	got = compareAt(t, c.Nodes[0], "topic=t&partition=0")
	require.NotEmpty(t, got.Replicas[slices.IndexFunc(got.Replicas, func(r adminapi.ComparedReplica) bool { return r.End == nil })].Error)
}
