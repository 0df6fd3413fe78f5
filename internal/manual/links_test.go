// Package manual_test checks that the links, paths and tests that the manual names exist.
package manual_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```.*?^```$")
	codeSpan  = regexp.MustCompile("`([^`]+)`")
	repoPath  = regexp.MustCompile(`^[A-Za-z0-9_.][A-Za-z0-9_.-]*(/[A-Za-z0-9_.-]+)+/?$`)
	mdLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInSlug = regexp.MustCompile(`[^a-z0-9 _-]`)
	ruleTitle = regexp.MustCompile(`(?m)^## (R\d+) `)
	ruleCited = regexp.MustCompile(`\b(?:func Test)?(R[1-9]\d?)(?:\b|[A-Z])`)
	testFunc  = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
)

// manual returns the pages of the manual by path below the root, without code blocks.
func manual(t *testing.T, root string) map[string]string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	nested, err := filepath.Glob(filepath.Join(root, "docs", "*", "*.md"))
	require.NoError(t, err)
	paths = append(paths, nested...)
	pages := make(map[string]string)
	for _, path := range append(paths, filepath.Join(root, "README.md"), filepath.Join(root, "ARCHITECTURE.md"), filepath.Join(root, "CONTRIBUTING.md"), filepath.Join(root, "CHANGELOG.md")) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		rel, err := filepath.Rel(root, path)
		require.NoError(t, err)
		pages[rel] = codeBlock.ReplaceAllString(string(text), "")
	}
	return pages
}

// Relative links lead somewhere, and what looks like a path in `backticks` exists,
// seen from the repository's root.
func TestManualNamesWhatExists(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..")
	for page, text := range manual(t, root) {
		for _, m := range codeSpan.FindAllStringSubmatch(text, -1) {
			// The product's default directories are named chronik-data, chronik-secure and so on.
			if repoPath.MatchString(m[1]) && !strings.HasPrefix(strings.TrimPrefix(m[1], "./"), "chronik-") {
				_, err := os.Stat(filepath.Join(root, m[1]))
				require.NoError(t, err, "%s names `%s`", page, m[1])
			}
		}
		for _, m := range mdLink.FindAllStringSubmatch(text, -1) {
			file, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(m[1], "://") {
				continue
			}
			target := filepath.Join(root, page)
			if file != "" {
				target = filepath.Join(filepath.Dir(target), file)
			}
			_, err := os.Stat(target)
			require.NoError(t, err, "%s links to %s", page, m[1])
			if anchor != "" {
				content, err := os.ReadFile(target)
				require.NoError(t, err)
				require.Contains(t, anchors(string(content)), anchor, "%s links to %s", page, m[1])
			}
		}
	}
}

// anchors returns what links can name of a page's headings.
func anchors(text string) (all []string) {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		slug := notInSlug.ReplaceAllString(strings.ToLower(m[1]), "")
		all = append(all, strings.ReplaceAll(slug, " ", "-"))
	}
	return all
}

// Every rule that code cites is in docs/internals/invariants.md, and every test that is named
// there exists in the package named before it.
func TestRulesAndTheirTestsExist(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..")
	rules := manual(t, root)[filepath.Join("docs", "internals", "invariants.md")]
	listed := make(map[string]bool)
	for _, m := range ruleTitle.FindAllStringSubmatch(rules, -1) {
		listed[m[1]] = true
	}
	tests := make(map[string]bool) // by package and name
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		for _, m := range ruleCited.FindAllSubmatch(text, -1) {
			if !listed[string(m[1])] {
				t.Errorf("%s cites %s, which is not in docs/internals/invariants.md", rel, m[1])
			}
		}
		for _, m := range testFunc.FindAllSubmatch(text, -1) {
			tests[filepath.Dir(rel)+" "+string(m[1])] = true
		}
		return err
	})
	require.NoError(t, err)
	pkg, named := "", 0
	for _, m := range codeSpan.FindAllStringSubmatch(rules, -1) {
		if stat, err := os.Stat(filepath.Join(root, m[1])); err == nil && stat.IsDir() {
			pkg = m[1]
		} else if strings.HasPrefix(m[1], "Test") {
			named++
			if !tests[pkg+" "+m[1]] {
				t.Errorf("docs/internals/invariants.md names %s of %s, which does not exist", m[1], pkg)
			}
		}
	}
	require.NotZero(t, named)
}
