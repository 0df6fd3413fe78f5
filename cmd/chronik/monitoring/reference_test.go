// Package monitoring_test generates the metrics reference.
package monitoring_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/golden"
)

const introduction = `# Metrics

<!-- Generated from the source by TestReferenceMetrics. Do not edit. -->

Every node serves these metrics in the Prometheus format at ~/metrics~ on its admin API, along with the standard ~go_*~ and ~process_*~
metrics. [Monitoring](../operations/monitoring.md) says which ones to start with.

Values are per node, and counters restart at 0 with the process. A metric with labels may be absent until its first event.
A histogram is exported as ~_bucket~, ~_sum~ and ~_count~ series.
`

// subjects are the sections of the reference. A metric belongs to the first one that lists the word
// after "chronik_" in its name.
var subjects = []struct{ title, words, note string }{
	{"Node and cluster", "build cluster doctor feature ready", "[Troubleshooting](../operations/troubleshooting.md#doctor-findings) explains each ~kind~ of finding."},
	{"Kafka requests", "kafka", ""},
	{"Client connections and quotas", "conn quota", "The certificate metric exists only if a Kafka listener uses TLS."},
	{"Topics and consumer lag", "group metrics topic", "Sum these over all nodes."},
	{"Group and transaction coordinators", "coordinator txn", ""},
	{"Replication", "commit raft", "Each shard has a commit queue, which combines operations such as appends into Raft entries. ~peer~ is a node's internal name: ~name~ in ~chronik cluster status --json~."},
	{"Write-ahead log and checkpoints", "checkpoint wal", ""},
	{"Partition storage", "partlog storage", "The scrubber reads all files in the background and verifies their checksums."},
	{"Retention and compaction", "compaction retention", ""},
	{"Peer connections and discovery", "discovery gossip link", "A link is the set of connections to one peer, one per ~lane~. The certificate metric exists only with TLS between nodes."},
	{"Admin API and audit log", "admin audit", "Each exists only if its feature is enabled: TLS, authentication or the audit log."},
	{"Actors", "actor", "An actor is an internal component that processes the messages in its mailbox, one batch per turn. ~class~ is the type of actor, such as ~partition~."},
	{"Fault injection", "chaos", "See [Fault injection](../operations/fault-injection.md)."},
}

func TestReferenceMetrics(t *testing.T) {
	t.Parallel()
	left := make(map[string]metric)
	for _, m := range declaredMetrics(t) {
		if first, again := left[m.name]; again {
			require.Equal(t, first, m, "declared twice")
		}
		left[m.name] = m
	}
	var page strings.Builder
	page.WriteString(introduction)
	for _, s := range subjects {
		fmt.Fprintf(&page, "\n## %s\n\n", s.title)
		if s.note != "" {
			page.WriteString(s.note + "\n\n")
		}
		page.WriteString("| Metric | Type | Labels | Description |\n|--|--|--|--|\n")
		for _, name := range slices.Sorted(maps.Keys(left)) {
			word, _, _ := strings.Cut(strings.TrimPrefix(name, "chronik_"), "_")
			if !slices.Contains(strings.Fields(s.words), word) {
				continue
			}
			m, labels := left[name], ""
			if len(m.labels) > 0 {
				labels = "~" + strings.Join(m.labels, "~, ~") + "~"
			}
			fmt.Fprintf(&page, "| ~%s~ | %s | %s | %s |\n", name, m.kind, labels, m.help)
			delete(left, name)
		}
	}
	require.Empty(t, left, "add these metrics to a subject")
	golden.Check(t, "docs/reference/metrics.md", strings.ReplaceAll(page.String(), "~", "`"))
}
