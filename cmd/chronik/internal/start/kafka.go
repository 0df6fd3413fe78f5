package start

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/cli"
)

// kafkaPrefix matches what container images and per-listener overrides put before a Kafka key.
var kafkaPrefix = regexp.MustCompile(`^(kafka\.)?(cfg\.)?(listener\.name\.[^.]+\.(oauthbearer\.)?)?`)

// withoutEquivalent explains the Kafka keys that match no setting, by pattern.
var withoutEquivalent = []struct {
	keys *regexp.Regexp
	hint string
}{
	{regexp.MustCompile(`^(broker|node)\.id$`), "the cluster assigns node IDs; name the node with --name"},
	{regexp.MustCompile(`^(zookeeper\.|controller\.(quorum|listener)\.|process\.roles$)`), "every node is broker and controller; form a cluster with --join and --expect"},
	{regexp.MustCompile(`inter\.broker\.`), "nodes replicate over --raft-addr, secured by --secure or --cluster-tls-cert"},
	{regexp.MustCompile(`replication\.factor$`), "the default follows the number of nodes, up to three; 'chronik topic create' sets it per topic"},
	{regexp.MustCompile(`^ssl\.(key|truststore)`), "certificates are unencrypted PEM files, see --kafka-tls-cert"},
	{regexp.MustCompile(`sasl\.jaas\.config$`), "manage users with 'chronik user'"},
	{regexp.MustCompile(`^authorizer\.class\.name$`), "enforce ACLs with --secure or --super-users"},
	{regexp.MustCompile(`^num\..*(threads|fetchers)`), "there are no thread pools to size"},
	{regexp.MustCompile(`^override$`), "give each setting as a flag"},
}

// kafkaHint says what replaces a Kafka broker setting, whose words may be separated by dots, dashes
// or underscores. spell formats the name of a Chronik setting. The hint is "" for any other name.
func kafkaHint(name string, spell func(string) string) string {
	key := strings.NewReplacer("-", ".", "_", ".").Replace(strings.ToLower(name))
	key = kafkaPrefix.ReplaceAllString(key, "")
	for _, row := range new(settings).rows() {
		if slices.Contains(strings.Fields(row.kafka), key) {
			return "use " + spell(row.name)
		}
	}
	if k, _ := topicconfig.LookupBroker(key); k.Scope != topicconfig.Static {
		return "set " + key + " on the running cluster with 'chronik config set'"
	}
	for _, k := range topicconfig.Keys() {
		if key != "" && (key == k.Name || key == k.Synonym) {
			return "set " + k.Name + " on each topic with 'chronik topic create' or 'chronik topic alter'"
		}
	}
	for _, w := range withoutEquivalent {
		if w.keys.MatchString(key) {
			return w.hint
		}
	}
	if _, known := topicconfig.LookupBroker(key); known {
		return "it cannot be configured in Chronik"
	}
	return ""
}

// flagError is cli.FlagError with a hint for flags that are named after Kafka settings.
func flagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		name := unknown.GetSpecifiedName()
		if hint := kafkaHint(name, func(flag string) string { return "--" + flag }); hint != "" {
			return cli.WithHint(cmd, fmt.Errorf("--%s is a Kafka setting: %s", name, hint))
		}
	}
	return cli.FlagError(cmd, err)
}
