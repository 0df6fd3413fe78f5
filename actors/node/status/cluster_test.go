package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cluster/raft"
	"chronik/protocol/adminapi"
)

// Goal: people learn how long a copy takes yet.
func TestFillsTellWhatIsLeft(t *testing.T) {
	t.Parallel()
	fills := map[raft.Stored]raft.SnapshotProgress{{ShardID: 3, ReplicaID: 7}: {Bytes: 300e6, Total: 1200e6, Started: time.Unix(0, 0)}}
	s := &adminapi.Shard{ID: 3, Replicas: []adminapi.Replica{{Replica: 6}, {Replica: 7}}}
	addFills(s, fills, time.Unix(10, 0))
	require.Nil(t, s.Replicas[0].Fill)
	require.Equal(t, &adminapi.Fill{BytesDone: 300e6, BytesTotal: 1200e6, ETASeconds: new(30.)}, s.Replicas[1].Fill)
}
