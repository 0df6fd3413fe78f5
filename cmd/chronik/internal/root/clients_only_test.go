package root

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: where no node runs, start says what to do instead, whatever its flags, and the
// commands that ask nodes are there.
func TestCommandsWithoutNodes(t *testing.T) {
	root := Command()
	clientsOnly(root)
	root.SetOut(io.Discard)
	for _, line := range [][]string{{"start"}, {"start", "--data-dir", "x"}, {"demo"}} {
		root.SetArgs(line)
		require.ErrorIs(t, root.Execute(), errNoNodes)
	}
	var names []string
	for _, cmd := range root.Commands() {
		names = append(names, cmd.Name())
	}
	require.Subset(t, names, []string{"cluster", "consume", "doctor", "group", "produce", "start", "topic", "version"})
	require.NotContains(t, names, "dump")
	cmd, _, err := root.Find([]string{"doctor", "inspect"})
	require.NoError(t, err)
	require.Equal(t, "doctor", cmd.Name())
}
