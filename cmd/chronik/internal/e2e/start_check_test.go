package e2e

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
)

// Goal: --check tells each setting with its source and everything that is wrong, and leaves
// nothing behind.
func TestStartCheck(t *testing.T) {
	dir := t.TempDir()
	config, data := filepath.Join(dir, "chronik.yaml"), filepath.Join(dir, "data")
	t.Setenv("CHRONIK_SCRUB_INTERVAL", "2d")
	t.Setenv("CHRONIK_RAK", "x")
	check := func(text string, args ...string) result {
		t.Helper()
		writeFile(t, config, text)
		r := chronik(t, "", append(startArgs(data, "--check", "--config", config), args...)...)
		require.NoDirExists(t, data)
		return r
	}
	r := check("rack: north\njoin: ['[::1]:1', 'localhost:2']\n").ok(t)
	for _, line := range []string{
		`rack +north +config file .*chronik.yaml: line 1`, `join +\[::1\]:1,localhost:2 +config file .*: line 2`, `scrub-interval +48h0m0s +CHRONIK_SCRUB_INTERVAL`,
		`data-dir +` + data + ` +--data-dir`, `log-level +info +default`, `memory +[0-9.]+[MG]iB +default`,
		`! CHRONIK_RAK is not known and has no effect, did you mean CHRONIK_RACK\?`, `a node can start with these settings`,
	} {
		require.Regexp(t, `(?m)^`+line+`$`, r.out)
	}

	r = check("rak: a\nmemory: 100MB\ntail-bytes: lots\n", "--log-level", "loud")
	r.fails(t, cli.ExitUsage, "cannot start with these settings: 4 problems")
	for _, problem := range []string{`line 1: unknown key "rak", did you mean "rack"`, `line 3: tail-bytes: "lots" is not a size`, `"loud" is not one of`, "100 MiB: a node needs 256 MiB"} {
		require.Contains(t, r.out, problem)
	}

	keys := filepath.Join(dir, "keys")
	writeFile(t, keys, "no key")
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	r = check("", "--admin-addr", ln.Addr().String(), "--gossip-keys", keys)
	r.fails(t, cli.ExitFailure, "2 problems")
	require.Contains(t, r.out, "! gossip-keys "+keys+": key 1 is not base64")
	require.Contains(t, r.out, "! --admin-addr "+ln.Addr().String()+": port ")
}

// Goal: what a machine cannot give is one sentence with the mend and exit code 2, also before
// anything is started, and nothing is written.
func TestStartNeedsWhatTheMachineHas(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "secrets")
	writeFile(t, file, "hunter2\n")
	start := func(args ...string) result { return chronik(t, "", startArgs(filepath.Join(dir, "data"), args...)...) }
	for _, c := range []struct{ args, says []string }{
		{[]string{"--data-dir", file}, []string{"data directory " + file, "not a directory; choose another one with --data-dir"}},
		{[]string{"--data-dir", filepath.Join(file, "below")}, []string{"not a directory; choose another one"}},
		{[]string{"--kafka-addr", "127.0.0.1:99999"}, []string{"--kafka-addr 127.0.0.1:99999", "invalid port"}},
	} {
		r := start(c.args...)
		checked := start(append(c.args, "--check")...)
		checked.fails(t, cli.ExitUsage, "a node cannot start with these settings: 1 problem")
		for _, text := range c.says {
			r.fails(t, cli.ExitUsage, text)
			require.Contains(t, checked.out, text)
		}
	}
	r := start("--config", file)
	r.fails(t, cli.ExitUsage, "does not consist of settings like")
	require.NotContains(t, r.err+r.out, "hunter2")
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
}
