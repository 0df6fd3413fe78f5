package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/tools/benchmark/parse"
)

// prefix is how the names of gated benchmarks begin.
const prefix = "BenchmarkHot"

const (
	// iterations is how often a benchmark runs to count allocations, enough to amortize initial
	// buffer growth.
	iterations = 1000
	// repeats is the number of such runs. The minimum is used, because background work only adds.
	repeats = 3
	// countedNs is the amount of work to count instructions for, as run time without Valgrind: 100
	// times the variation of process start-up.
	countedNs = 10e6
)

// environment makes benchmarks deterministic: no GC that empties pools, and no parallelism or
// preemption that reorders goroutines.
var environment = []string{"GOMAXPROCS=1", "GOGC=off", "GODEBUG=asyncpreemptoff=1"}

// figures are what one benchmark costs for an operation.
type figures struct {
	allocs, bytes float64
	// instructions is 0 if they were not counted.
	instructions float64
	ns           float64 // only to choose how much to count
}

// pair is a benchmark in both trees.
type pair struct {
	pkg, name     string // the name without prefix
	before, after figures
	counted       int // operations that instructions were counted for
}

func (p *pair) String() string { return p.pkg + " " + p.name }

// measure counts the allocations of the benchmarks that both trees have, and prints what it skips.
func measure(ctx context.Context, out io.Writer, before, after *tree, all bool) ([]*pair, error) {
	var pairs []*pair
	unchanged := 0
	for _, pkg := range after.packages {
		if before.place(pkg) == "" {
			fmt.Fprintf(out, "%s: not in the base commit, not compared\n", pkg)
			continue
		}
		if equal, err := same(pkg, before, after); err != nil {
			return nil, err
		} else if equal && !all {
			unchanged++
			continue
		}
		found, err := allocations(ctx, pkg, before, after)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, found...)
	}
	if unchanged > 0 {
		fmt.Fprintf(out, "%d packages have the same test binary, not run\n", unchanged)
	}
	return pairs, nil
}

// allocations runs the benchmarks of a package in both trees.
func allocations(ctx context.Context, pkg string, before, after *tree) ([]*pair, error) {
	old, err := benchmarks(ctx, before, pkg)
	if err != nil {
		return nil, err
	}
	now, err := benchmarks(ctx, after, pkg)
	if err != nil {
		return nil, err
	}
	var pairs []*pair
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if f, ok := old[name]; ok {
			pairs = append(pairs, &pair{pkg: pkg, name: name, before: f, after: now[name]})
		}
	}
	return pairs, nil
}

// benchmarks runs those of one package in one tree.
func benchmarks(ctx context.Context, t *tree, pkg string) (map[string]figures, error) {
	out, err := command(ctx, filepath.Join(t.dir, t.place(pkg)), environment, t.binary(pkg), "-test.run=^$", "-test.bench=^"+prefix,
		"-test.benchmem", fmt.Sprintf("-test.benchtime=%dx", iterations), fmt.Sprint("-test.count=", repeats))
	if err != nil {
		return nil, err
	}
	set, err := parse.ParseSet(strings.NewReader(out))
	if err != nil {
		return nil, fmt.Errorf("output of the benchmarks of %s: %w", pkg, err)
	}
	found := make(map[string]figures)
	for name, runs := range set {
		f := figures{allocs: float64(runs[0].AllocsPerOp), bytes: float64(runs[0].AllocedBytesPerOp), ns: runs[0].NsPerOp}
		for _, r := range runs[1:] {
			f.allocs = min(f.allocs, float64(r.AllocsPerOp))
			f.bytes = min(f.bytes, float64(r.AllocedBytesPerOp))
			f.ns = min(f.ns, r.NsPerOp)
		}
		found[strings.TrimPrefix(name, prefix)] = f
	}
	return found, nil
}

// countAll counts the instructions of all pairs, the packages side by side. It
// stops at the deadline: figures that are missing then are 0 for both trees.
func countAll(ctx context.Context, out io.Writer, pairs []*pair, trees [2]*tree, deadline time.Time) error {
	if path, _ := exec.LookPath("valgrind"); path == "" {
		fmt.Fprintln(out, "valgrind is not installed: instructions are not compared")
		return nil
	}
	var packages []string
	for _, p := range pairs {
		packages = append(packages, p.pkg)
	}
	packages = slices.Compact(packages)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var (
		wg   sync.WaitGroup
		free = make(chan struct{}, runtime.NumCPU())
		errs = make([]error, len(packages))
	)
	for i, pkg := range packages {
		wg.Go(func() {
			free <- struct{}{}
			errs[i] = countPackage(limited, pkg, pairs, trees)
			<-free
		})
	}
	wg.Wait()
	if ctx.Err() == nil && limited.Err() != nil {
		fmt.Fprintln(out, "-within expired before all instructions were counted")
		return nil // the errors are due to the deadline
	}
	return errors.Join(errs...)
}

