package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Build builds the program into dir and returns its path, with the race
// detector if the environment variable CHRONIK_CRASH_RACE is set.
func Build(ctx context.Context, dir string) (string, error) {
	// A tool of the module is linked once for all who ask for it until its code changes.
	cmd := exec.CommandContext(ctx, "go", "tool", "-n", "chronik")
	if os.Getenv("CHRONIK_CRASH_RACE") != "" {
		cmd.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -race")
	}
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("build chronik: %w\n%s", err, log.String())
	}
	cached, binary := strings.TrimSpace(string(out)), filepath.Join(dir, "chronik")
	if err := os.Remove(binary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	// A copy outlives a cleaning of the cache, and nobody writes to it: another go command may have
	// the cached file open, which could not be run then. Nor may this process have: it starts others.
	if out, err := exec.CommandContext(ctx, "cp", cached, binary).CombinedOutput(); err != nil {
		return "", fmt.Errorf("copy the chronik binary: %w\n%s", err, out)
	}
	return binary, nil
}
