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

// describedAsAGroup matches the packages that the code map does not list one by one.
var describedAsAGroup = regexp.MustCompile(`^(chaos/|bench/|actors/broker/integration/|cmd/chronik/internal/[^/]+$)|test$`)

// Every package is named in ARCHITECTURE.md.
func TestArchitectureNamesEveryPackage(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..")
	doc, err := os.ReadFile(filepath.Join(root, "ARCHITECTURE.md"))
	require.NoError(t, err)
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") && d.Name() != ".." || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if files, _ := filepath.Glob(filepath.Join(path, "*.go")); d.IsDir() && len(files) > 0 {
			rel, err := filepath.Rel(root, path)
			require.NoError(t, err)
			if rel == "." {
				rel = "chronik"
			}
			if !strings.Contains(string(doc), "`"+rel+"`") && !describedAsAGroup.MatchString(filepath.ToSlash(rel)) {
				t.Errorf("package %s is not in ARCHITECTURE.md", rel)
			}
		}
		return nil
	})
	require.NoError(t, err)
}
