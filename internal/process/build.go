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

// Build builds the chronik binary into dir and returns its path. It enables the race detector if
// the environment variable CHRONIK_CRASH_RACE is set.
func Build(ctx context.Context, dir string) (string, error) {
	// The go command caches a tool's binary, so all callers share one link step.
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
	// A copy survives cleaning of the cache. Also, a file that is open for writing cannot be
	// executed (ETXTBSY): another go command may have the cached file open, and a child of this
	// process could inherit a descriptor. So cp makes the copy.
	if out, err := exec.CommandContext(ctx, "cp", cached, binary).CombinedOutput(); err != nil {
		return "", fmt.Errorf("copy the chronik binary: %w\n%s", err, out)
	}
	return binary, nil
}
