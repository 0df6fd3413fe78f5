package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// Goal: a soak checks and measures its rounds, and one that is started again goes on
// where it was. Method: a round of some seconds, and one more in the same directory.
func TestSoakGoesOn(t *testing.T) {
	tier.Integration(t)
	var out bytes.Buffer
	o := options{total: time.Second, length: 6 * time.Second, dir: t.TempDir(), out: &out}
	require.NoError(t, run(t.Context(), o), "%s", &out)
	rec, err := load(o.dir)
	require.NoError(t, err)
	require.Len(t, rec.Rounds, 1)
	o.binary = filepath.Join(o.dir, "chronik") // as it was built

	require.NoError(t, run(t.Context(), o), "%s", &out)
	require.Contains(t, out.String(), "resuming after 1 round")
	again, err := load(o.dir)
	require.NoError(t, err)
	require.Equal(t, rec, again, "the time is over: nothing is left to do")

	o.total = rec.spent() + time.Second
	require.NoError(t, run(t.Context(), o), "%s", &out)
	rec, err = load(o.dir)
	require.NoError(t, err)
	require.Len(t, rec.Rounds, 2)
	for i, n := range rec.Rounds {
		require.Equal(t, i+1, n.Life)
		require.Empty(t, n.Violations)
		require.Positive(t, n.Acked)
		require.Positive(t, n.Faults)
		require.Positive(t, n.Kills)
		require.Len(t, n.Nodes, nodes-1)
		for _, f := range n.Nodes {
			require.Positive(t, min(f.Heap, f.Goroutines, f.Files, f.Disk))
		}
	}
	require.Equal(t, 2, strings.Count(out.String(), " records ("), "a line for each round")
}

// A report that cannot be read is not written over.
func TestDamagedReportIsRefused(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "soak.json"), []byte("{"), 0o600))
	err := run(t.Context(), options{total: time.Second, length: time.Second, dir: dir, binary: "unused"})
	require.ErrorContains(t, err, "report of the earlier rounds")
	require.ErrorContains(t, run(t.Context(), options{}), "must be more than 0")
}
