package kafka_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/actors/broker/brokertest"
	"chronik/wal/vfs"
)

var operations = regexp.MustCompile(`(?m)^chronik_commit_operations_total (\S+)$`)

// Goal: each partition of a deleted topic is closed once, however often the metadata change
// until they have heard of it. Method: the operations that the node's shards commit are counted.
func TestPartitionsAreClosedOnce(t *testing.T) {
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.FS, cfg.DataDir = vfs.NewMem(1), "/data"
	b := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, b)
	ctx := brokertest.Context(t)
	committed := func() int {
		_, body := brokertest.HTTP(t, b, http.MethodGet, "/metrics", nil)
		n, err := strconv.ParseFloat(operations.FindStringSubmatch(body)[1], 64)
		require.NoError(t, err)
		return int(n)
	}
	adm := kadm.NewClient(brokertest.Client(t, b))
	const partitions, topics = 1000, 5
	_, err := brokertest.CreateTopic(ctx, adm, partitions, 1, nil, "large")
	require.NoError(t, err)
	before := committed()
	_, err = adm.DeleteTopic(ctx, "large")
	require.NoError(t, err)
	for i := range topics {
		_, err = brokertest.CreateTopic(ctx, adm, 1, 1, nil, fmt.Sprint("t", i))
		require.NoError(t, err)
	}
	brokertest.Eventually(t, func() bool { return committed() >= before+partitions+topics })
	require.Equal(t, before+partitions+topics, committed())
}
