package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/topic"
)

// Goal: a topic's life through the command line. Method: a fake cluster.
func TestTopicLife(t *testing.T) {
	c := fake(t)
	r := chronik(t, "", "topic", "create", "orders", "-p", "3", "-r", "1", "--config", "retention.ms=60000", "--json")
	created := into[topic.Info](t, r)
	require.Equal(t, topic.Info{Name: "orders", ID: created.ID, Partitions: 3, ReplicationFactor: 1}, created)
	require.Len(t, created.ID, 22)
	chronik(t, "", "topic", "create", "orders").fails(t, cli.ExitFailure, `topic "orders" already exists`)
	chronik(t, "", "topic", "create", "wide", "-r", "5").fails(t, cli.ExitFailure, "(INVALID_REPLICATION_FACTOR)")
	require.Contains(t, chronik(t, "", "topic", "create", "alpha", "-p", "1", "-r", "1").ok(t).out, "created topic alpha with 1 partition, replication factor 1\n")

	list := into[[]topic.Info](t, chronik(t, "", "topic", "list", "--json"))
	require.Len(t, list, 2)
	require.Equal(t, "alpha", list[0].Name)
	require.Equal(t, created, list[1])
	require.Regexp(t, `(?m)^TOPIC +PARTITIONS +REPLICAS\nalpha +1 +1\norders +3 +1\n$`, chronik(t, "", "topic", "list").ok(t).out)

	produceRecords(t, c, &kgo.Record{Topic: "orders", Partition: 2, Value: []byte("v")})
	d := into[topic.Description](t, chronik(t, "", "topic", "describe", "orders", "--json"))
	require.Equal(t, created.ID, d.ID)
	require.Len(t, d.Partitions, 3)
	require.Equal(t, int64(0), *d.Partitions[1].HighWatermark)
	require.Equal(t, int64(1), *d.Partitions[2].HighWatermark)
	require.Equal(t, int64(0), *d.Partitions[2].LogStartOffset)
	require.Equal(t, []int32{d.Partitions[2].Leader}, d.Partitions[2].Replicas)
	require.Contains(t, d.Configs, topic.ConfigInfo{Key: "retention.ms", Value: new("60000"), Source: "dynamic_topic_config"})
	text := chronik(t, "", "topic", "describe", "orders").ok(t).out
	require.Regexp(t, `retention\.ms +60000`, text)
	require.NotContains(t, text, "segment.bytes")
	require.Contains(t, chronik(t, "", "topic", "describe", "orders", "--all-configs").ok(t).out, "max.message.bytes")

	r = chronik(t, "", "topic", "delete", "orders", "nope", "--yes")
	r.fails(t, cli.ExitFailure, `topic "nope" does not exist`)
	require.Equal(t, "deleted topic orders\n", r.out)
	chronik(t, "", "topic", "describe", "orders").fails(t, cli.ExitFailure, `topic "orders" does not exist`)
	require.JSONEq(t, `{"deleted":["alpha"]}`, chronik(t, "", "topic", "delete", "alpha", "-y", "--json").ok(t).out)
	require.Equal(t, "[]\n", chronik(t, "", "topic", "list", "--json").ok(t).out)
}

// Goal: a topic is changed through the command line. Method: a fake cluster.
func TestTopicAlterAndTrim(t *testing.T) {
	c := fake(t)
	chronik(t, "", "topic", "create", "orders", "-p", "2", "-r", "1", "--config", "retention.ms=60000").ok(t)
	require.JSONEq(t, `{"name":"orders","set":{"max.message.bytes":"5000"},"unset":["retention.ms"],"partitions":3,"dry_run":false}`,
		chronik(t, "", "topic", "alter", "orders", "-c", "max.message.bytes=5000", "--unset", "retention.ms", "-p", "3", "--json").ok(t).out)
	d := into[topic.Description](t, chronik(t, "", "topic", "describe", "orders", "--json"))
	require.Len(t, d.Partitions, 3)
	require.Contains(t, d.Configs, topic.ConfigInfo{Key: "max.message.bytes", Value: new("5000"), Source: "dynamic_topic_config"})
	require.NotContains(t, chronik(t, "", "topic", "describe", "orders").out, "retention.ms")
	require.Equal(t, "would alter topic orders: 1 config changed, 5 partitions\n",
		chronik(t, "", "topic", "alter", "orders", "-c", "retention.ms=1", "-p", "5", "--dry-run").ok(t).out)
	require.Len(t, into[topic.Description](t, chronik(t, "", "topic", "describe", "orders", "--json")).Partitions, 3)
	chronik(t, "", "topic", "alter", "orders").fails(t, cli.ExitUsage, "nothing to change")
	chronik(t, "", "topic", "alter", "orders", "--unset", "retention.mss").fails(t, cli.ExitFailure, `unknown topic config "retention.mss"`)
	chronik(t, "", "topic", "alter", "nope", "-p", "2").fails(t, cli.ExitFailure, `topic "nope" does not exist`)
	chronik(t, "", "topic", "alter", "orders", "-p", "2").fails(t, cli.ExitFailure, "(INVALID_PARTITIONS)")

	for i := range 6 {
		produceRecords(t, c, &kgo.Record{Topic: "orders", Partition: int32(i % 2), Value: []byte("v")})
	}
	chronik(t, "", "topic", "trim", "orders").fails(t, cli.ExitUsage, "needs --yes")
	chronik(t, "", "topic", "trim", "orders", "-y", "--before", "2").fails(t, cli.ExitUsage, "must be given together")
	chronik(t, "", "topic", "trim", "orders", "-y", "-p", "9", "--before", "2").fails(t, cli.ExitFailure, `topic "orders" has no partition 9`)
	chronik(t, "", "topic", "trim", "orders", "-y", "-p", "0", "--before", "99").fails(t, cli.ExitFailure, "the log ends before that offset")
	require.Equal(t, "orders-0 starts at offset 2\n", chronik(t, "", "topic", "trim", "orders", "-y", "-p", "0", "--before", "2").ok(t).out)
	require.JSONEq(t, `[{"partition":0,"log_start_offset":3},{"partition":1,"log_start_offset":3},{"partition":2,"log_start_offset":0}]`,
		chronik(t, "", "topic", "trim", "orders", "-y", "--json").ok(t).out)
	require.Equal(t, int64(3), *into[topic.Description](t, chronik(t, "", "topic", "describe", "orders", "--json")).Partitions[1].LogStartOffset)
}

// Goal: deleting asks on a terminal, and no answer but yes deletes. Method: a
// pseudo terminal as stdin.
func TestTopicDeleteAsksOnATerminal(t *testing.T) {
	fake(t, "orders")
	for _, answer := range []string{"\n", "n\n", "no\n", "yesterday\n"} {
		r := chronikIn(t, terminal(t, answer), "topic", "delete", "orders")
		require.Equal(t, result{cli.ExitFailure, "", "Delete orders and all records? [y/N] chronik: nothing was deleted\n"}, r)
	}
	r := chronikIn(t, terminal(t, "Yes\n"), "topic", "delete", "orders").ok(t)
	require.Equal(t, "deleted topic orders\n", r.out)
}
