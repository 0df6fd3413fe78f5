package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// document generates the man pages and shell completions by running the binary.
func (r *release) document(host string) error {
	if err := r.build(host); err != nil {
		return err
	}
	man, completions := filepath.Join(r.shared, "man"), filepath.Join(r.shared, "completions")
	if err := os.MkdirAll(completions, 0o755); err != nil {
		return err
	}
	cmd := exec.Command(host, "man", man)
	cmd.Env = append(os.Environ(), fmt.Sprintf("SOURCE_DATE_EPOCH=%d", r.date.Unix()))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("man pages: %w: %s", err, out)
	}
	for shell, file := range map[string]string{"bash": "chronik.bash", "zsh": "_chronik", "fish": "chronik.fish"} {
		script, err := exec.Command(host, "completion", shell).Output()
		if err != nil {
			return fmt.Errorf("completion for %s: %w", shell, err)
		}
		if err := os.WriteFile(filepath.Join(completions, file), script, 0o644); err != nil {
			return err
		}
	}
	return compressPages(man)
}

// compressPages gzips the man pages, as distributions require.
func compressPages(dir string) error {
	pages, err := filepath.Glob(filepath.Join(dir, "*.1"))
	if err != nil {
		return err
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			return err
		}
		var packed bytes.Buffer
		w, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
		if err != nil {
			return err
		}
		if _, err := w.Write(text); err != nil {
			return err
		}
		if err := w.Close(); err != nil {
			return err
		}
		if err := os.WriteFile(page+".gz", packed.Bytes(), 0o644); err != nil {
			return err
		}
		if err := os.Remove(page); err != nil {
			return err
		}
	}
	return nil
}
