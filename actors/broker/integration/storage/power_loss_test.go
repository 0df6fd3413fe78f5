package storage_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// world is what clients of one line of crashes know: what was acknowledged
// before the disk stopped.
type world struct {
	mu      sync.Mutex
	acked   brokertest.Acked
	commits int64 // the group's committed offset

	// next numbers values. Copies share it: a disk may hold values that were
	// sent after what is known of it was copied.
	next *atomic.Int64
}

const (
	crashTopic      = "crash"
	crashPartitions = 5
)

// know returns a copy that further acknowledgements do not reach.
func (w *world) know() *world {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &world{acked: maps.Clone(w.acked), commits: w.commits, next: w.next}
}

func (w *world) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

// produce sends records of random sizes until ctx ends.
func (w *world) produce(ctx context.Context, cl *kgo.Client, rng *rand.Rand) {
	for ctx.Err() == nil {
		v := fmt.Sprintf("v%d", w.next.Add(1))
		size := rng.IntN(300)
		if rng.IntN(50) == 0 {
			size = rng.IntN(60_000)
		}
		cl.Produce(ctx, &kgo.Record{
			Topic: crashTopic, Partition: rng.Int32N(crashPartitions),
			Value: append([]byte(v+" "), bytes.Repeat([]byte{'x'}, size)...),
		}, func(r *kgo.Record, err error) {
			if err != nil {
				return
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			w.acked[brokertest.PositionOf(r)] = v
		})
	}
}

// commit commits growing offsets of a group without members until ctx ends.
func (w *world) commit(ctx context.Context, cl *kgo.Client) {
	admin := kadm.NewClient(cl)
	w.mu.Lock()
	at := w.commits
	w.mu.Unlock()
	for ctx.Err() == nil {
		at++
		var offsets kadm.Offsets
		offsets.AddOffset(crashTopic, 0, at, -1)
		resp, err := admin.CommitOffsets(ctx, "g", offsets)
		if err != nil || resp.Error() != nil {
			continue
		}
		w.mu.Lock()
		w.commits = at
		w.mu.Unlock()
	}
}

// check reads everything back and compares it with what is known.
func (w *world) check(ctx context.Context, t *testing.T, b *broker.Broker) {
	t.Helper()
	cl := brokertest.Client(t, b, kgo.ConsumeTopics(crashTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer cl.Close()
	admin := kadm.NewClient(cl)
	ends, err := admin.ListEndOffsets(ctx, crashTopic)
	require.NoError(t, err)
	missing := int64(0)
	ends.Each(func(o kadm.ListedOffset) {
		require.NoError(t, o.Err)
		missing += o.Offset
	})
	log := make(brokertest.Acked)
	seen := make(map[string]brokertest.Position)
	next := make(map[int32]int64)
	for missing > 0 {
		fetches := cl.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d records are missing", missing)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			missing--
			require.Equal(t, next[r.Partition], r.Offset, "offsets of partition %d are not dense", r.Partition)
			next[r.Partition]++
			v, _, _ := bytes.Cut(r.Value, []byte(" "))
			at := brokertest.PositionOf(r)
			first, twice := seen[string(v)]
			require.False(t, twice, "%s at %v and at %v", v, first, at)
			log[at], seen[string(v)] = string(v), at
		})
	}
	for at, v := range w.acked {
		require.Equal(t, v, log[at], "acknowledged at %v", at)
	}
	if w.commits > 0 {
		fetched, err := admin.FetchOffsets(ctx, "g")
		require.NoError(t, err)
		o, ok := fetched.Lookup(crashTopic, 0)
		require.True(t, ok, "the committed offset is gone")
		require.GreaterOrEqual(t, o.At, w.commits, "committed offset")
		w.commits = o.At
	}
	w.acked = log // what was delivered must stay as well
}

// eagerly makes a broker write checkpoints, segments and log files all the
// time.
func eagerly(cfg *broker.Config) {
	cfg.CheckpointInterval = 20 * time.Millisecond
	cfg.TailBytes = 1 << 20
	cfg.OffsetsPartitions = 3
	cfg.KeepBytes, cfg.KeepRunBytes = 64<<10, 64
}

// R11, R12: a machine that loses everything it had not synced, or keeps torn
// parts of it, loses nothing that was acknowledged. The disk is copied in the
// middle of the work, and the copy crashes: so nobody has to be stopped.
func TestR12NothingAcknowledgedIsLostByAPowerFailure(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	began := time.Now()
	for seed := uint64(0); seed < 40 && (seed < 4 || time.Since(began) < 12*time.Second); seed++ {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) { powerFailures(t, seed, 4) })
	}
}

func powerFailures(t *testing.T, seed uint64, crashes int) {
	ctx := brokertest.Context(t)
	rng := rand.New(rand.NewPCG(seed, 7))
	disk := vfs.NewMem(seed)
	known := &world{acked: make(brokertest.Acked), next: new(atomic.Int64)}
	b := brokertest.Start(t, brokertest.OnFS(disk), eagerly)
	cl := brokertest.Client(t, b)
	brokertest.MustCreateTopic(ctx, t, cl, crashPartitions, 1, crashTopic)
	for crash := range crashes {
		disk, known = workUntil(ctx, t, b, disk, known, rng)
		disk.Reseed(rng.Uint64())
		if rng.IntN(2) == 0 {
			disk.Crash()
		} else {
			disk.CrashTorn()
		}
		t.Logf("crash %d with %d records and commit %d acknowledged", crash, len(known.acked), known.commits)
		b = brokertest.Start(t, brokertest.OnFS(disk), eagerly)
		known.check(ctx, t, b)
	}
	brokertest.Stop(t, b)
}

// workUntil puts load on a broker, closes it, and returns a copy of its disk
// from a random moment under load and what was known before that moment; or,
// now and then, the disk after a stop in good order under load.
func workUntil(ctx context.Context, t *testing.T, b *broker.Broker, disk *vfs.Mem, w *world, rng *rand.Rand) (*vfs.Mem, *world) {
	t.Helper()
	work, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for range 2 {
		cl := brokertest.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(300), kgo.ProducerLinger(0))
		own := rand.New(rand.NewPCG(rng.Uint64(), 0))
		wg.Go(func() {
			defer cl.Close()
			w.produce(work, cl, own)
		})
	}
	committer := brokertest.Client(t, b)
	wg.Go(func() { w.commit(work, committer) })
	more := w.count() + 1 + rng.IntN(4000)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for w.count() < more {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%d records acknowledged, %d wanted", w.count(), more)
		}
	}
	known, copied := w.know(), disk
	orderly := rng.IntN(4) == 0
	if orderly {
		brokertest.Stop(t, b)
	} else {
		copied = disk.Clone()
	}
	stop()
	wg.Wait()
	committer.Close()
	if orderly {
		return disk, w.know() // a closed client may still be telling of its last records
	}
	brokertest.Stop(t, b)
	return copied, known
}
