//go:build integration

package process

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: the program is where it was asked for, also when it is built there again.
func TestBuild(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		path, err := Build(t.Context(), dir)
		require.NoError(t, err)
		require.Equal(t, filepath.Join(dir, "chronik"), path)
		out, err := exec.CommandContext(t.Context(), path, "version").CombinedOutput()
		require.NoError(t, err)
		require.Contains(t, string(out), "chronik")
	}
}
