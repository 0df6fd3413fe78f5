package storage_test

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

func writeDurably(t *testing.T, fsys vfs.FS, dir, name string, v any) {
	t.Helper()
	raw, err := json.Marshal(v)
	require.NoError(t, err)
	f, err := fsys.Create(dir + "/" + name)
	require.NoError(t, err)
	_, err = f.WriteAt(raw, 0)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
	require.NoError(t, fsys.SyncDir(dir))
}

// R20. Goal: a start that recovers shards can end at any time, and the next one goes
// on: every record and commit is there, replicas have new ids, and leader epochs are
// above all that there were. Method: the start's disk is copied at random moments;
// each copy crashes and is started.
func TestR20InterruptedRecoveryGoesOn(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx := brokertest.Context(t)
	rng := rand.New(rand.NewPCG(20, 7))
	disk := vfs.NewMem(20)
	b := brokertest.Start(t, brokertest.OnFS(disk), eagerly)
	cl := brokertest.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	brokertest.MustCreateTopic(ctx, t, cl, crashPartitions, 1, crashTopic)
	known := &world{acked: make(brokertest.Acked), next: new(atomic.Int64)}
	for known.count() < 300 {
		work, stop := context.WithTimeout(ctx, 20*time.Millisecond)
		known.produce(work, cl, rng)
		require.NoError(t, cl.Flush(ctx))
		known.commit(work, cl)
		stop()
	}
	brokertest.Stop(t, b)
	type pending struct {
		Shard   uint64 `json:"shard"`
		Replica uint64 `json:"replica"`
	}
	var shards []pending
	for id := uint64(2); id <= 6; id++ {
		shards = append(shards, pending{id, 1})
	}
	writeDurably(t, disk, "/data", "recover.json", map[string]any{"format": 1, "shards": shards})

	var copies []*vfs.Mem
	done, sampled := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(sampled)
		tick := time.NewTicker(3 * time.Millisecond)
		defer tick.Stop()
		for {
			copies = append(copies, disk.Clone())
			select {
			case <-tick.C:
			case <-done:
				return
			}
		}
	}()
	b = brokertest.Start(t, brokertest.OnFS(disk), eagerly)
	close(done)
	<-sampled
	recovered(ctx, t, b, disk, known.know())
	brokertest.Stop(t, b)
	rng.Shuffle(len(copies), func(i, k int) { copies[i], copies[k] = copies[k], copies[i] })
	for i, c := range copies[:min(len(copies), 8)] {
		if i%2 == 0 {
			c.Crash()
		} else {
			c.CrashTorn()
		}
		b := brokertest.Start(t, brokertest.OnFS(c), eagerly)
		recovered(ctx, t, b, c, known.know())
		brokertest.Stop(t, b)
	}
}

// recovered checks a node that has recovered all its shards but the metadata.
func recovered(ctx context.Context, t *testing.T, b *broker.Broker, disk vfs.FS, known *world) {
	t.Helper()
	known.check(ctx, t, b)
	for _, s := range brokertest.Status(ctx, t, b).Shards {
		if s.Kind != "meta" {
			require.Len(t, s.Replicas, 1)
			require.EqualValues(t, 2, s.Replicas[0].Replica, "shard %d", s.ID)
		}
	}
	cl := brokertest.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for p := range int32(crashPartitions) {
		r := &kgo.Record{Topic: crashTopic, Partition: p, Value: []byte("after")}
		require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
	}
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, crashTopic)
	require.NoError(t, err)
	ends.Each(func(o kadm.ListedOffset) {
		require.Greater(t, o.LeaderEpoch, int32(metafsm.RecoverRaise), "partition %d", o.Partition)
	})
	_, err = disk.Stat("/data/recover.json")
	require.True(t, errors.Is(err, fs.ErrNotExist))
}
