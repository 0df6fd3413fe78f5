package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/raft/rafttest"
	"chronik/wal"
	"chronik/wal/vfs"
)

// runOnce begins the log of a data directory and acknowledges something, as a start of the
// node does, and returns its mark.
func runOnce(t *testing.T, dir string) *wal.Mark {
	t.Helper()
	log, err := wal.Open(wal.Options{FS: vfs.OS(), Dir: filepath.Join(dir, LogDir)})
	require.NoError(t, err)
	mark := log.Mark()
	require.NoError(t, rafttest.Append(log, 2, mark.File, 1, nil, 3, 3))
	require.NoError(t, log.Close())
	return &mark
}

func copyDir(t *testing.T, from, to string) {
	t.Helper()
	require.NoError(t, os.RemoveAll(to))
	require.NoError(t, os.CopyFS(to, os.DirFS(from)))
}

// logFile is the name of a file of the log.
func logFile(seq uint64) string { return fmt.Sprintf("%020d.wal", seq) }

// list returns the files below a directory, sorted.
func list(t *testing.T, dir string) (files []string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		name, _ := filepath.Rel(dir, path)
		files = append(files, name)
		return err
	}))
	return files
}

// Goal: a node tells before anything votes whether its log is the one that its identity
// belongs to, and changes nothing to find out. Method: what people do to data directories.
func TestLostMemoryIsNoticed(t *testing.T) {
	t.Parallel()
	logOf := func(dir string) string { return filepath.Join(dir, LogDir) }
	for name, tc := range map[string]struct {
		change func(t *testing.T, dir string, id *Identity)
		lost   string // part of what is said, empty for nothing
		err    string
	}{
		"untouched":                          {change: func(*testing.T, string, *Identity) {}},
		"ended before node.json was written": {change: func(t *testing.T, dir string, _ *Identity) { runOnce(t, dir) }},
		"log is missing":                     {change: func(t *testing.T, dir string, _ *Identity) { os.RemoveAll(logOf(dir)) }, lost: "log is missing"},
		"log is an empty folder": {change: func(t *testing.T, dir string, _ *Identity) {
			os.RemoveAll(logOf(dir))
			require.NoError(t, os.MkdirAll(filepath.Join(logOf(dir), lostAndFound), 0o700))
		}, lost: "log is missing"},
		"log is an older copy": {change: func(t *testing.T, dir string, id *Identity) {
			old := t.TempDir()
			copyDir(t, logOf(dir), old)
			id.Log = runOnce(t, dir)
			copyDir(t, old, logOf(dir))
		}, lost: "older copy"},
		"newest file was not copied": {change: func(t *testing.T, dir string, id *Identity) {
			id.Log = runOnce(t, dir)
			for _, f := range list(t, logOf(dir)) {
				if f >= logFile(id.Log.File) {
					os.Remove(filepath.Join(logOf(dir), f))
				}
			}
		}, lost: "older copy"},
		"log of another node": {change: func(t *testing.T, dir string, _ *Identity) {
			other := t.TempDir()
			runOnce(t, other)
			copyDir(t, logOf(other), logOf(dir))
		}, err: "of another node"},
		"files of two logs": {change: func(t *testing.T, dir string, _ *Identity) {
			other := t.TempDir()
			newest := ""
			for range 5 {
				newest = logFile(runOnce(t, other).File)
			}
			raw, err := os.ReadFile(filepath.Join(logOf(other), newest))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(logOf(dir), newest), raw, 0o600))
		}, lost: "belongs to another log"},
		"an older version's directory": {change: func(_ *testing.T, _ string, id *Identity) { id.Log = nil }},
		"an older version's directory without its log": {change: func(_ *testing.T, dir string, id *Identity) {
			id.Log = nil
			os.RemoveAll(logOf(dir))
		}, lost: "log is missing"},
		"an older version's founder that never registered, without its log": {change: func(t *testing.T, dir string, id *Identity) {
			id.Log, id.NodeID = nil, 0
			os.RemoveAll(logOf(dir))
			require.NoError(t, os.MkdirAll(filepath.Join(dir, replicasDir, "s1"), 0o700))
		}, lost: "log is missing"},
		"an older version's first start": {change: func(_ *testing.T, dir string, id *Identity) {
			id.Log, id.NodeID = nil, 0
			os.RemoveAll(logOf(dir))
		}},
		"first start": {change: func(_ *testing.T, dir string, id *Identity) {
			id.Log = new(wal.Mark)
			os.RemoveAll(logOf(dir))
		}},
		"no member yet": {change: func(_ *testing.T, dir string, id *Identity) {
			*id = Identity{Name: "n1", Log: new(wal.Mark)}
			os.RemoveAll(logOf(dir))
		}},
		"found by others": {change: func(_ *testing.T, _ string, id *Identity) { id.Lost = "it had more" }, lost: "it had more"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			id := &Identity{ClusterID: "c", Name: "n1", NodeID: 1, MetaReplica: 1, Log: runOnce(t, dir)}
			tc.change(t, dir, id)
			before := list(t, dir)
			lost, err := (&Dir{Options: Options{FS: vfs.OS(), Path: dir}, id: *id}).LostState(wal.ReadMark)
			require.Equal(t, before, list(t, dir))
			if tc.err != "" {
				require.ErrorContains(t, err, tc.err)
				return
			}
			require.NoError(t, err)
			if tc.lost == "" {
				require.Empty(t, lost)
			}
			require.Contains(t, lost, tc.lost)
		})
	}
}
