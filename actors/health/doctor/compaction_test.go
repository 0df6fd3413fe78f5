package doctor

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/shards/retention"
	"chronik/protocol/adminapi"
	"chronik/wal/partlog"
)

// A stuck compaction names its partition, its cause and the next step.
func TestStuckCompactionIsFound(t *testing.T) {
	t.Parallel()
	found := judge(&Facts{Compaction: []retention.Stall{
		{Topic: "users", Partition: 2, Offset: 70, Reason: partlog.ErrOpenTransaction},
		{Topic: "users", Partition: 3, Offset: -1, Reason: syscall.ENOSPC},
	}})
	require.Len(t, found, 2)
	require.Equal(t, adminapi.KindStuckCompaction, found[0].Kind)
	require.Equal(t, "compaction of partition users/2 is stuck at offset 70: a transaction is still open", found[0].Problem)
	require.Contains(t, found[0].Advice, "chronik txn abort")
	require.Equal(t, "compaction of partition users/3 keeps failing: no space left on device", found[1].Problem)
}
