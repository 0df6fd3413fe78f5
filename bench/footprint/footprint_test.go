package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a figure at its limit passes, one above it is named with both values.
func TestLimits(t *testing.T) {
	fs := figures(slices.Clone(limits[:]))
	for i := range fs {
		require.NotEmpty(t, fs[i].What)
		require.NotEmpty(t, fs[i].Unit)
		require.Positive(t, fs[i].Limit)
		fs[i].Measured = fs[i].Limit
	}
	require.NoError(t, fs.missed())
	fs[crashStart].Measured = 5.25
	fs[idleCPU].Measured = 7
	require.EqualError(t, fs.missed(), "above the limit: start after kill -9 with 10,000 partitions and 1 GiB of data: 5.25 s, the limit is 5 s; "+
		"CPU usage of each of three idle nodes, 3,000 partitions with three replicas: 7.00 % of a core, the limit is 5 % of a core")
	require.Zero(t, limits[crashStart].Measured, "the limits are not written to")
}

func TestTable(t *testing.T) {
	var b strings.Builder
	require.NoError(t, figures{{What: "start", Unit: "ms", Measured: 71.234, Limit: 300}, {What: "memory", Unit: "MB", Measured: 34, Limit: 60}}.table(&b))
	require.Equal(t, "what    measured  limit\nstart   71.23 ms  300\nmemory  34.00 MB  60\n", b.String())
}
