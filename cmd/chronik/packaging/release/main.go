// Command release builds the archives, the packages for Debian and Red Hat, and the
// container images, with their checksums. The build is reproducible. 'make release'
// runs it.
package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// platforms are the default targets of a release. Windows gets only the client commands.
const platforms = "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64"

// repository is the repository root, relative to this command's working directory,
// cmd/chronik/packaging.
const repository = "../../.."

// release holds the version and the directories of one build.
type release struct {
	out     string // directory
	version string
	date    time.Time // commit time, used as the timestamp of all files
	shared  string    // directory of the man pages and completions
	manual  string    // directory of the manual
}

func main() {
	out := flag.String("out", filepath.Join(repository, "bin", "release"), "output `directory`; its contents are deleted first")
	chosen := flag.String("platforms", platforms, "`OS/ARCH ...` to build for")
	flag.Parse()
	if err := run(*out, strings.Fields(*chosen)); err != nil {
		fmt.Fprintf(os.Stderr, "release: %v\n", err)
		os.Exit(1)
	}
}

func run(out string, chosen []string) error {
	if err := os.Chdir(".."); err != nil {
		return err
	}
	out, err := filepath.Abs(out)
	if err != nil {
		return err
	}
	r := &release{out: out}
	if err := r.identify(); err != nil {
		return err
	}
	if err := os.RemoveAll(out); err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	built, err := os.MkdirTemp("", "chronik-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(built)
	r.shared, r.manual = filepath.Join(built, "shared"), filepath.Join(built, "manual")
	if err := r.copyManual(); err != nil {
		return err
	}
	if err := r.document(filepath.Join(built, "host")); err != nil {
		return err
	}
	for _, p := range chosen {
		goos, arch, ok := strings.Cut(p, "/")
		if !ok {
			return fmt.Errorf("platform %q is not OS/ARCH", p)
		}
		program := filepath.Join(built, goos, arch, programName(goos))
		if err := r.build(program, "GOOS="+goos, "GOARCH="+arch); err != nil {
			return err
		}
		if err := r.archive(program, goos, arch); err != nil {
			return err
		}
		if goos != "linux" {
			continue
		}
		if err := r.packages(program, arch); err != nil {
			return err
		}
		if err := r.image(program, arch); err != nil {
			return err
		}
	}
	return r.sum()
}

func programName(goos string) string {
	if goos == "windows" {
		return "chronik.exe"
	}
	return "chronik"
}

var declared = regexp.MustCompile(`(?m)^var Version = "(.+)"$`)

// identify finds the version: the commit's tag, or else the source's version plus the commit.
func (r *release) identify() error {
	stamp, err := output("git", "log", "-1", "--format=%ct %h")
	if err != nil {
		return fmt.Errorf("a release is built from a git checkout: %w", err)
	}
	var seconds int64
	var commit string
	if _, err := fmt.Sscan(stamp, &seconds, &commit); err != nil {
		return err
	}
	r.date = time.Unix(seconds, 0).UTC()
	changes, err := output("git", "status", "--porcelain")
	if err != nil {
		return err
	}
	if tag, err := output("git", "describe", "--tags", "--exact-match", "--match", "v[0-9]*"); err == nil && changes == "" {
		r.version = strings.TrimPrefix(tag, "v")
		return nil
	}
	source, err := os.ReadFile("../internal/cli/version.go")
	if err != nil {
		return err
	}
	match := declared.FindSubmatch(source)
	if match == nil {
		return fmt.Errorf("version.go declares no version")
	}
	// The timestamp makes package managers sort later commits higher.
	r.version = fmt.Sprintf("%s.%s.g%s", match[1], r.date.Format("200601021504"), commit)
	if changes != "" {
		r.version += ".modified"
	}
	return nil
}

// build compiles the binary for a platform.
func (r *release) build(program string, platform ...string) error {
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=auto", "-ldflags", "-s -w -X main.version="+r.version, "-o", program, "./cmd/chronik")
	cmd.Dir = repository
	cmd.Env = append(append(os.Environ(), "CGO_ENABLED=0"), platform...)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build for %s: %w", strings.Join(platform, " "), err)
	}
	return nil
}

// sum writes the checksums of all output files, for sha256sum -c.
func (r *release) sum() error {
	files, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(r.out, f.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), f.Name())
		fmt.Println(filepath.Join(r.out, f.Name()))
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), []byte(sums.String()), 0o644)
}

func output(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).Output()
	return strings.TrimSpace(string(out)), err
}
