package handlers

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/control/leaders"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/internal/tier"
)

// Goal: an answer that would name no leader waits for the next leader, and for
// nothing else.
// Method: an answer waits while a shard is unsettled; news of another shard come
// first, then its own.
func TestAnswersWaitForTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table leaders.Table
		h := &Handler{opts: Options{Leaders: &table}}
		var settled atomic.Bool
		looked := make(chan struct{}, 10)
		done := make(chan struct{})
		go func() {
			defer close(done)
			h.awaitLeaders(t.Context(), func() bool {
				looked <- struct{}{}
				return !settled.Load()
			})
		}()
		await := func(what string, c <-chan struct{}) {
			t.Helper()
			select {
			case <-c:
			case <-time.After(tier.Timeout):
				t.Fatal(what)
			}
		}
		await("it looks before it waits", looked)
		table.SetOwn(8, 3, true)
		await("news wake it", looked)
		settled.Store(true)
		table.SetOwn(7, 3, true)
		await("the shard has a leader", done)
	})
}

// Goal: neither a shard that gets no leader nor a client that went away is waited
// for.
func TestAnswersDoNotWaitForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table leaders.Table
		h := &Handler{opts: Options{Leaders: &table}}
		never := func() bool { return true }
		h.awaitLeaders(t.Context(), never)
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		h.awaitLeaders(gone, never)
		require.Error(t, gone.Err())
	})
}

// Goal: a batch for a partition that this node leads waits until the partition is open, and
// for no other. Method: the partition is named by the metadata, hosted, and opened.
func TestProduceWaitsForANewPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var known leaders.Table
		var table partition.Table
		c := &produceCall{h: &Handler{opts: Options{Leaders: &known, Partitions: &table}}}
		p := &metafsm.Partition{ID: 7, Shard: 3}
		require.False(t, c.awaitOpening(t.Context(), p), "another node leads")
		known.SetOwn(p.Shard, 1, true)
		opened := make(chan bool)
		go func() { opened <- c.awaitOpening(t.Context(), p) }()
		h := &partition.Handle{ID: p.ID, Shard: p.Shard}
		table.Put(h)
		h.MarkOpen()
		require.True(t, <-opened)
		known.SetOwn(p.Shard, 0, false)
		require.True(t, c.awaitOpening(t.Context(), p), "it is open")

		known.SetOwn(p.Shard, 2, true)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		require.False(t, c.awaitOpening(ctx, &metafsm.Partition{ID: 8, Shard: 3}), "the client is gone")
	})
}
