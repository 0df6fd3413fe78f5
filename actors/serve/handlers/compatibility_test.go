package handlers

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
	"chronik/internal/golden"
	"chronik/protocol"
)

// unsupported is a group of APIs that have no row in the table.
type unsupported struct {
	names  string // a regular expression
	Reason string
	Keys   []protocol.APIKey
}

// unsupportedAPIs groups Kafka's client APIs that are missing from the table.
func unsupportedAPIs(t *testing.T) []unsupported {
	t.Helper()
	all := []unsupported{
		{names: "^StreamsGroup", Reason: "Kafka Streams uses the classic group protocol by default, which is supported."},
		{names: "Share", Reason: "Share groups are not supported."},
		{names: "Telemetry", Reason: "Client metrics are not collected."},
		{names: "DelegationToken", Reason: "Delegation tokens are not supported."},
		{names: "AlterReplicaLogDirs", Reason: "A node has one log directory."},
		{names: "RaftVoter|Controller", Reason: "The cluster manages its voters automatically."},
	}
	for key := protocol.APIKey(0); key.Known(); key++ {
		if !key.ClientFacing() || int(key) < len(rows) && rows[key] != nil {
			continue
		}
		i := slices.IndexFunc(all, func(u unsupported) bool { return regexp.MustCompile(u.names).MatchString(key.String()) })
		require.GreaterOrEqual(t, i, 0, "%v needs a row in the table or a reason here", key)
		all[i].Keys = append(all[i].Keys, key)
	}
	return slices.DeleteFunc(all, func(u unsupported) bool { return len(u.Keys) == 0 })
}

// Goal: the compatibility page cannot promise more than the table supports.
func TestCompatibilityIsGenerated(t *testing.T) {
	t.Parallel()
	effect := func(k topicconfig.Key) string {
		if k.Honoured == topicconfig.NoEffect || k.Honoured == topicconfig.Limited {
			return k.Doc // has the reason
		}
		return k.Honoured.String()
	}
	page, err := template.New("compatibility.md.tmpl").Funcs(template.FuncMap{"effect": effect}).ParseFiles("testdata/compatibility.md.tmpl")
	require.NoError(t, err)
	var b strings.Builder
	require.NoError(t, page.Execute(&b, map[string]any{
		"APIs": Table(), "Unsupported": unsupportedAPIs(t), "TopicKeys": topicconfig.Keys(), "BrokerKeys": topicconfig.BrokerKeys(),
		"GroupKeys": topicconfig.GroupKeys(),
	}))
	golden.Check(t, "docs/reference/compatibility.md", b.String())
}

// Goal: an API that the page lists as unsupported is not advertised.
func TestUnservedAPIsAreNotServed(t *testing.T) {
	t.Parallel()
	for _, u := range unsupportedAPIs(t) {
		for _, k := range advertised(metafsm.MaxLevel) {
			require.NotContains(t, u.Keys, protocol.APIKey(k.ApiKey))
		}
	}
}
