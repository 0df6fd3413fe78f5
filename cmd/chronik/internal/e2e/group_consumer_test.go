package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/group"
	"chronik/internal/tier"
)

// Every group command, backup and restore work on a group of the consumer protocol, and none
// changes the offsets of a group that has members.
func TestCommandsHandleConsumerProtocolGroups(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	c, a, run := ownNode(t)
	describe := func(name string) group.Description {
		return into[group.Description](t, run("group", "describe", name, "--json"))
	}
	join := func(name string) *kgo.Client {
		member := newClient(t, c.OptValue(kgo.SeedBrokers).([]string)[0], kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"),
			kgo.ServerSideBalancer(), kgo.DisableAutoCommit())
		eventually(t, "the member owns the topic", func() bool {
			groups, err := a.DescribeConsumerGroups(ctx, name)
			return err == nil && groups[name].State == "Stable" && len(groups.AssignedPartitions()["t"]) == 2
		})
		return member
	}
	run("topic", "create", "t", "--partitions", "2").ok(t)
	for _, r := range tenRecords("t", time.Now().Add(-time.Hour)) {
		require.NoError(t, c.ProduceSync(ctx, r).FirstErr())
	}
	require.NoError(t, a.CommitAllOffsets(ctx, "g", offsetAt("t", 0, 4)))
	member := join("g")

	require.Equal(t, []group.Info{{Group: "g", State: "Stable", Type: "consumer", ProtocolType: "consumer", Coordinator: 1}},
		into[[]group.Info](t, run("group", "list", "--json")))
	d := describe("g")
	require.Equal(t, []any{"consumer", "uniform", int64(6)}, []any{d.Type, d.Protocol, d.TotalLag})
	require.Len(t, d.Members, 1)
	m := d.Members[0]
	require.Equal(t, []cli.TopicPartitions{{Topic: "t", Partitions: []int32{0, 1}}}, m.Assignment)
	require.Equal(t, []any{m.Assignment, d.Epoch, d.AssignmentEpoch, "consumer"}, []any{m.Target, m.Epoch, m.Epoch, m.Type})
	require.Equal(t, m.MemberID, d.Partitions[1].MemberID)
	require.InDelta(t, 57*60, *d.Partitions[0].LagSeconds, 61)
	require.Nil(t, d.Partitions[1].LagSeconds)
	require.Regexp(t, `type consumer, epoch \d+.*\n\nMEMBER.*TARGET +EPOCH +TYPE\n`, run("group", "describe", "g").ok(t).out)

	run("group", "reset", "g", "--topic", "t", "-B").fails(t, cli.ExitFailure, `group "g" has 1 member: stop them first`)
	run("group", "delete", "g", "-y").fails(t, cli.ExitFailure, `group "g" has members: stop them first`)
	run("backup", dir).ok(t)
	other := join("r-g")
	run("restore", dir, "--prefix", "r-").fails(t, cli.ExitFailure, `group "r-g" has 1 member: stop them first`)
	run("topic", "describe", "r-t").fails(t, cli.ExitFailure, "does not exist")
	other.Close()
	member.Close()
	eventually(t, "the members leave", func() bool { return describe("g").State == "Empty" && describe("r-g").State == "Empty" })
	run("restore", dir, "--prefix", "r-").ok(t)
	require.EqualValues(t, 4, *describe("r-g").Partitions[0].Committed)

	// Behind the log start, the lag in seconds is the age of the first remaining record.
	run("group", "reset", "g", "--topic", "t", "-B").ok(t)
	_, err := a.DeleteRecords(ctx, offsetAt("t", 0, 8))
	require.NoError(t, err)
	d = describe("g")
	require.EqualValues(t, 15, d.TotalLag)
	require.InDelta(t, 53*60, *d.Partitions[0].LagSeconds, 61)
	run("group", "delete", "g", "-y").ok(t)
	run("group", "describe", "g").fails(t, cli.ExitFailure, `group "g" does not exist`)
}
