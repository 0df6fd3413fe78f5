package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal"
)

// Goal: what a node wrote is found in its log by kind and content.
func TestDumpShowsCommandsOfANode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	n.chronik(t, "", "topic", "create", "orders", "-p", "3").ok(t)
	n.chronik(t, "a\nb\n", "produce", "orders").ok(t)
	n.stop(t)
	text := n.chronik(t, "", "dump", "wal", "--data-dir", dir, "--entries").ok(t).out
	require.Contains(t, text, ` kind=CreateTopic `)
	require.Regexp(t, `\n    kind=append partition=\d+ bytes=\d+ records=\d+ codec=\S+`, text)
	require.NotContains(t, text, "error=")
	type dumped struct {
		wal.DumpRecord
		Entries []struct {
			Index   uint64
			Command map[string]any
		} `json:"entries"`
	}
	created := 0
	for _, r := range jsonLines[dumped](t, n.chronik(t, "", "dump", "wal", "--data-dir", dir, "--json").ok(t).out) {
		for _, e := range r.Entries {
			if e.Command["kind"] == "CreateTopic" && e.Command["fields"].(map[string]any)["Name"] == "orders" {
				created++
			}
		}
	}
	require.Equal(t, 1, created)
}
