package e2e

import (
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// pty returns both ends of a pseudo terminal: what is written to one is read
// from the other.
func pty(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { user.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { program.Close() })
	return user, program
}

// terminal returns a terminal on which a user has typed.
func terminal(t *testing.T, typed string) *os.File {
	t.Helper()
	user, program := pty(t)
	_, err := user.WriteString(typed)
	require.NoError(t, err)
	return program
}

// onTerminal returns what run writes to a terminal.
func onTerminal(t *testing.T, run func(screen *os.File)) string {
	t.Helper()
	user, program := pty(t)
	shown := make(chan []byte, 1)
	go func() {
		all, _ := io.ReadAll(user) // ends with EIO when the program's end is closed
		shown <- all
	}()
	run(program)
	require.NoError(t, program.Close())
	return string(<-shown)
}
