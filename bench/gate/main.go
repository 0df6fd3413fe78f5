// Command gate detects performance regressions on the hot path. It runs the benchmarks named
// BenchmarkHot* in the work tree and in a base commit. With benchstat it compares only what does
// not depend on machine load: allocations, allocated bytes, and instructions counted by Valgrind.
//
//	go run ./bench/gate               against the merge base; on main, the previous commit
//	go run ./bench/gate -base v1.2    against any commit
//
// The exit code is 1 if a result grew by more than its limit (see limits.go), and 2 if it could not
// compare. It is 0, with a message, if there is no base, as in a shallow clone, or the base has no
// such benchmarks. Packages whose test binaries are identical in both commits are skipped. It needs
// go and git; without valgrind it does not compare instructions.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
	"time"
)

// options are the command line.
type options struct {
	base   string
	allow  string
	all    bool
	within time.Duration
}

// errRegressed reports a regression; the output has the details.
var errRegressed = errors.New("the hot path regressed; if that is intended, name the benchmarks with -allow")

func main() {
	var o options
	flag.StringVar(&o.base, "base", "", "commit to compare with (default: the merge base with main; on main, the previous commit)")
	flag.StringVar(&o.allow, "allow", "", "regular expression of benchmarks that may regress, such as 'wal/partlog Append'")
	flag.BoolVar(&o.all, "all", false, "also run packages whose test binaries are identical in both commits")
	flag.DurationVar(&o.within, "within", 150*time.Second, "time limit for counting instructions; the remaining benchmarks are compared by allocations only")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout, ".", o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "gate:", err)
		if errors.Is(err, errRegressed) {
			os.Exit(1)
		}
		os.Exit(2)
	}
}

// run compares the repository that dir lies in with its base.
func run(ctx context.Context, out io.Writer, dir string, o options) (err error) {
	deadline := time.Now().Add(o.within)
	var allow *regexp.Regexp
	if o.allow != "" {
		if allow, err = regexp.Compile(o.allow); err != nil {
			return fmt.Errorf("-allow: %w", err)
		}
	}
	root, err := git(ctx, dir, "rev-parse", "--show-toplevel")
	if err != nil {
		return err
	}
	base, err := findBase(ctx, root, o.base)
	if err != nil {
		return err
	}
	if base == "" {
		fmt.Fprintln(out, "passed: there is no earlier commit to compare with; is the clone shallow?")
		return nil
	}
	work, err := os.MkdirTemp("", "chronik-gate-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	before, after := tree{dir: filepath.Join(work, "base")}, tree{dir: root}
	if _, err := git(ctx, root, "worktree", "add", "--detach", before.dir, base); err != nil {
		return err
	}
	defer func() {
		// Also after an interrupt: git would remember the directory.
		_, e := git(context.WithoutCancel(ctx), root, "worktree", "remove", "--force", before.dir)
		err = errors.Join(err, e)
	}()
	fmt.Fprintf(out, "comparing the work tree with %.12s\n", base)
	if err := prepare(ctx, work, &before, &after); err != nil {
		return err
	}
	if len(before.packages) == 0 {
		fmt.Fprintln(out, "passed: the base has no benchmarks of the hot path")
		return nil
	}
	pairs, err := measure(ctx, out, &before, &after, o.all)
	if err != nil {
		return err
	}
	if err := countAll(ctx, out, pairs, [2]*tree{&before, &after}, deadline); err != nil {
		return err
	}
	if len(pairs) > 0 {
		if err := compare(ctx, out, work, pairs); err != nil {
			return err
		}
	}
	if judge(out, pairs, allow) > 0 {
		return errRegressed
	}
	return nil
}
