package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: what the README has a newcomer type works as it stands. Method: each line of its
// blocks that runs the program from a checkout, in their order; only the addresses and the
// data directory are the test's own, from the environment.
func TestCommandsOfTheReadme(t *testing.T) {
	t.Parallel()
	const run = "go run ./cmd/chronik "
	var started *node
	var outputs []string
	for line := range strings.Lines(readFile(t, "../../../../README.md")) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), "#")
		before, args, ok := strings.Cut(line, run)
		if !ok {
			continue
		}
		in := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(before), "echo "), " |")
		if strings.TrimSpace(args) == "start" {
			started = startNode(t, t.TempDir())
			continue
		}
		require.NotNil(t, started, "%s needs a node", line)
		outputs = append(outputs, started.chronik(t, in+"\n", strings.Fields(args)...).ok(t).out)
	}
	require.Len(t, outputs, 2)
	require.Equal(t, "hello\n", outputs[1])
	started.stop(t)
}
