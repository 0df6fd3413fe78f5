package start

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// The program starts again once, in the same process, with the slack and without the
// variable that told it so.
func TestTimersAreRelaxed(t *testing.T) {
	const child = "CHILD_OF_TEST"
	if os.Getenv(child) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestTimersAreRelaxed$", "-test.v")
		cmd.Env = append(os.Environ(), child+"=1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "\nrelaxed\n")
		return
	}
	RelaxTimers()
	require.NotContains(t, os.Environ(), relaxed+"=1")
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	require.NoError(t, err)
	require.Equal(t, timerSlack, time.Duration(slack))
	_, err = os.Stdout.WriteString("\nrelaxed\n")
	require.NoError(t, err)
}
