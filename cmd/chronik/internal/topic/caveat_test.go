package topic

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: topic describe does not show a value as if it held when it does not.
func TestDescribeNamesUnmetSettings(t *testing.T) {
	t.Parallel()
	d := Description{
		Partitions: []PartitionInfo{{Replicas: []int32{1, 2, 3}}},
		Configs: []ConfigInfo{
			{Key: "min.insync.replicas", Value: new("3"), Source: "topic"},
			{Key: "unclean.leader.election.enable", Value: new("true"), Source: "topic"},
			{Key: "max.message.bytes", Value: new("2000000"), Source: "topic"},
		},
	}
	var out strings.Builder
	require.NoError(t, d.print(&out, false))
	require.Contains(t, out.String(), "topic, but writes wait for a majority only, 2 of 3 replicas")
	require.Contains(t, out.String(), "topic, without effect")
	require.Equal(t, 2, strings.Count(out.String(), "topic, "))
}
