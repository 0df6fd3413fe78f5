package e2e

import (
	"encoding/base64"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/dump"
	"chronik/cmd/chronik/internal/group"
	"chronik/cmd/chronik/internal/topic"
	"chronik/internal/tier"
)

// Goal: a node answers each way to say where reading begins as the command line
// promises. Method: ten records in one of two partitions; the time to start at is
// that of a record that another process wrote later than those before it.
func TestNodeReadsFromWhereItIsAsked(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := startNode(t, t.TempDir())
	n.chronik(t, "", "topic", "create", "t", "-p", "2").ok(t)
	n.chronik(t, "0\n1\n2\n3\n4\n5\n", "produce", "t", "-p", "1").ok(t)
	n.chronik(t, "6\n7\n8\n9\n", "produce", "t", "-p", "1").ok(t)
	records := jsonLines[consume.Record](t, n.chronik(t, "", "consume", "t", "--until-end", "--json").ok(t).out)
	require.Len(t, records, 10)
	for flags, want := range map[string]string{
		"-p 1 --offset 7":                                "789",
		"-p 1 --offset 10":                               "",
		"-p 1 --offset -3":                               "789",
		"-p 1 --offset 2 --max-messages 4":               "2345",
		"--offset -4":                                    "6789",
		"--from-time " + *records[6].Timestamp:           "6789",
		"--from-time 1h":                                 "0123456789",
		"--from-time 2100-01-01T00:00:00Z":               "",
		"--group g --from-time " + *records[6].Timestamp: "6789",
	} {
		args := append([]string{"consume", "t", "--until-end"}, strings.Fields(flags)...)
		require.Equal(t, want, strings.ReplaceAll(n.chronik(t, "", args...).ok(t).out, "\n", ""), flags)
	}
	n.chronik(t, "", "consume", "t", "-p", "1", "--offset", "11").fails(t, cli.ExitFailure,
		"t-1: offset 11 is out of range: the log holds offsets from 0 up to, not including, 10")
	n.stop(t)
}

// Goal: a node describes a topic and lists groups as they are, in JSON and in
// tables.
func TestNodeDescribesTopicsAndGroups(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := startNode(t, t.TempDir())
	require.Equal(t, "[]\n", n.chronik(t, "", "group", "list", "--json").ok(t).out)
	created := into[topic.Info](t, n.chronik(t, "", "topic", "create", "orders", "-p", "2", "--config", "retention.ms=60000000", "--json"))
	n.chronik(t, "a\nb\nc\n", "produce", "orders", "-p", "1").ok(t)
	n.chronik(t, "", "topic", "trim", "orders", "-y", "-p", "1", "--before", "1").ok(t)

	d := into[topic.Description](t, n.chronik(t, "", "topic", "describe", "orders", "--json"))
	require.Equal(t, "orders", d.Name)
	require.Equal(t, created.ID, d.ID)
	require.Len(t, d.Partitions, 2)
	for i, want := range []topic.PartitionInfo{
		{Partition: 0, LogStartOffset: new(int64(0)), HighWatermark: new(int64(0))},
		{Partition: 1, LogStartOffset: new(int64(1)), HighWatermark: new(int64(3))},
	} {
		want.Leader, want.Replicas, want.ISR = 1, []int32{1}, []int32{1}
		want.LeaderEpoch = d.Partitions[i].LeaderEpoch // it depends on elections
		require.Equal(t, want, d.Partitions[i])
	}
	require.Contains(t, d.Configs, topic.ConfigInfo{Key: "retention.ms", Value: new("60000000"), Source: "dynamic_topic_config"})
	text := n.chronik(t, "", "topic", "describe", "orders").ok(t).out
	require.Regexp(t, `(?m)^ +1 +1 +\d+ +1 +1 +1 +3$`, text)
	require.Regexp(t, `(?m)^retention\.ms +60000000 +dynamic_topic_config$`, text)
	require.NotContains(t, text, "max.message.bytes")
	require.Regexp(t, `(?m)^max\.message\.bytes +\d+ `, n.chronik(t, "", "topic", "describe", "orders", "--all-configs").ok(t).out)
	n.chronik(t, "", "topic", "describe", "nope").fails(t, cli.ExitFailure, `topic "nope" does not exist`)

	n.chronik(t, "", "consume", "orders", "-g", "billing", "--until-end").ok(t)
	require.Equal(t, []group.Info{{Group: "billing", State: "Empty", Type: "classic", ProtocolType: "consumer", Coordinator: 1}}, into[[]group.Info](t, n.chronik(t, "", "group", "list", "--json")))
	require.Regexp(t, `^GROUP +STATE +TYPE +COORDINATOR +GROUP PROTOCOL\nbilling +Empty +consumer +1 +classic\n$`,
		n.chronik(t, "", "group", "list").ok(t).out)
	n.stop(t)
}

// Goal: a segment that a node wrote is shown as its producers sent it. Method:
// so much that hardly shrinks that the partition gets a file of its own.
func TestDumpShowsSegmentsOfANode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	n.chronik(t, "", "topic", "create", "t", "-p", "1").ok(t)
	const records, size = 40, 15_000
	noise := rand.NewChaCha8([32]byte{})
	var in strings.Builder
	for range records {
		line := make([]byte, size)
		_, _ = noise.Read(line) // it never fails
		// A batch that does not shrink at all is sent as it is.
		in.WriteString(base64.StdEncoding.EncodeToString(line) + strings.Repeat("x", size/4) + "\n")
	}
	n.chronik(t, in.String(), "produce", "t", "-z", "zstd").ok(t)
	n.stop(t)

	files, err := filepath.Glob(filepath.Join(dir, "replicas", "*", "*", "p*", "*.log"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	next := int64(0)
	for _, b := range jsonLines[dump.BatchInfo](t, n.chronik(t, "", "dump", "segment", files[0], "--json").ok(t).out) {
		require.Equal(t, next, b.BaseOffset)
		require.Equal(t, "zstd", b.Codec)
		require.GreaterOrEqual(t, b.ProducerID, int64(0))
		require.Equal(t, int32(next), b.BaseSequence)
		require.True(t, b.Intact)
		next = b.LastOffset + 1
	}
	require.Equal(t, int64(records), next)
	text := n.chronik(t, "", "dump", "segment", files[0], "--records").ok(t).out
	first, _, _ := strings.Cut(in.String(), "\n")
	require.Contains(t, text, `  offset=0 key=null value="`+first+`"`+"\n")
	require.Equal(t, records, strings.Count(text, "  offset="))
}
