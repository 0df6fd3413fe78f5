package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Empty mount points are not data, but any content without node.json is.
func TestNewDirectoryWithEmptyVolumes(t *testing.T) {
	t.Parallel()
	for extra, opens := range map[string]bool{"wal/.snapshot": true, "replicas/2": false, "wal/x": false, "other": false} {
		path := t.TempDir()
		for _, dir := range []string{"wal/lost+found", "replicas", "raft/lost+found", extra} {
			require.NoError(t, os.MkdirAll(filepath.Join(path, dir), 0o700))
		}
		d, err := Open(Options{FS: vfs.OS(), Path: path, Random: func([]byte) {}})
		if !opens {
			require.ErrorContains(t, err, "but no node.json", extra)
			continue
		}
		require.NoError(t, err, extra)
		d.Close()
	}
}
