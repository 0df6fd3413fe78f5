//go:build integration

package e2e

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
)

// Goal: a single node whose checkpoints are all corrupt names the command that repairs it, and loses
// nothing while its write-ahead log has the whole history.
func TestRepairRebuildsCorruptCheckpoints(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	n.chronik(t, lines(100), "produce", "t").ok(t)
	n.stop(t)
	files, err := filepath.Glob(filepath.Join(dir, "replicas/s*/r*/checkpoint/*"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		flipBit(t, file, len(readFile(t, file))/2)
	}
	run := func(args ...string) result { return subprocess(t, append(args, "--data-dir", dir)...) }
	require.Contains(t, run("doctor", "repair", "--dry-run").ok(t).out, "nothing is lost")
	failed := subprocess(t, startArgs(dir)...)
	require.Equal(t, broker.ExitStorage, failed.code)
	require.Contains(t, failed.err, "chronik doctor repair")
	run("doctor", "repair").ok(t)
	require.Contains(t, run("doctor", "repair").ok(t).out, "all checkpoints are intact")

	n = startNode(t, dir)
	require.Equal(t, lines(100), n.chronik(t, "", "consume", "t", "--until-end").ok(t).out)
}
