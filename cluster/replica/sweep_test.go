package replica_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/wal/vfs"
)

// Goal: the spill file of a deleted partition is removed although the shard applies nothing
// further, and the checkpoint of the other partition stays valid.
func TestR10IdleShardFreesDeletedPartitions(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, disk: vfs.NewMem(1)}
	r.open()
	spillFiles := func() []string {
		names, err := r.disk.List("/replicas/s5/r1/spill")
		require.NoError(t, err)
		return names
	}
	r.apply(entry.Fence{})
	r.apply(entry.Open{Partition: 1}, entry.Open{Partition: 2})
	r.append(1, "deleted")
	r.append(2, "kept")
	_, err := r.data.Checkpoint(t.Context())
	require.NoError(t, err)
	shared := spillFiles()
	require.Len(t, shared, 1)

	r.apply(entry.Close{Partition: 1, EpochBase: entry.CloseForever})
	require.NoError(t, r.data.Sweep(t.Context()))
	require.Equal(t, shared, spillFiles(), "the durable checkpoint still has the partition")
	index, err := r.data.Checkpoint(t.Context())
	require.NoError(t, err)
	require.NoError(t, r.data.Sweep(t.Context()))
	require.NotContains(t, spillFiles(), shared[0])

	require.Equal(t, index, r.crash())
	verified, err := r.data.Log(2).Verify(t.Context(), nil)
	require.NoError(t, err)
	require.Nil(t, verified.Damage)
	require.Positive(t, verified.Bytes)
}
