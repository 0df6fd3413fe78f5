package handlers_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/handlers"
	"chronik/cluster/topicconfig"
	"chronik/protocol"
)

var update = flag.Bool("update", false, "rewrite COMPATIBILITY.md")

// COMPATIBILITY.md is generated from the table of handlers, so that it cannot
// promise more than is served.
func TestCompatibilityIsGenerated(t *testing.T) {
	path := filepath.Join("..", "..", "..", "COMPATIBILITY.md")
	want := compatibility()
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "run: go generate ./actors/serve/handlers")
}

func compatibility() string {
	var b strings.Builder
	b.WriteString(`# Compatibility

Generated from the table of handlers by "go generate ./actors/serve/handlers". Do not edit.

The versions are those of Kafka 4.4 where they are served. Anything that is not
listed is not advertised by ApiVersions. Rights are those that Kafka asks for where there are
ACLs; which of them depends on what a request names.

| key | API | versions | rights | left out | notes |
|--:|--|--|--|--|--|
`)
	for _, a := range handlers.Table() {
		var rights []string
		for _, r := range a.Needs {
			rights = append(rights, r.String())
		}
		fmt.Fprintf(&b, "| %d | %s | %d-%d | %s | %s | %s |\n", a.Key, a.Key, a.Min, a.Max, strings.Join(rights, ", "), a.Unsupported, a.Note)
	}
	b.WriteString(`
Not served are:

| API | why |
|--|--|
`)
	for _, u := range handlers.AllUnserved() {
		names := make([]string, len(u.APIs))
		for i, key := range u.APIs {
			names[i] = key.String()
		}
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(names, ", "), u.Why)
	}
	b.WriteString(`
## Errors

They are Kafka's, apart from these.

| API | when | Kafka | here | why |
|--|--|--|--|--|
`)
	for _, d := range handlers.Differences() {
		codes := make([]string, len(d.Codes))
		for i, c := range d.Codes {
			codes[i] = c.Message
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", d.API, d.When, d.Kafka, cmp.Or(strings.Join(codes, ", "), handlers.Allowed), d.Why)
	}
	b.WriteString(`
## Topic configurations

All of Kafka's are accepted and kept. Every other key is refused with INVALID_CONFIG.

| key | default | how it is honoured |
|--|--|--|
`)
	for _, k := range topicconfig.Keys() {
		how := k.Honoured.String()
		if k.Honoured == topicconfig.NoEffect || k.Honoured == topicconfig.Limited {
			how = k.Doc // says why
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", k.Name, k.Default, how)
	}
	b.WriteString(`
Topics with replication factor 2 get three replicas where there are three nodes: with two, each
write would need both, and stop when one restarts. With two nodes the factor is refused, and so are
reassignments to two replicas.

Three values ask for more than Chronik gives: max.message.bytes above 64 MiB, min.insync.replicas above
a majority, and unclean.leader.election.enable=true. They are accepted from feature level 3 on and
reported as they were set. The table says what applies instead, and so does chronik topic describe.

For retention.ms and segment.ms, timestamp 0 is no timestamp: a segment that has no later one ages from
its last write. Kafka takes 0 for the year 1970 and deletes the segment immediately.

## Other differences

* LogAppendTime does not decrease within a partition, also across leader changes and moves, unless a
  clock was more than an hour ahead. Kafka follows the leader's clock.
* A fetch does not wait for fetch.min.bytes while a partition has more records than the limits allow.
  Kafka waits unless the consumer is at least a segment behind.
* A static member that restarts with other topics causes a rebalance. In Kafka it does not (KAFKA-12759).
* A group id above 32,767 bytes is rejected with INVALID_GROUP_ID. An instance id, protocol type or
  protocol name above that length is rejected with INVALID_REQUEST.
`)
	return b.String()
}

// Goal: no API is said to be missing that is served.
func TestUnservedAPIsAreNotServed(t *testing.T) {
	served := map[protocol.APIKey]bool{}
	for _, a := range handlers.Table() {
		served[a.Key] = true
	}
	for _, u := range handlers.AllUnserved() {
		for _, key := range u.APIs {
			require.False(t, served[key], "%s is served", key)
		}
	}
}
