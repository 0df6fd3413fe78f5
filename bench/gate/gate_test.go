package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// repository is a repository with one package, which the gate is run on.
type repository struct {
	t   *testing.T
	dir string
}

func (r *repository) write(name, text string) {
	r.t.Helper()
	require.NoError(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
}

func (r *repository) commit() {
	r.t.Helper()
	_, err := git(r.t.Context(), r.dir, "add", "-A")
	require.NoError(r.t, err)
	_, err = git(r.t.Context(), r.dir, "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--allow-empty", "-qm", "change")
	require.NoError(r.t, err)
}

// gate runs the gate and returns what it prints.
func (r *repository) gate(o options) (string, error) {
	r.t.Helper()
	var out bytes.Buffer
	err := run(r.t.Context(), &out, r.dir, o)
	r.t.Logf("%+v: %v\n%s", o, err, out.String())
	trees, e := git(r.t.Context(), r.dir, "worktree", "list")
	require.NoError(r.t, e)
	require.Len(r.t, strings.Split(trees, "\n"), 1, "the base's tree is gone")
	return out.String(), err
}

const (
	// The name is put together, so that the gate does not find it in this file.
	benchmark = "package hot\n\nimport \"testing\"\n\nfunc " + prefix + `Work(b *testing.B) {
	for b.Loop() {
		work(100)
	}
}
`
	frugal = `package hot

var sum, kept = 0, new(int)

func work(n int) {
	for i := range n {
		sum += i * sum
	}
}
`
)

// Goal: the gate lets through what costs the same, and what cannot be compared,
// and stops an allocation more and instructions more.
// Method: a repository grows a benchmark, and then the code that it measures gets
// dearer in the work tree.
func TestGate(t *testing.T) {
	tier.Integration(t)
	r := &repository{t: t, dir: t.TempDir()}
	_, err := git(t.Context(), r.dir, "init", "-q", "-b", "main")
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(r.dir, "hot"), 0o700))
	r.write("go.mod", "module example\n\ngo 1.26\n")
	r.write("hot/work.go", frugal)
	r.commit()
	out, err := r.gate(options{})
	require.NoError(t, err)
	require.Contains(t, out, "no earlier commit")

	r.write("hot/work_test.go", benchmark)
	r.commit()
	out, err = r.gate(options{})
	require.NoError(t, err)
	require.Contains(t, out, "the base has no benchmarks")

	r.commit()
	out, err = r.gate(options{})
	require.NoError(t, err)
	require.Contains(t, out, "same test binary")
	out, err = r.gate(options{all: true, within: time.Hour})
	require.NoError(t, err)
	require.Contains(t, out, "passed: 1 benchmarks compared")

	r.write("hot/work.go", strings.Replace(frugal, "\tfor i", "\tkept = new(int)\n\tfor i", 1))
	out, err = r.gate(options{})
	require.ErrorIs(t, err, errRegressed)
	require.Regexp(t, `DEARER: hot Work: 0 -> 1 allocs/op`, out)

	r.write("hot/work.go", strings.Replace(frugal, "range n", "range 2*n", 1))
	out, err = r.gate(options{base: "HEAD", within: time.Hour})
	if _, missing := exec.LookPath("valgrind"); missing != nil {
		require.NoError(t, err)
		require.Contains(t, out, "valgrind is not installed")
	} else {
		require.ErrorIs(t, err, errRegressed)
		require.Regexp(t, `DEARER: hot Work: \d+ -> \d+ instructions/op\n`, out)
	}

	require.NoError(t, os.Mkdir(filepath.Join(r.dir, "room"), 0o700))
	require.NoError(t, os.Rename(filepath.Join(r.dir, "hot"), filepath.Join(r.dir, "room", "hot")))
	out, err = r.gate(options{base: "HEAD"})
	require.NoError(t, err)
	require.Contains(t, out, "passed: 1 benchmarks compared", "a package that moved is known by its name")
	require.NoError(t, os.Rename(filepath.Join(r.dir, "room", "hot"), filepath.Join(r.dir, "hot")))

	_, err = r.gate(options{base: "nowhere"})
	require.ErrorContains(t, err, `no commit "nowhere"`)
	r.write("hot/work.go", "package hot\n")
	_, err = r.gate(options{})
	require.ErrorContains(t, err, "undefined: work")
}

// Goal: what a run does once is not taken for dearer operations.
func TestCountTellsOperationsFromRuns(t *testing.T) {
	for _, c := range []struct {
		each, once [2]float64 // in the base and in the tree
		dearer     bool
	}{
		{each: [2]float64{12_000, 12_000}, once: [2]float64{5e6, 9e6}},
		{each: [2]float64{12_000, 13_200}, dearer: true},
	} {
		p := pair{before: figures{ns: countedNs / 1200}, after: figures{ns: countedNs / 1200}}
		require.NoError(t, p.count(func(side, n int) (float64, error) { return c.once[side] + c.each[side]*float64(n), nil }))
		require.Equal(t, c.dearer, p.instructionLimit().exceeded(p.before.instructions, p.after.instructions), "%+v", c)
	}
}

// Goal: what got dearer on purpose can be let through, and nothing else with it.
func TestAllow(t *testing.T) {
	dearer := figures{allocs: 1}
	pairs := []*pair{{pkg: "wal", name: "Save", after: dearer}, {pkg: "wal", name: "Read", after: dearer}, {pkg: "wal", name: "Load"}}
	var out bytes.Buffer
	require.Equal(t, 2, judge(&out, pairs, nil))
	require.Equal(t, 1, judge(&out, pairs, regexp.MustCompile("wal Save")))
	require.Equal(t, 0, judge(&out, pairs, regexp.MustCompile("wal")))
}

// Goal: limits stop one allocation where there were few, and let pass what is
// rounding.
func TestLimits(t *testing.T) {
	often, seldom := (&pair{counted: 1e6}).instructionLimit(), (&pair{counted: 10}).instructionLimit()
	for _, c := range []struct {
		limit         limit
		before, after float64
		exceeded      bool
	}{
		{allocLimit, 0, 0, false},
		{allocLimit, 0, 1, true},
		{allocLimit, 40, 41, true},
		{allocLimit, 40, 39, false},
		{allocLimit, 400, 401, false},
		{allocLimit, 400, 410, true},
		{byteLimit, 0, 64, false},
		{byteLimit, 0, 80, true},
		{byteLimit, 10_000, 11_000, false},
		{byteLimit, 10_000, 11_100, true},
		{often, 0, 0, false}, // not counted
		{often, 1000, 1040, false},
		{often, 1000, 1060, true},
		{seldom, 100_000, 140_000, false},
		{seldom, 100_000, 160_000, true},
	} {
		require.Equal(t, c.exceeded, c.limit.exceeded(c.before, c.after), "%+v", c)
	}
}
