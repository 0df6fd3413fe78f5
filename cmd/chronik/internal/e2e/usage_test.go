package e2e

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/root"
	"chronik/cmd/chronik/internal/version"
)

// Goal: a mistake in the command line is exit code 2 and one sentence that
// says what is wrong. Method: a table of mistakes; none of them reaches a
// broker.
func TestUsageMistakes(t *testing.T) {
	t.Setenv("CHRONIK_BOOTSTRAP", "127.0.0.1:1")
	for _, c := range []struct{ args, text string }{
		{"", "needs a command"},
		{"topic", "chronik topic needs a command"},
		{"sart", `there is no command "chronik sart", did you mean "start"?`},
		{"topic crate x", `there is no command "chronik topic crate"`},
		{"version extra", `unknown command "extra" for "chronik version"`},
		{"topic create", "topic name is missing (see 'chronik topic create --help')"},
		{"topic create a b", "one topic name expected, not 2: a b"},
		{"topic create a --partitions 0", "--partitions must be at least 1, not 0"},
		{"topic create a --replication-factor 0", "--replication-factor must be at least 1, not 0"},
		{"topic create a --partitions many", "see 'chronik topic create --help'"},
		{"topic create a --config x", `--config "x" is not KEY=VALUE`},
		{"topic list --nope", "unknown flag: --nope"},
		{"topic list --bootstrap ,", "has an empty address"},
		{"topic delete", "topic name is missing"},
		{"group delete", "group name is missing"},
		{"user delete", "user name is missing"},
		{"produce -t t", "give the topic as an argument"},
		{"produce t -K :", "use -k for the key separator"},
		{"consume t -J", "use --json"},
		{"consume t -c 1", "use -n to limit"},
		{"topic delete a", "deleting a needs --yes"},
		{"produce", "topic name is missing"},
		{"produce t --acks 2", `--acks "2" is not one of all, 1, 0`},
		{"produce t --acks 1 --idempotent", "--idempotent needs --acks all"},
		{"produce t --compression zip", "is not one of none, gzip, snappy, lz4, zstd"},
		{"produce t --header x", `--header "x" is not KEY=VALUE`},
		{"produce t --partition -1", "--partition must be 0 or more"},
		{"produce t --max-record-bytes 0", "--max-record-bytes must be between 1 and"},
		{`produce t --key-separator \q`, "has an unknown escape sequence"},
		{"consume", "topic name is missing"},
		{"consume t --from-beginning --offset 1", "only one of --from-beginning, --offset and --from-time"},
		{"consume t --group g --offset 1", "--group cannot be used with --offset or --partition"},
		{"consume t --group g --partition 1", "--group cannot be used with --offset or --partition"},
		{"consume t --json --format %v", "only one of --json and --format"},
		{"consume t --format %q", `--format "%q"`},
		{"consume t --max-messages 0", "--max-messages must be at least 1, not 0"},
		{"consume t --from-time yesterday", `--from-time "yesterday" is not a time like`},
		{"group describe", "group name is missing"},
		{"txn describe", "transactional ID is missing"},
		{"txn abort", "transactional ID is missing"},
		{"txn abort x", "aborting the open transaction of x needs --yes"},
		{"txn abort --topic t", "a hanging transaction requires --topic, --partition and --producer"},
		{"txn abort x --topic t", "a transactional ID cannot be given with --topic"},
		{"produce t --transaction-lines 5", "transactions require a non-empty --transactional-id"},
		{"produce t --transactional-id x --transaction-lines 0", "--transaction-lines must be at least 1, not 0"},
		{"produce t --transactional-id x --acks 1", "--transactional-id needs --acks all"},
		{"acl add bob read", "requires at least 3 arg(s)"},
		{"acl add bob reed topic:t", `unknown operation "reed", did you mean "read"?`},
		{"acl add bob write group:g", "write does not apply to group:NAME; use one of read, delete"},
		{"acl add bob read t", `resource "t" is not TYPE:NAME`},
		{"acl add bob read table:t", `unknown type "table"`},
		{"acl remove bob read", "expected USER"},
		{"acl explain bob read topic:t*", "is a pattern"},
		{"start --super-users admin", `super user "admin" is not of the form User:NAME`},
		{"start --allow-everyone-if-no-acl-found", "has no effect without super-users"},
		{"bench", "chronik bench needs a command"},
		{"bench prodcue", `there is no command "chronik bench prodcue", did you mean "produce"?`},
		{"bench produce --record-size 5", `record size "5": 5 is not between 28`},
		{"bench produce --record-size uniform:9", "uniform wants two sizes"},
		{"bench produce --acks 1 --idempotent", "--idempotent needs --acks all"},
		{"bench produce --acks 2", `--acks "2" is not one of all, 1, 0 (see 'chronik bench produce --help')`},
		{"bench produce --topic-config x", `--topic-config "x" is not KEY=VALUE`},
		{"bench produce --server self --bootstrap a", "only one of --server and --bootstrap"},
		{"bench produce --server self --nodes 2", "--nodes must be 1, 3 or 5, not 2"},
		{"bench produce --partitions 1,2", "--partitions has several values"},
		{"bench produce --keys x", `--keys "x" are not one of sticky`},
		{"bench failover", "failover needs to break something"},
		{"bench report", "requires at least 1 arg"},
		{"dump wal", "either DIR or --data-dir is needed"},
		{"dump wal a --data-dir b", "either DIR or --data-dir is needed"},
		{"dump segment", "segment file is missing"},
		{"dump segment a --json --records", "only one of --json and --records"},
		{"cluster", "chronik cluster needs a command"},
		{"cluster transfer-leader 5", "accepts 2 arg(s), received 1"},
		{"cluster transfer-leader five 2", "shard \"five\" is not a number"},
		{"cluster remove", "node is missing"},
		{"cluster compare t:x", "partition \"x\" is not a number"},
		{"cluster status now", "unknown command"},
		{"sim --seeds 5..1", `--seeds "5..1" is not FIRST..LAST`},
		{"sim --trace", "--trace needs --seed"},
		{"sim --seed 1 --seeds 1..2", "only one of --seed and --seeds"},
		{"sim --nodes 2", "--nodes must be 1, 3 or 5, not 2"},
		{"start now", `unknown command "now" for "chronik start"`},
		{"start --kafka-addr nohost", `kafka-addr "nohost" is not HOST:PORT`},
		{"start --advertise-kafka-addr :9092", "names no host"},
		{"start --listeners SSL://127.0.0.1:0", "needs kafka-tls-cert and kafka-tls-key"},
		{"start --kafka-tls-cert a --kafka-tls-key b", "have no effect without an SSL or SASL_SSL listener"},
		{"start --listeners IN://127.0.0.1:0 --listener-protocols IN:TLS", `protocol "TLS" is not one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL`},
		{"start --listener-protocols OUT:SSL", `listener-protocols: "OUT" is not defined in listeners`},
		{"start --listeners SSL://127.0.0.1:0 --kafka-tls-cert a --kafka-tls-key b --kafka-tls-client-ca c --kafka-tls-principals RULE", "is neither DEFAULT nor RULE"},
		{"start --log-level loud", `--log-level "loud" is not one of`},
		{"start --log-format xml", `--log-format "xml" is not one of`},
		{"start --default-partitions 0", "--default-partitions must be more than 0"},
		{"start --tail-bytes 1XB", `--tail-bytes: "1XB" is not a size like`},
		{"start --tail-bytes 0", "leave it out for the default"},
		{"start --shutdown-timeout 30", `"30" has no unit: write 30s`},
		{"start --auto-create-topics false", "--auto-create-topics=false"},
		{"topic delete a --yes true", "--yes=true"},
		{"start --kafka-adr a:1", "unknown flag: --kafka-adr, did you mean --kafka-addr?"},
		{"start --rack north\"", "has an unmatched quote"},
		{"topic create a --partitions 1.5", `--partitions: "1.5" is not a whole number`},
		{"topic create a --config retention.ms=long", "or a number of milliseconds"},
		{"topic create a --config retention.bytes=much", `retention.bytes: "much" is not a size like`},
		{"cluster status --admin https://a", "scheme https is not supported"},
		{"start --memory 64MiB", "memory budget of 64 MiB: a node needs 256 MiB"},
		{"start --memory 1GiB --tail-bytes 900MiB", "1028 MiB together, are more than two thirds of the memory budget of 1024 MiB"},
		{"start --shutdown-timeout 0s", "--shutdown-timeout must be more than 0"},
		{"start --config /does/not/exist.yaml", "config file /does/not/exist.yaml"},
	} {
		t.Run(c.args, func(t *testing.T) {
			r := chronik(t, "", strings.Fields(c.args)...)
			r.fails(t, cli.ExitUsage, c.text)
			require.Empty(t, r.out)
		})
	}
}

