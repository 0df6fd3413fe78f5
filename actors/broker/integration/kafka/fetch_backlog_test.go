//go:build integration

package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/wal/vfs"
)

// Goal: a consumer that is behind does not wait for min.bytes that its partition limit cannot
// reach, and one at the end of the log still does.
func TestBacklogDoesNotWaitForMinBytes(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	r.CreateTopics(brokertest.NewTopic("t", 2, nil))
	one := brokertest.Batch("x")
	size := int32(len(one))
	for range 4 {
		require.Zero(t, r.Produce("t", 0, one).ErrorCode)
	}
	fetch := func(offset int64, limit int32, isolation int8, wait time.Duration) map[int32]int {
		req := fetchAll(map[int32]int64{0: offset, 1: 0})
		req.MinBytes, req.MaxWaitMillis, req.IsolationLevel = 1<<20, int32(wait.Milliseconds()), isolation
		req.Topics[0].Partitions[0].PartitionMaxBytes = limit
		return answered(t, brokertest.Request[*kmsg.FetchResponse](r, req))
	}
	for isolation := range int8(2) {
		for limit, batches := range map[int32]int{2*size + 1: 2, 2 * size: 2, 1: 1} {
			require.Equal(t, batches*len(one), fetch(0, limit, isolation, time.Hour)[0], "limit %d", limit)
		}
		const wait = 200 * time.Millisecond
		began := time.Now()
		require.Equal(t, 2*len(one), fetch(2, 2*size, isolation, wait)[0])
		require.GreaterOrEqual(t, time.Since(began), wait)
	}
}
