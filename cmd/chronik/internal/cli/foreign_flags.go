package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// foreignFlag is a flag that users know from Kafka's tools, kcat or rpk. A row applies only where
// the command has no flag of that name, and the first row that applies wins.
type foreignFlag struct {
	command string // a command and its subcommands, such as "group reset"; empty for all
	names   string // separated by spaces
	flag    string // Chronik's flag; if set, the row applies only to commands that have it
	hint    string // what to type instead; if empty, the names work as aliases of flag
}

var foreignFlags = []foreignFlag{
	{"", "bootstrap-server bootstrap-servers broker-list brokers", "bootstrap", ""},
	{"", "bootstrap bootstrap-server bootstrap-controller broker-list brokers", "admin", "this command uses the admin API: give --admin HOST[:PORT] or --profile"},
	{"", "admin bootstrap-controller zookeeper", "bootstrap", "this command connects to brokers: give --bootstrap HOST[:PORT] or --profile"},
	{"", "consumer.config producer.config", "command-config", ""},
	{"", "consumer-property producer-property command-property", "command-config", "put client settings in a file and give it with --command-config"},
	{"", "execute", "dry-run", "the command applies the change unless --dry-run is given"},

	{"topic alter", "add-config", "config", "use --config KEY=VALUE, once for each key"},
	{"topic alter", "delete-config", "unset", "use --unset KEY"},
	{"topic create", "replicas", "replication-factor", ""},
	{"topic list", "exclude-internal", "internal", "internal topics are listed only with --internal"},
	{"topic list", "topic", "", "use 'chronik topic describe NAME' for one topic"},
	{"topic", "topic", "", "give the topic as an argument"},
	{"topic", "entity-type entity-name", "", "give the topic as an argument"},

	{"config", "entity-type entity-name entity-default broker-defaults broker-logger", "", "use --broker ID, --logger ID or --group NAME, or none of them for the cluster's defaults"},
	{"config", "topic", "", "use 'chronik topic describe' or 'chronik topic alter'"},
	{"config", "add-config delete-config", "", "give the keys as arguments of 'chronik config set' or 'chronik config delete'"},

	{"produce", "K", "key-separator", "use -k for the key separator"},
	{"produce", "topic t", "", "give the topic as an argument"},
	{"produce", "compression-codec", "compression", "use --compression CODEC"},
	{"produce", "request-required-acks", "acks", "use --acks all, 1 or 0"},
	{"produce", "property reader-property", "key-separator", "use --key-separator for keys and --header for headers"},

	{"consume", "topic", "", "give the topic as an argument"},
	{"consume", "include whitelist regex", "", "give a pattern with * or ? as the topic argument"},
	{"consume", "isolation-level", "read-committed", "use --read-committed; the default is read_uncommitted"},
	{"consume", "property formatter formatter-property", "format", `use --format, such as --format '%k\t%v\n', or --json`},
	{"consume", "timeout-ms", "until-end", "use --until-end to stop at the end of the topic"},
	{"consume", "J", "json", "use --json"},
	{"consume", "c", "max-messages", "use -n to limit the number of records"},
	{"consume", "G", "group", "use -g for the group"},
	{"consume", "K", "format", `use --format, such as --format '%k:%v\n'`},
	{"consume", "num", "max-messages", ""},

	{"group reset", "to-earliest", "from-beginning", ""},
	{"group reset", "to-latest", "to-end", ""},
	{"group reset", "to-offset", "offset", ""},
	{"group reset", "to-datetime by-duration", "from-time", "use --from-time with an RFC 3339 time or a duration such as 10m"},
	{"group reset", "reset-offsets", "", "leave it out"},
	{"group describe", "members state offsets", "", "leave it out: the output has the state, members and offsets"},
	{"group", "all-groups", "", "use 'chronik group list' to find the groups"},
	{"group", "group", "", "give the group as an argument"},

	{"txn", "transactional-id", "", "give the transactional ID as an argument"},
	{"txn", "producer-id", "producer", ""},

	{"acl", "allow-host", "host", ""},
	{"acl", "deny-principal deny-host", "deny", "give the user as an argument, with --deny and --host"},
	{"acl", "allow-principal principal operation topic group cluster transactional-id", "", "give user, operation and resource as arguments, as in 'chronik acl add alice read topic:orders'"},
	{"user", "entity-type entity-name", "", "give the user as an argument"},
}

// findForeignFlag returns the row for a flag name that cmd does not define. has reports whether cmd
// defines a flag.
func findForeignFlag(cmd *cobra.Command, name string, has func(string) bool) (foreignFlag, bool) {
	path := cmd.CommandPath() + " "
	for _, row := range foreignFlags {
		inCommand := row.command == "" || strings.HasPrefix(path, cmd.Root().Name()+" "+row.command+" ")
		if inCommand && slices.Contains(strings.Fields(row.names), name) && (row.flag == "" || has(row.flag)) {
			return row, true
		}
	}
	return foreignFlag{}, false
}

// AcceptForeignFlags makes the aliases in foreignFlags work for cmd and all commands below it.
func AcceptForeignFlags(cmd *cobra.Command) {
	defined := make(map[string]bool)
	cmd.Flags().VisitAll(func(f *pflag.Flag) { defined[f.Name] = true })
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if !defined[name] {
			if row, ok := findForeignFlag(cmd, name, func(flag string) bool { return defined[flag] }); ok && row.hint == "" {
				name = row.flag
			}
		}
		return pflag.NormalizedName(name)
	})
	for _, sub := range cmd.Commands() {
		AcceptForeignFlags(sub)
	}
}

// foreignFlagHint returns what to type instead of an unknown flag, or "" if there is no advice.
func foreignFlagHint(cmd *cobra.Command, name string) string {
	if cmd.HasParent() && cmd.HasAvailableSubCommands() && cmd.Flags().Lookup("json") == nil {
		// Kafka's tools select the action by a flag, such as --list.
		var names []string
		for _, sub := range cmd.Commands() {
			names = append(names, sub.Name())
		}
		return fmt.Sprintf("%s needs a command first: %s", cmd.CommandPath(), strings.Join(names, ", "))
	}
	row, _ := findForeignFlag(cmd, name, func(flag string) bool { return cmd.Flags().Lookup(flag) != nil })
	return row.hint
}
