//go:build integration

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/config"
	"chronik/cmd/chronik/internal/topic"
	"chronik/wal/vfs"
)

// commandsOn returns a function that runs command lines against a new node.
func commandsOn(t *testing.T, opts ...brokertest.Option) func(line string, more ...string) result {
	b := brokertest.Start(t, append(opts, brokertest.Small, brokertest.OnFS(vfs.NewMem(1)))...)
	return func(line string, more ...string) result {
		return chronik(t, "", append(append(strings.Fields(line), more...), "--bootstrap", b.Addrs().Kafka)...)
	}
}

func TestConfigCommands(t *testing.T) {
	t.Parallel()
	run := commandsOn(t, func(cfg *broker.Config) { cfg.DefaultPartitions = 2 })
	require.Equal(t, "[]\n", run("config list --json").ok(t).out)
	require.Contains(t, run("config describe").ok(t).out, "all configs have their default value")
	require.Equal(t, "set for cluster: log.retention.ms=2592000000, message.max.bytes=8388608\n",
		run("config set log.retention.ms=30d message.max.bytes=8MiB").ok(t).out)
	run("config set --broker 1 log.cleaner.backoff.ms=1s").ok(t)
	run("config set --group g consumer.session.timeout.ms=10s").ok(t)
	require.Equal(t, "would set for cluster: num.partitions=9\n", run("config set num.partitions=9 --dry-run").ok(t).out)
	require.Regexp(t, `(?s)cluster +log.retention.ms +2592000000.*broker 1 +log.cleaner.backoff.ms +1000.*group g +consumer.session.timeout.ms +10000`, run("config list").ok(t).out)
	require.Equal(t, []config.Info{
		{Resource: "cluster", Key: "log.cleaner.backoff.ms", Value: new("15000"), Source: "default_config"},
		{Resource: "cluster", Key: "message.max.bytes", Value: new("8388608"), Source: "dynamic_default_broker_config"},
		{Resource: "cluster", Key: "num.partitions", Value: new("2"), Source: "static_broker_config"},
	}, into[[]config.Info](t, run("config describe --json num.partitions message.max.bytes log.cleaner.backoff.ms")))
	require.NotContains(t, run("config describe --all").ok(t).out, "read-only")
	require.Regexp(t, `log.cleaner.backoff.ms +1000 +dynamic_broker_config *\n *log.dirs .* read-only`, run("config show --broker 1").ok(t).out)
	require.Regexp(t, `5000 +default_config *\n.* 10000 +group_config`, run("config describe -g g --all").ok(t).out)
	run("config set --logger 1 root=ERROR").ok(t)
	require.Regexp(t, `root +ERROR`, run("config describe --logger 1").ok(t).out)
	run("topic create t").ok(t)
	require.Regexp(t, `retention.ms +2592000000 +dynamic_default_broker_config`, run("topic describe t").ok(t).out)

	for line, want := range map[string]string{
		"set log.retention.hours=1 --broker 1 --group g": "only one of",
		"set --group= a=1":           "--group is empty",
		"set num.partitions":         "not KEY=VALUE",
		"set log.retention.ms=1h":    "needs --yes",
		"set log.retention.bytes=1":  "needs --yes",
		"delete log.retention.ms":    "needs --yes",
		"describe --entity-type foo": "use --broker ID",
	} {
		run("config "+line).fails(t, cli.ExitUsage, want)
	}
	for line, want := range map[string]string{
		"set retention.ms=1d":             "Did you mean log.retention.ms?",
		"set num.partitions=0":            "INVALID_REQUEST",
		"set --broker 1 num.partitions=3": "cannot be set for a single broker",
		"describe --broker 7":             "broker 7",
		"describe speed":                  `cluster has no config "speed"`,
		"delete num.partitions":           `cluster has no value for "num.partitions"`,
	} {
		run("config "+line).fails(t, cli.ExitFailure, want)
	}
	require.Contains(t, run("config delete log.retention.ms --dry-run").ok(t).err, "deletes the records")
	require.Equal(t, []string{"log.retention.ms"}, into[config.Change](t, run("config delete log.retention.ms --yes --json")).Deleted)
	run("config delete --group g consumer.session.timeout.ms").ok(t)
	require.Len(t, into[[]config.Info](t, run("config list --json")), 2)
}

// A restored topic keeps the retention that it had inherited, wherever it goes, and the topics that
// are there keep theirs.
func TestRestoreKeepsInheritedValues(t *testing.T) {
	t.Parallel()
	source, dir := commandsOn(t), t.TempDir()
	source("config set log.retention.hours=8760 num.partitions=2").ok(t)
	source("config set --group g consumer.session.timeout.ms=10s").ok(t)
	source("topic create t").ok(t)
	require.Contains(t, source("backup", dir).ok(t).out, "2 cluster defaults, 1 group configuration")
	retention := func(run func(string, ...string) result, name string) (text string) {
		for _, c := range into[topic.Description](t, run("topic describe --json "+name)).Configs {
			if c.Key == "retention.ms" {
				text = *c.Value + " " + c.Source
			}
		}
		return text
	}
	const pinned = "31536000000 dynamic_topic_config"

	empty := commandsOn(t)
	require.Empty(t, empty("restore --dry-run", dir).ok(t).err)
	restored := into[engine.Restored](t, empty("restore --json", dir))
	require.Equal(t, []int{2, 1}, []int{restored.Defaults, restored.GroupConfigs})
	require.Equal(t, source("config list").out, empty("config list").out)
	require.Equal(t, "31536000000 dynamic_default_broker_config", retention(empty, "t"))

	used := commandsOn(t)
	used("config set log.cleanup.policy=compact").ok(t)
	used("config set --group g consumer.session.timeout.ms=20s").ok(t)
	before := used("config list").out
	require.Contains(t, used("restore --prefix p-", dir).ok(t).err, `topic "p-t" gets the values that it had inherited as its own: cleanup.policy=delete retention.ms=31536000000`)
	require.Contains(t, used("restore", dir).ok(t).err, "other topics; to set them, run 'chronik config set log.retention.hours=8760 num.partitions=2'")
	require.Equal(t, []string{pinned, pinned, before}, []string{retention(used, "p-t"), retention(used, "t"), used("config list").out})

	own := commandsOn(t)
	own("config set log.retention.ms=1h --yes").ok(t)
	require.Contains(t, own("restore", dir).ok(t).err, "has its own; to set them, run 'chronik config set log.retention.hours=8760'")
	require.Equal(t, pinned, retention(own, "t"))

	old := commandsOn(t, func(cfg *broker.Config) { cfg.MaxLevel = metafsm.ConfigLevel - 1 })
	require.Contains(t, old("restore", dir).ok(t).err, "without cluster defaults and group configurations: they need a Chronik cluster at feature level 5")
	require.Equal(t, pinned, retention(old, "t"))
}
