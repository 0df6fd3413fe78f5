package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^```.*?^```$")
	codeSpan     = regexp.MustCompile("`[^`\n]*`")
	markdownLink = regexp.MustCompile(`\]\(([^)\s#]+)[^)\s]*\)`)
)

// copyManual copies the manual into r.manual. It keeps the repository's layout, so that relative
// links keep working.
func (r *release) copyManual() error {
	files, err := readManual(os.DirFS(repository))
	if err != nil {
		return err
	}
	for name, content := range files {
		if path.Base(name) == "kubernetes.yaml" {
			content = r.pinImage(content)
		}
		target := filepath.Join(r.manual, name)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(target, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// readManual returns README.md and every file that is reachable from it by relative links, by
// path. A link that does not lead to a file in root is an error.
func readManual(root fs.FS) (map[string][]byte, error) {
	readme, err := fs.ReadFile(root, "README.md")
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{"README.md": readme}
	for pages := []string{"README.md"}; len(pages) > 0; pages = pages[1:] {
		page := pages[0]
		for _, link := range relativeLinks(files[page]) {
			name := path.Join(path.Dir(page), link)
			if _, seen := files[name]; seen {
				continue
			}
			if files[name], err = fs.ReadFile(root, name); err != nil {
				return nil, fmt.Errorf("%s links to %s, which cannot be packaged: %w", page, link, err)
			}
			if path.Ext(name) == ".md" {
				pages = append(pages, name)
			}
		}
	}
	return files, nil
}

// relativeLinks returns the targets of a Markdown page's links to other files, without anchors.
func relativeLinks(page []byte) (links []string) {
	prose := codeSpan.ReplaceAll(codeBlock.ReplaceAll(page, nil), nil)
	for _, match := range markdownLink.FindAllSubmatch(prose, -1) {
		if link := string(match[1]); !strings.Contains(link, ":") {
			links = append(links, link)
		}
	}
	return links
}
