package planted

import (
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var plant = flag.Bool("plant", false, "run the tests with the bugs, not only see if all can be planted")

// bug is a mistake and the test that notices it.
type bug struct {
	name string // what goes wrong
	file string
	// right is in the file once, wrong takes its place.
	right, wrong string
	test         string   // as in go test -run
	flags        []string // of the test
	in           string   // the test's package; empty: the file's
}

// Goal: the tests bite. Method: each bug alone is laid over the source, and its test has to
// fail by itself: a panic, a build that fails and a test that hangs tell people less.
func TestBugsAreCaught(t *testing.T) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	for _, b := range slices.Concat(storageBugs, protocolBugs, clusterBugs, actorBugs, commandBugs, mends) {
		t.Run(b.name, func(t *testing.T) {
			file := filepath.Join(root, filepath.FromSlash(b.file))
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, 1, strings.Count(string(source), b.right), "%s has changed: plant the bug at its new place", b.file)
			if !*plant {
				return
			}
			began := time.Now()
			out := b.run(t, root, file, strings.Replace(string(source), b.right, b.wrong, 1))
			failed := regexp.MustCompile(`(?m)^--- FAIL: ` + strings.Split(b.test, "/")[0] + ` `).MatchString(out)
			if !failed || regexp.MustCompile(`(?m)^(panic|fatal error): `).MatchString(out) {
				t.Fatalf("%s of %s does not catch it:\n%s", b.test, b.pkg(), out)
			}
			t.Logf("%s, %.1f s %.160s", b.test, time.Since(began).Seconds(), regexp.MustCompile(`seed \d+: .*`).FindString(out))
		})
	}
}

// run runs the bug's test with other contents of one file.
func (b *bug) run(t *testing.T, root, file, source string) string {
	changed, overlay := filepath.Join(t.TempDir(), "changed.go"), filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(changed, []byte(source), 0o644))
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {file: changed}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlay, replace, 0o644))
	args := []string{"test", "-overlay", overlay, "-vet=off", "-timeout=2m", "-run=^" + b.test + "$", "./" + b.pkg()}
	args = append(args, b.flags...)
	if b.drawn(t, root) {
		args = append(args, "-rapid.seed=1", "-rapid.nofailfile", "-rapid.shrinktime=0s") // each time the same, and soon
	}
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = root
	out, _ := cmd.CombinedOutput() // it has to fail, and how is in the output
	return string(out)
}

func (b *bug) pkg() string { return cmp.Or(b.in, path.Dir(b.file)) }

// drawn tells if tests of the package draw what they try, by package rapid.
func (b *bug) drawn(t *testing.T, root string) bool {
	names, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(b.pkg()), "*_test.go"))
	require.NoError(t, err)
	return slices.ContainsFunc(names, func(name string) bool {
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		return strings.Contains(string(source), `"pgregory.net/rapid"`)
	})
}
