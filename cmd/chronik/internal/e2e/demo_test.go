//go:build integration

package e2e

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a local cluster says what to type, and that works: also after one of its nodes has
// been killed, started again, and when the cluster goes on with its data. Method: the lines
// that it prints, typed.
func TestDemo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, want := range []string{"hello\n", "hello\nhello\n"} {
		cmd := command(t, []string{"CHRONIK_KAFKA_ADDR=nowhere"}, "demo", "--data-dir", dir)
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		in, err := cmd.StdinPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { cmd.Process.Signal(os.Interrupt) })
		said := bufio.NewReader(out)
		until := func(what string) string {
			t.Helper()
			var lines strings.Builder
			for !strings.Contains(lines.String(), what) {
				line, err := said.ReadString('\n')
				require.NoError(t, err, "%s", lines.String())
				lines.WriteString(line)
			}
			return lines.String()
		}
		shell := func(script string) string {
			c := command(t, nil)
			c.Path, c.Args = "/bin/sh", []string{"sh", "-ec", script}
			return runCommand(t, c, "").ok(t).out
		}
		help := until("Ctrl-C")
		export := regexp.MustCompile(`(?m)^  export .*$`).FindString(help)
		typed := func(what string) string {
			line := regexp.MustCompile(`(?m)^  .*` + what + `.*$`).FindString(help)
			require.NotEmpty(t, line, "%s in:\n%s", what, help)
			return shell(export + "\n" + line)
		}
		typed("produce greetings")
		typed("kill -9")
		until("press Enter")
		require.Equal(t, want, shell(export+"\n"+strings.Fields(regexp.MustCompile(`.*consume.*`).FindString(help))[0]+" consume greetings --until-end"))
		_, err = io.WriteString(in, "\n")
		require.NoError(t, err)
		until("node3 serves again")
		status := typed("cluster status")
		require.Contains(t, status, "3 nodes")
		require.Regexp(t, `(?ms)^ *1 +node1 .*^ *2 +node2 .*^ *3 +node3 `, status)
		require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
		require.NoError(t, cmd.Wait())
	}
	require.DirExists(t, filepath.Join(dir, "node1"))
}
