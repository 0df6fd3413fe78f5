// Package golden keeps generated documentation in step with the code it is generated from.
package golden

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Check fails the test unless the file at path, relative to the repository's root, has the given
// content. With UPDATE_DOCS=1 in the environment it writes the file instead.
func Check(t testing.TB, path, content string) {
	t.Helper()
	file := filepath.Join(Root(t), filepath.FromSlash(path))
	if os.Getenv("UPDATE_DOCS") == "1" {
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(content), 0o644))
		return
	}
	stored, err := os.ReadFile(file)
	require.NoError(t, err, "%s is missing: run \"make docs\"", path)
	require.Equal(t, content, string(stored), "%s is out of date: run \"make docs\"", path)
}

// Root returns the repository's root directory.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "ARCHITECTURE.md")); err == nil {
			return dir
		}
		require.NotEqual(t, dir, filepath.Dir(dir), "the test does not run inside the repository")
		dir = filepath.Dir(dir)
	}
}
