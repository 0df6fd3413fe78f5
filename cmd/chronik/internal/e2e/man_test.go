package e2e

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/root"
)

// Goal: the manual says what --help says, also where a text looks like a request to the
// formatter, and is the same whenever it is made.
func TestManual(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("SOURCE_DATE_EPOCH", "86400")
	chronik(t, "", "man", dir).ok(t)
	for _, page := range []string{"chronik.1", "chronik-start.1", "chronik-topic-create.1", "chronik-doctor-recover-shard.1"} {
		require.FileExists(t, filepath.Join(dir, page))
	}
	require.NoFileExists(t, filepath.Join(dir, "chronik-man.1"))
	page := readFile(t, dir, "chronik-start.1")
	require.Contains(t, page, `.TH "CHRONIK-START" 1 "1970-01-02"`)
	require.Contains(t, page, `\-\-data\-dir directory`)
	require.Contains(t, page, ".SH SEE ALSO\n.BR chronik (1)\n")

	require.Equal(t, "\\&.x\n\\&.a \\e1 \\-\\-b *\n\\&'c", root.Roff(".x\n.a \\1 --b *\n'c"))
	t.Setenv("SOURCE_DATE_EPOCH", "today")
	chronik(t, "", "man", dir).fails(t, cli.ExitUsage, `SOURCE_DATE_EPOCH "today"`)
}
