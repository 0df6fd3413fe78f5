//go:build integration

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker/brokertest"
	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
)

// Quotas are set, explained, backed up and deleted. A restore keeps those that the cluster has.
func TestQuotaCommandsAndBackup(t *testing.T) {
	t.Parallel()
	start := func() func(line string, more ...string) result {
		b := brokertest.Start(t, brokertest.Small)
		return func(line string, more ...string) result {
			return chronik(t, "", append(append(strings.Fields(line), more...), "--bootstrap", b.Addrs().Kafka)...)
		}
	}
	run, dir := start(), t.TempDir()
	require.Equal(t, "[]\n", run("quota list --json").ok(t).out)
	require.Equal(t, "set for user=<default>: producer_byte_rate=10MiB, consumer_byte_rate=20MiB\n",
		run("quota set --default-user producer_byte_rate=10MiB consumer-byte-rate=20MiB/s").ok(t).out)
	run("quota set --user User:alice --client-id=app producer_byte_rate=1001 request_percentage=0.5").ok(t)
	run("quota set --ip 10.0.0.1 connection_creation_rate=5").ok(t)
	require.Regexp(t, `user=alice,client-id=app +producer_byte_rate +1001B? *\n *user=<default> +consumer_byte_rate +20MiB`, run("quota explain --user alice --client-id app").ok(t).out)
	require.Len(t, into[[]cli.QuotaInfo](t, run("quota list --user alice --json")), 1)
	for line, want := range map[string]string{
		"set producer_byte_rate=1":                       "name an entity",
		"set --user a --default-user a=1":                "either --user or --default-user",
		"set --user= producer_byte_rate=1":               "--user is empty",
		"set --user a speed=1":                           `unknown quota "speed"`,
		"set --user a request_percentage=0":              "greater than 0",
		"set --user a connection_creation_rate=1":        "applies to addresses",
		"set --ip 10.0.0.0/8 connection_creation_rate=1": "not an IP address",
	} {
		run("quota "+line).fails(t, cli.ExitUsage, want)
	}

	run("topic create t").ok(t)
	require.Equal(t, 3, into[engine.Summary](t, run("backup --json", dir)).Quotas)
	other := start()
	other("quota set --ip 10.0.0.1 connection_creation_rate=6").ok(t)
	require.Zero(t, into[engine.Restored](t, other("restore --json --prefix p", dir)).Quotas)
	require.Equal(t, 2, into[engine.Restored](t, other("restore --json", dir)).Quotas)
	require.Equal(t, strings.Replace(run("quota list --json").out, `rate": 5`, `rate": 6`, 1), other("quota list --json").out)

	require.Equal(t, "deleted for user=<default>: consumer_byte_rate=20MiB\n", run("quota delete --default-user consumer_byte_rate").ok(t).out)
	run("quota delete --default-user").ok(t)
	run("quota delete --default-user").fails(t, cli.ExitFailure, "user=<default> has no such quota")
}
