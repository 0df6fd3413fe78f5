package planted

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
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

var (
	plant = flag.Bool("plant", false, "run the tests with the bugs, not only see if all can be planted")
	chaos = flag.Bool("chaos", false, "run chaos scenarios with bugs, too")
)

// root is the repository's.
const root = "../.."

// bug is a mistake and the test that notices it.
type bug struct {
	name string // what goes wrong
	file string
	// right is in the file once, wrong takes its place.
	right, wrong string
	test         string // as in go test -run
	in           string // the test's package; empty: the file's
}

// Goal: the tests bite. Method: each bug alone is laid over the source, and its test has to
// fail by itself: a panic, a build that fails and a test that hangs tell people less.
func TestBugsAreCaught(t *testing.T) {
	for _, b := range slices.Concat(storageBugs, protocolBugs, clusterBugs, actorBugs, commandBugs) {
		t.Run(b.name, func(t *testing.T) {
			overlay := overlayOf(t, map[string]string{b.file: replaced(t, b.file, sourceOf(t, b.file), b.right, b.wrong)})
			if !*plant {
				return
			}
			began := time.Now()
			out := b.run(t, overlay)
			failed := regexp.MustCompile(`(?m)^--- FAIL: ` + strings.Split(b.test, "/")[0] + ` `).MatchString(out)
			if !failed || regexp.MustCompile(`(?m)^(panic|fatal error): `).MatchString(out) {
				t.Fatalf("%s of %s does not catch it:\n%s", b.test, b.pkg(), out)
			}
			t.Logf("%s, %.1f s", b.test, time.Since(began).Seconds())
		})
	}
}

func sourceOf(t *testing.T, file string) string {
	source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(file)))
	require.NoError(t, err)
	return string(source)
}

func replaced(t *testing.T, file, source, right, wrong string) string {
	require.Equal(t, 1, strings.Count(source, right), "%s has changed: plant the bug at its new place, in place of %q", file, right)
	return strings.Replace(source, right, wrong, 1)
}

// overlayOf returns a file by which the go command takes other contents for some files.
func overlayOf(t *testing.T, sources map[string]string) string {
	dir, replace := t.TempDir(), make(map[string]string)
	for file, source := range sources {
		name, err := filepath.Abs(filepath.Join(root, filepath.FromSlash(file)))
		require.NoError(t, err)
		replace[name] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		require.NoError(t, os.WriteFile(replace[name], []byte(source), 0o644))
	}
	raw, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	overlay := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(overlay, raw, 0o644))
	return overlay
}

// run runs the bug's test on an overlay.
func (b *bug) run(t *testing.T, overlay string) string {
	args := []string{"test", "-tags=integration", "-overlay", overlay, "-vet=off", "-timeout=2m", "-run=^" + b.test + "$", "./" + b.pkg()}
	if b.drawn(t) {
		args = append(args, "-rapid.seed=1", "-rapid.nofailfile", "-rapid.shrinktime=0s") // each time the same, and soon
	}
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = root
	out, _ := cmd.CombinedOutput() // it has to fail, and how is in the output
	return string(out)
}

func (b *bug) pkg() string { return cmp.Or(b.in, path.Dir(b.file)) }

// drawn tells if tests of the package draw what they try, by package rapid.
func (b *bug) drawn(t *testing.T) bool {
	names, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(b.pkg()), "*_test.go"))
	require.NoError(t, err)
	return slices.ContainsFunc(names, func(name string) bool {
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		return strings.Contains(string(source), `"pgregory.net/rapid"`)
	})
}
