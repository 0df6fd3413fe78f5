package consumer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/internal/tier"
	"chronik/protocol/batch"
)

const topic = "load"

// cluster is two brokers with a topic of some records.
func cluster(t *testing.T, partitions, records int) (*kfake.Cluster, Config) {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(int32(partitions), topic))
	require.NoError(t, err)
	t.Cleanup(c.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	for i := range records {
		r := &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: []byte(strconv.Itoa(i / partitions))}
		client.Produce(t.Context(), r, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
		if i%50 == 0 { // a batch
			require.NoError(t, client.Flush(t.Context()))
		}
	}
	require.NoError(t, client.Flush(t.Context()))
	cfg := Config{Topic: topic, ClientID: "test", Offsets: make(map[int32]int64), MaxBytes: 2000, MaxWait: 100 * time.Millisecond}
	for p := range partitions {
		cfg.Offsets[int32(p)] = 0
	}
	cfg.Leaders = func(ctx context.Context) ([]string, error) {
		m, err := kadm.NewClient(client).Metadata(ctx, topic)
		if err != nil {
			return nil, err
		}
		addrs := make([]string, partitions)
		for _, p := range m.Topics[topic].Partitions {
			for _, b := range m.Brokers {
				if b.NodeID == p.Leader {
					addrs[p.Partition] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
				}
			}
		}
		return addrs, nil
	}
	return c, cfg
}

// Goal: each record comes once and in order, whatever becomes of connections,
// sessions and leaders. Method: every fifth request meets one of them.
func TestFaults(t *testing.T) {
	tier.Integration(t)
	for seed := range uint64(5) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			const partitions, records = 4, 2000
			c, cfg := cluster(t, partitions, records)
			rng := rand.New(rand.NewPCG(seed, 0))
			c.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				switch rng.IntN(15) {
				case 0:
					return nil, errors.New("the connection ends"), true
				case 1:
					resp := req.ResponseKind().(*kmsg.FetchResponse)
					resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
					return resp, nil, true
				case 2:
					// Not from here, where the cluster waits for the answer.
					p, node := int32(rng.IntN(partitions)), int32(rng.IntN(2))
					go c.MoveTopicPartition(topic, p, node)
				}
				return nil, nil, false
			})
			ctx, done := context.WithCancel(t.Context())
			var mu sync.Mutex
			read, next := 0, make([]int64, partitions)
			cfg.Fetched = func(a Answer) error {
				mu.Lock()
				defer mu.Unlock()
				if a.Arrived.Before(a.Sent) || len(a.Batches) == 0 {
					t.Error("an answer without batches, or before its request")
				}
				for _, b := range a.Batches {
					for r, err := range batch.Records(b.Batch) {
						if err != nil || r.Offset != next[b.Partition] || string(r.Value) != strconv.FormatInt(r.Offset, 10) {
							t.Errorf("partition %d: %q at offset %d after %d: %v", b.Partition, r.Value, r.Offset, next[b.Partition], err)
						}
						next[b.Partition]++
						read++
					}
				}
				if read == records {
					done()
				}
				return nil
			}
			require.NoError(t, Run(ctx, cfg))
			require.Equal(t, records, read)
		})
	}
}

// Goal: a reader that begins within a batch is told so.
func TestFrom(t *testing.T) {
	_, cfg := cluster(t, 1, 50)
	cfg.Offsets[0] = 20
	stop := errors.New("enough")
	cfg.Fetched = func(a Answer) error {
		require.Equal(t, int64(20), a.Batches[0].From)
		require.LessOrEqual(t, a.Batches[0].BaseOffset(), int64(20))
		return stop
	}
	require.ErrorIs(t, Run(t.Context(), cfg), stop)
	require.Greater(t, cfg.Offsets[0], int64(20))
}

// Goal: what cannot be read is an error.
func TestOutOfRange(t *testing.T) {
	_, cfg := cluster(t, 2, 10)
	cfg.Offsets[1] = 1000
	cfg.Fetched = func(a Answer) error {
		require.False(t, slices.ContainsFunc(a.Batches, func(b Batch) bool { return b.Partition == 1 }))
		return nil
	}
	require.ErrorContains(t, Run(t.Context(), cfg), "partition 1: OFFSET_OUT_OF_RANGE")
}

func FuzzAnswer(f *testing.F) {
	resp := kmsg.FetchResponse{Version: fetchVersion, SessionID: 3, Topics: []kmsg.FetchResponseTopic{{Topic: topic}}}
	b := batch.NewBuilder(batch.Options{BaseOffset: 7})
	require.NoError(f, b.Append(1, nil, []byte("value")))
	records, err := b.Build()
	require.NoError(f, err)
	for p := range int32(2) {
		rp := kmsg.NewFetchResponseTopicPartition()
		rp.Partition, rp.RecordBatches = p, records[:len(records)-int(p)]
		resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, rp)
	}
	f.Add(resp.AppendTo([]byte{0, 0, 0, 5}))
	f.Fuzz(func(t *testing.T, answer []byte) {
		c := conn{cfg: &Config{}, parts: []position{{partition: 0}, {partition: 1, offset: 3}}, answer: answer}
		if len(answer) < 4 {
			return
		}
		got, _ := c.decode(5, nil)
		for _, b := range got {
			require.Less(t, b.From, b.NextOffset())
		}
	})
}
