package consume

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/position"
)

// Goal: a member that is given no partition is at the end only when the others
// are, instead of reporting success for what nobody has read.
func TestConsumeMemberWithoutPartitions(t *testing.T) {
	a, b := cli.PartitionKey{Topic: "t", Partition: 0}, cli.PartitionKey{Topic: "t", Partition: 1}
	r := &reader{
		flags: &consumeFlags{untilEnd: true, group: "g"}, positions: map[cli.PartitionKey]int64{},
		span: &position.Span{Starts: map[cli.PartitionKey]int64{a: 0, b: 0}, Ends: map[cli.PartitionKey]int64{a: 5, b: 7}},
	}
	r.committed = map[cli.PartitionKey]int64{a: 5, b: 6}
	require.True(t, r.idle())
	require.False(t, r.atEnd())
	r.committed[b] = 7
	require.True(t, r.atEnd())
	r.positions[a] = 4
	require.False(t, r.idle())
	require.False(t, r.atEnd())
}

// Goal: a group member that could not join, or was told of no commits yet, has not
// read to the end.
func TestUntilEndKnowsNothingAtFirst(t *testing.T) {
	a, b := cli.PartitionKey{Topic: "t", Partition: 0}, cli.PartitionKey{Topic: "t", Partition: 1}
	s := &position.Span{Starts: map[cli.PartitionKey]int64{a: 0, b: 0}, Ends: map[cli.PartitionKey]int64{a: 5, b: 0}}
	r := &reader{flags: &consumeFlags{untilEnd: true, group: "g"}, span: s, positions: make(map[cli.PartitionKey]int64)}
	require.False(t, r.atEnd())
	r.committed = map[cli.PartitionKey]int64{a: 4, b: 0}
	require.False(t, r.atEnd(), "another member has not read all")
	r.committed[a] = 5
	require.True(t, r.atEnd())
	r.positions = map[cli.PartitionKey]int64{a: 0}
	require.False(t, r.atEnd(), "its own partitions come first")
}
