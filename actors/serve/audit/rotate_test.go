package audit

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const testMaxBytes = 64 << 10

func sizeOfDir(t *testing.T, dir string) (total int64) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		info, err := e.Info()
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
		total += info.Size()
	}
	return total
}

// Goal: failures with distinct names, many times the size bound, remove no change.
func TestFloodRemovesNoChange(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	for round := range 4 {
		l := open(t, Options{Path: path, MaxBytes: testMaxBytes, FileBytes: testMaxBytes / 4, open: newDisk().open})
		for i := range 400 {
			if i%20 == 0 {
				l.Note(change(strconv.Itoa(round*20 + i/20)))
			}
			l.Authenticated(failure(strconv.Itoa(i)+strings.Repeat("x", 200), 1))
		}
		l.Close()
	}
	changes := matching(t, path, "DeleteTopics")
	require.Len(t, changes, 80)
	for i, e := range changes {
		require.Equal(t, strconv.Itoa(i), e.What[0])
	}
	require.NotEmpty(t, matching(t, path, gapReduced))
	require.Empty(t, matching(t, path, gapRemoved))
	require.Empty(t, matching(t, path, gapUncleanStop))
	require.Less(t, sizeOfDir(t, filepath.Dir(path)), int64(testMaxBytes+1024))
}

// Goal: changes beyond the size bound remove the oldest changes, and the log says so.
func TestSizeBound(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	l := open(t, Options{Path: path, MaxBytes: testMaxBytes, FileBytes: testMaxBytes / 8, open: newDisk().open})
	const total = 800
	for i := range total {
		l.Note(change(strconv.Itoa(i)))
	}
	l.Close()
	changes := matching(t, path, "DeleteTopics")
	require.Greater(t, len(changes), 200)
	require.Less(t, len(changes), total)
	for i, e := range changes {
		require.Equal(t, strconv.Itoa(total-len(changes)+i), e.What[0])
	}
	require.NotEmpty(t, matching(t, path, gapRemoved))
	require.Less(t, sizeOfDir(t, filepath.Dir(path)), int64(testMaxBytes+1024))
}

// Goal: after a crash at any step of a rotation or a reduction, each change is there once, the
// gap is marked and the size bound holds. Lines of earlier releases count as changes.
func TestCrashInRotation(t *testing.T) {
	t.Parallel()
	kept := `{"time":"` + time.Now().Format(time.RFC3339) + `","request":"DeleteTopics","result":"OK"}` + "\n"
	full := kept + strings.Repeat(`{"request":"Fetch","kind":"denial"}`+"\n", 2000)
	for step, files := range map[string]map[string]string{
		"renamed":          {".00000001": full},
		"created":          {".00000001": full, "": ""},
		"partly copied":    {".00000001": full, "": "", ".changes.tmp": kept[:10]},
		"copied":           {".00000001": full, "": "", ".changes.tmp": kept},
		"copy renamed":     {".00000001": full, "": "", ".00000001.changes": kept},
		"original removed": {"": "", ".00000001.changes": kept},
	} {
		path := tempLog(t)
		for suffix, content := range files {
			require.NoError(t, os.WriteFile(path+suffix, []byte(content), 0o600))
		}
		open(t, Options{Path: path, MaxBytes: testMaxBytes}).Close()
		require.Len(t, matching(t, path, "DeleteTopics"), 1, step)
		require.Len(t, matching(t, path, gapUncleanStop), 1, step)
		left, err := filepath.Glob(path + "*")
		require.NoError(t, err)
		require.Equal(t, []string{path, path + ".00000001.changes"}, left, step)
	}
}
