package experiment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/chaos/scenario"
)

func TestNodesAreNamedByID(t *testing.T) {
	t.Parallel()
	r := &runner{ids: []int32{3, 1, 2}, labels: map[int32]string{2: "kafka-b"}}
	require.Equal(t, "node 3", r.name(0))
	require.Equal(t, "nodes 1, 2 (kafka-b)", r.name(1, 2))
}

func TestTargetsFollowRenamedTopics(t *testing.T) {
	t.Parallel()
	for target, want := range map[string]string{
		"partition/orders/0": "partition/orders-2/0",
		"partition/o*/*":     "partition/o*-2/*",
		"partition/*/0":      "partition/*/0",
		"partition/theirs/0": "partition/theirs/0",
		"partition":          "partition",
		"disk/orders":        "disk/orders",
	} {
		s := &scenario.Scenario{Topics: map[string]int32{"orders": 6, "other": 1}, Faults: []scenario.Fault{{Target: target}}}
		got := withTopicSuffix(s, "-2")
		require.Equal(t, map[string]int32{"orders-2": 6, "other-2": 1}, got.Topics)
		require.Equal(t, want, got.Faults[0].Target)
		require.Equal(t, target, s.Faults[0].Target, "the original is unchanged")
	}
}
