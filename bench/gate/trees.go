package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// tree is one of the two that are compared.
type tree struct {
	dir      string   // where it is checked out
	bin      string   // where its test binaries are
	packages []string // directories below dir that have gated benchmarks
}

// binary returns the path of a package's test binary.
func (t *tree) binary(pkg string) string {
	return filepath.Join(t.bin, filepath.Base(pkg)+".test")
}

// place returns a package's directory in this tree, or "". A package that has moved is found by its
// name.
func (t *tree) place(pkg string) string {
	for _, p := range t.packages {
		if filepath.Base(p) == filepath.Base(pkg) {
			return p
		}
	}
	return ""
}

// git runs git in dir and returns what it prints.
func git(ctx context.Context, dir string, args ...string) (string, error) {
	return command(ctx, dir, nil, "git", args...)
}

// command runs a program and returns what it prints; its error has the rest.
func command(ctx context.Context, dir string, env []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s in %s: %w\n%s%s", name, strings.Join(args, " "), dir, err, out.Bytes(), errs.Bytes())
	}
	return strings.Trim(out.String(), "\n"), nil
}

// findBase returns the commit to compare with, or "" if the clone has none.
func findBase(ctx context.Context, root, asked string) (string, error) {
	commit := func(rev string) string {
		id, err := git(ctx, root, "rev-parse", "--verify", "--quiet", rev+"^{commit}")
		if err != nil {
			return ""
		}
		return id
	}
	if asked != "" {
		if id := commit(asked); id != "" {
			return id, nil
		}
		if shallow, err := git(ctx, root, "rev-parse", "--is-shallow-repository"); err != nil || shallow == "true" {
			return "", err
		}
		return "", fmt.Errorf("there is no commit %q", asked)
	}
	head := commit("HEAD")
	for _, branch := range []string{"origin/main", "main"} {
		if commit(branch) == "" {
			continue
		}
		if id, err := git(ctx, root, "merge-base", "HEAD", branch); err == nil && id != head {
			return id, nil
		}
	}
	return commit("HEAD^"), nil
}

// prepare finds the gated benchmarks of the trees and builds their tests. It stops
// at a tree without any: there is nothing to compare then.
func prepare(ctx context.Context, work string, trees ...*tree) error {
	for i, t := range trees {
		var err error
		if t.packages, err = gated(ctx, t.dir); err != nil {
			return err
		}
		if len(t.packages) == 0 {
			return nil
		}
		t.bin = filepath.Join(work, fmt.Sprint("bin", i))
		if err := os.Mkdir(t.bin, 0o755); err != nil {
			return err
		}
		// These are the release build's flags, so its packages are already in the build cache. They
		// also keep the tree's path out of the binary.
		args := []string{"test", "-c", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", t.bin}
		for _, p := range t.packages {
			args = append(args, "./"+p)
		}
		if _, err := command(ctx, t.dir, []string{"CGO_ENABLED=0"}, "go", args...); err != nil {
			return err
		}
	}
	return nil
}

// gated returns the directories of packages with gated benchmarks.
func gated(ctx context.Context, dir string) ([]string, error) {
	files, err := git(ctx, dir, "grep", "--untracked", "-l", "^func "+prefix, "--", "*_test.go")
	if err != nil {
		if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.ExitCode() == 1 {
			return nil, nil // nothing was found
		}
		return nil, err
	}
	var packages []string
	for file := range strings.Lines(files) {
		packages = append(packages, filepath.Dir(strings.TrimSpace(file)))
	}
	slices.Sort(packages)
	return slices.Compact(packages), nil
}

// same reports whether a package's test binary is the same in both trees.
func same(pkg string, a, b *tree) (bool, error) {
	x, err := os.ReadFile(a.binary(pkg))
	if err != nil {
		return false, err
	}
	y, err := os.ReadFile(b.binary(pkg))
	return bytes.Equal(x, y), err
}
