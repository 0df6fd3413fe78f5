package main

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestReadManualFollowsLinks(t *testing.T) {
	t.Parallel()
	root := fstest.MapFS{
		"README.md":   {Data: []byte("[`a`](docs/a.md#top) [here](#here) [web](https://example.org/x) `f[T](x)`\n```\ng[T](y)\n```\n")},
		"docs/a.md":   {Data: []byte("[back](../README.md) [rules](../alerts.yml)")},
		"alerts.yml":  {Data: []byte("[not Markdown](missing.md)")},
		"unlinked.md": {},
	}
	files, err := readManual(root)
	require.NoError(t, err)
	require.Equal(t, []string{"README.md", "alerts.yml", "docs/a.md"}, slices.Sorted(maps.Keys(files)))

	for _, link := range []string{"missing.md", "../docs", "../../outside.md"} {
		root["docs/a.md"].Data = []byte("[x](" + link + ")")
		_, err = readManual(root)
		require.ErrorContains(t, err, "docs/a.md links to "+link)
	}
}

// The archive and the Debian package in RELEASE contain every page of the manual, and every
// relative link resolves inside them. The RPM is built from the same list of contents.
func TestReleaseContainsTheManual(t *testing.T) {
	t.Parallel()
	unpack := func(pattern, manual string, command func(file, dir string) *exec.Cmd) {
		found, err := filepath.Glob(filepath.Join(os.Getenv("RELEASE"), pattern))
		require.NoError(t, err)
		require.Len(t, found, 1, "RELEASE must be the directory of a release with %s", pattern)
		dir := t.TempDir()
		out, err := command(found[0], dir).CombinedOutput()
		require.NoError(t, err, "%s", out)

		files, err := readManual(os.DirFS(filepath.Join(dir, manual)))
		require.NoError(t, err, pattern)
		require.NoError(t, fs.WalkDir(os.DirFS(filepath.Join("..", repository)), "docs", func(name string, d fs.DirEntry, err error) error {
			if err == nil && filepath.Ext(d.Name()) == ".md" && files[name] == nil {
				t.Errorf("%s lacks %s: no page links to it", pattern, name)
			}
			return err
		}))
		manifest := string(files["cmd/chronik/packaging/kubernetes.yaml"])
		require.Regexp(t, `image: chronik:\d`, manifest)
	}
	unpack("chronik_*_linux_"+runtime.GOARCH+".tar.gz", ".", func(file, dir string) *exec.Cmd {
		return exec.CommandContext(t.Context(), "tar", "-xzf", file, "-C", dir, "--strip-components=1")
	})
	unpack("chronik_*_"+runtime.GOARCH+".deb", "usr/share/doc/chronik", func(file, dir string) *exec.Cmd {
		return exec.CommandContext(t.Context(), "dpkg-deb", "-x", file, dir)
	})
}
