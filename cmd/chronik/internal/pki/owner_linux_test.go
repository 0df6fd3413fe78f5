package pki

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A node that can use its files through their group starts under another user id.
func TestOpenAsAnotherUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("changing the user id needs root")
	}
	b, err := New("admin", "password")
	require.NoError(t, err)
	dir := t.TempDir()
	_, err = Open(dir, b, nil)
	require.NoError(t, err)
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	for _, path := range append(files, dir, filepath.Dir(dir)) {
		require.NoError(t, os.Chmod(path, 0o770))
	}
	var denied error
	opened := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine, and its user id with it
		if err := unix.Setfsuid(100002); err != nil {
			opened <- err
			return
		}
		denied = os.Chmod(files[0], 0o770)
		_, err := Open(dir, nil, nil)
		opened <- err
	}()
	require.NoError(t, <-opened)
	if denied == nil {
		t.Skip("this system ignores the file system user id")
	}
}
