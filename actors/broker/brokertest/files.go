package brokertest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
)

// NewestFile returns the last file, in name order, that matches a pattern below a node's data
// directory.
func NewestFile(t testing.TB, cfg *broker.Config, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(cfg.DataDir, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, found, pattern)
	return found[len(found)-1]
}

// CorruptFile flips a bit in the middle of a file.
func CorruptFile(t testing.TB, path string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	raw[len(raw)/2] ^= 0x10
	require.NoError(t, os.WriteFile(path, raw, 0o600))
}
