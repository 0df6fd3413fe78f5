package vfs

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a full disk and a used-up quota are the same to whoever writes, however the
// error was wrapped; a broken disk is something else. Method: the errors of open(2) and write(2).
func TestFullDiskHasTwoErrors(t *testing.T) {
	t.Parallel()
	mem := NewMem(1)
	f := mustCreate(t, mem, "/f")
	mem.SetCapacity(1)
	_, err := f.WriteAt(make([]byte, 1<<20), 0)
	require.True(t, IsFull(err), "%v", err)
	require.True(t, IsFull(fmt.Errorf("write: %w", errors.Join(syscall.EDQUOT, f.Close()))))
	require.False(t, IsFull(syscall.EIO))
	require.False(t, IsFull(nil))
}