// Goal: every command says what it does, with an example, and what its JSON
// holds. Method: walk all commands.
func TestEveryCommandHasHelp(t *testing.T) {
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		t.Run(cmd.CommandPath(), func(t *testing.T) {
			require.NotEmpty(t, cmd.Short)
			require.Contains(t, cmd.Example, "chronik ")
			if cmd.Flags().Lookup("json") != nil {
				require.Contains(t, cmd.Long, "--json prints")
			}
			r := chronik(t, "", append(strings.Fields(cmd.CommandPath())[1:], "--help")...).ok(t)
			require.Contains(t, r.out, "Examples:")
			require.Empty(t, r.err)
			for line := range strings.Lines(cmd.Long) {
				require.LessOrEqual(t, len([]rune(strings.TrimRight(line, "\n"))), 90, line)
			}
		})
		for _, sub := range cmd.Commands() {
			if sub.Name() != "help" && sub.Name() != "completion" {
				walk(sub)
			}
		}
	}
	walk(root.Command())
}

// Goal: without a broker each client command fails at once, with a sentence.
// Method: a port that nobody listens on.
func TestNoBrokerIsOneSentence(t *testing.T) {
	addr := freeAddr(t)
	for _, args := range []string{"topic list", "topic create x", "topic describe x", "topic delete x --yes", "produce x", "consume x", "group list", "group describe x", "bench produce"} {
		r := chronik(t, "a\n", append(strings.Fields(args), "--bootstrap", addr)...)
		r.fails(t, cli.ExitFailure, "no broker can be reached at "+addr+": connection refused")
	}
}