func countPackage(ctx context.Context, pkg string, pairs []*pair, trees [2]*tree) (err error) {
	var start [2]float64
	for side, t := range trees {
		if start[side], err = instructions(ctx, t, pkg, "^$", 1); err != nil {
			return err
		}
	}
	for _, p := range pairs {
		if p.pkg != pkg {
			continue
		}
		// Each level of a benchmark's name is an expression of its own.
		pattern := "^" + strings.Join(strings.Split(regexp.QuoteMeta(prefix+p.name), "/"), "$/^") + "$"
		err := p.count(func(side, n int) (float64, error) {
			total, err := instructions(ctx, trees[side], pkg, pattern, n)
			return total - start[side], err
		})
		if err != nil {
			p.before.instructions, p.after.instructions = 0, 0
			return err
		}
	}
	return nil
}

// count derives the instructions per operation in both trees from a run of n. It accepts an
// increase only if longer runs confirm it, because setup and background work vary by millions
// between runs of one binary.
func (p *pair) count(run func(side, n int) (float64, error)) error {
	for _, times := range []int{1, 4, 8} {
		p.counted = times * max(10, int(countedNs/min(p.before.ns, p.after.ns)))
		for side, f := range []*figures{&p.before, &p.after} {
			total, err := run(side, p.counted)
			if err != nil {
				return err
			}
			f.instructions = total / float64(p.counted)
		}
		if !p.instructionLimit().exceeded(p.before.instructions, p.after.instructions) {
			break
		}
	}
	return nil
}

// refs is the line of Cachegrind that has the number of instructions.
var refs = regexp.MustCompile(`I\s+refs:\s+([\d,]+)`)

// instructions returns how many a test binary takes to run benchmarks n times.
func instructions(ctx context.Context, t *tree, pkg, pattern string, n int) (float64, error) {
	// Valgrind's own output goes where the benchmark's goes.
	out, err := command(ctx, filepath.Join(t.dir, t.place(pkg)), environment, "valgrind", "--tool=cachegrind", "--cache-sim=no",
		"--cachegrind-out-file=/dev/null", "--log-fd=1", t.binary(pkg), "-test.run=^$", "-test.bench="+pattern,
		fmt.Sprintf("-test.benchtime=%dx", n))
	if err != nil {
		return 0, err
	}
	m := refs.FindStringSubmatch(out)
	if m == nil {
		return 0, fmt.Errorf("valgrind counted no instructions of %s %s:\n%s", pkg, pattern, out)
	}
	return strconv.ParseFloat(strings.ReplaceAll(m[1], ",", ""), 64)
}

// compare has benchstat compare the figures of all pairs. It leaves its input, one
// file for each tree, in dir.
func compare(ctx context.Context, out io.Writer, dir string, pairs []*pair) error {
	files := [2]string{filepath.Join(dir, "base.txt"), filepath.Join(dir, "tree.txt")}
	var texts [2]strings.Builder
	for i := range texts {
		// One figure stands for all runs: what varies is the background, which only adds.
		texts[i].WriteString("Unit allocs/op assume=exact\nUnit B/op assume=exact\nUnit instructions/op assume=exact\n")
	}
	for _, p := range pairs {
		for i, f := range []figures{p.before, p.after} {
			fmt.Fprintf(&texts[i], "pkg: %s\n%s%s 1 %g allocs/op %g B/op", p.pkg, prefix, p.name, f.allocs, f.bytes)
			if f.instructions > 0 {
				fmt.Fprintf(&texts[i], " %.0f instructions/op", f.instructions)
			}
			texts[i].WriteByte('\n')
		}
	}
	for i, path := range files {
		if err := os.WriteFile(path, []byte(texts[i].String()), 0o600); err != nil {
			return err
		}
	}
	table, err := command(ctx, "", nil, "go", "tool", "benchstat", "-row", "pkg,.fullname", "base="+files[0], "tree="+files[1])
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, table)
	return err
}
