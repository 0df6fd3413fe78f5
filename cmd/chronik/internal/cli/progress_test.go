package cli

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/protocol/adminapi"
)

// Goal: whoever waits for copies sees how far they are together.
func TestUnderWay(t *testing.T) {
	mib := func(n int64) *int64 { return new(n << 20) }
	require.Empty(t, transferProgress(&adminapi.Cluster{}))
	c := &adminapi.Cluster{
		Shards: []adminapi.Shard{
			{Replicas: []adminapi.Replica{{}, {Fill: &adminapi.Fill{BytesDone: 10 << 20, BytesTotal: 30 << 20}}}},
			{Replicas: []adminapi.Replica{{Fill: &adminapi.Fill{BytesDone: 20 << 20, BytesTotal: 30 << 20}}}},
		},
		Moves: []adminapi.Move{{BytesDone: mib(1), BytesTotal: mib(4)}, {}},
	}
	require.Equal(t, "2 replicas in transfer, 30 of 60 MiB (50 %); 2 partitions in transfer, 1 of 4 MiB (25 %)", transferProgress(c))
	c.Shards = nil
	c.Moves = c.Moves[1:]
	require.Equal(t, "1 partition in transfer", transferProgress(c))
}

// Goal: who waits for work that does not tell how far it is sees that it goes on, now and then where
// nobody watches a terminal, and gets its error.
func TestDuring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		failed := errors.New("failed")
		require.ErrorIs(t, ShowElapsed(&out, "reading", func() error {
			time.Sleep(2*reportEvery + time.Millisecond)
			return failed
		}), failed)
		require.Equal(t, "reading, for 30s\nreading, for 1m0s\n", out.String())
	})
}