func TestSeedsGetADefaultPort(t *testing.T) {
	f := cli.ClientFlags{Bootstrap: "a, b:1,[::1],[::1]:2"}
	seeds, err := f.Seeds()
	require.NoError(t, err)
	require.Equal(t, []string{"a:9092", "b:1", "[::1]:9092", "[::1]:2"}, seeds)
}

func TestBootstrapFlagBeatsVariable(t *testing.T) {
	t.Setenv("CHRONIK_BOOTSTRAP", "")
	require.Equal(t, cli.DefaultBootstrap, (&cli.ClientFlags{}).Brokers())
	t.Setenv("CHRONIK_BOOTSTRAP", "variable:1")
	require.Equal(t, "variable:1", (&cli.ClientFlags{}).Brokers())
	require.Equal(t, "flag:1", (&cli.ClientFlags{Bootstrap: "flag:1"}).Brokers())
}

func TestVersionJSON(t *testing.T) {
	v := into[version.Info](t, chronik(t, "", "version", "--json"))
	require.Equal(t, cli.Version, v.Version)
	require.NotEmpty(t, v.Go)
	require.Contains(t, chronik(t, "", "version").ok(t).out, "chronik "+cli.Version)
	require.Contains(t, chronik(t, "", "--version").ok(t).out, "chronik version "+cli.Version+" (")
}

// Goal: an empty name, as from a shell's variable that is not set, is a mistake, and no
// success that wrote nothing.
func TestEmptyNamesAreMissing(t *testing.T) {
	fake(t, "t")
	chronik(t, "a\n", "produce", "").fails(t, cli.ExitUsage, "topic name is missing")
	chronik(t, "", "group", "describe", "").fails(t, cli.ExitUsage, "group name is missing")
}
