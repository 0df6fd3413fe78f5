package cli

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/access"
)

// Goal: isolation.level applies unless the command line sets --read-committed.
func TestIsolationLevelOfAFile(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]bool{"": true, "--read-committed=false": false} {
		cmd := &cobra.Command{Use: "consume"}
		committed := cmd.Flags().Bool("read-committed", false, "")
		require.NoError(t, cmd.ParseFlags([]string{flag}))
		require.NoError(t, applyOtherKeys(cmd, &settingsFile{Settings: access.Settings{"isolation.level": "read_committed"}}))
		require.Equal(t, want, *committed, flag)
	}
}
