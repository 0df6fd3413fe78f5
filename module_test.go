//go:build integration

package chronik_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: another module gets the package from a git address, as docs/embed.md says, and what stands
// there works. Method: a repository with the files as they are now takes the place of the page's
// address. Everything else comes from the module cache.
func TestForeignModule(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the program once more")
	}
	t.Parallel()
	page, err := os.ReadFile("docs/embed.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?ms)^```(go)?\n(.*?)^```$").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, 3, "commands, a program, a test")
	here, err := os.Getwd()
	require.NoError(t, err)
	// A build brings into the cache only what it needs; a module without a go.sum reads all the go.mod files.
	_, err = exec.CommandContext(t.Context(), "go", "mod", "graph").Output()
	require.NoError(t, err)
	dir := t.TempDir()
	repo, shop := filepath.Join(dir, "repo.git"), filepath.Join(dir, "shop")
	require.NoError(t, os.Mkdir(shop, 0o755))

	git := filepath.Join(dir, "gitconfig")
	require.NoError(t, os.WriteFile(git, []byte("[user]\nname = a\nemail = a@example.org\n[url \"file://"+repo+"\"]\ninsteadOf = https://git.example.org/chronik\n"), 0o644))
	env := append(os.Environ(), "GIT_CONFIG_GLOBAL="+git, "GIT_CONFIG_NOSYSTEM=1", "GOPRIVATE=git.example.org", "GOPROXY=off", "GOSUMDB=off",
		"GOFLAGS=-mod=mod -trimpath", "GOWORK=off", "CGO_ENABLED=0")
	run := func(in string, command ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Dir, cmd.Env = in, env
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", command, out)
		return string(out)
	}
	run(dir, "git", "init", "-q", "--bare", "-b", "main", repo)
	run(here, "git", "--git-dir="+repo, "--work-tree="+here, "add", "-A")
	run(here, "git", "--git-dir="+repo, "--work-tree="+here, "commit", "-q", "-m", "all files")

	require.NoError(t, os.WriteFile(filepath.Join(shop, "main.go"), []byte(blocks[1][2]), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(shop, "main_test.go"), []byte(blocks[2][2]), 0o644))
	run(shop, "go", "mod", "init", "example.org/shop")
	for line := range strings.Lines(strings.ReplaceAll(blocks[0][2], "\\\n", "")) {
		if words := strings.Fields(line); words[2] != "tidy" { // which asks for more than a build needs
			run(shop, words...)
		}
	}
	require.Contains(t, run(shop, "go", "test", "-v", "."), "--- PASS: TestOrdersArrive")
	for line := range strings.Lines(run(shop, "go", "list", "-deps", "-f", "{{.ImportPath}} {{.Imports}}", ".")) {
		if strings.HasPrefix(line, "chronik") {
			require.NotRegexp(t, `[ \[]testing[ \]]`, line, "programs do not link what only tests need")
		}
	}
}
