//go:build integration

package experiment_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/chaos/cluster"
	"chronik/chaos/experiment"
	"chronik/chaos/history"
	"chronik/chaos/report"
	"chronik/chaos/scenario"
	"chronik/chaos/scenarios"
	"chronik/internal/process"
)

var (
	all      = flag.Bool("all", false, "run all scenarios, not only a few")
	others   = flag.Bool("others", false, "run all but those few")
	full     = flag.Bool("full", false, "run them at full length")
	locked   = flag.Bool("locked", false, "run them on clusters that encrypt everything and ask who clients are")
	seed     = flag.Uint64("seed", 7, "of the runs")
	shortFor = flag.Duration("short-for", 6*time.Second, "length of the faults of a shortened run")
	lasting  = flag.Duration("for", 0, "run the scenarios again and again, each time with the next seed, for so long")
)

// smoke are the scenarios that are run when not all are.
var smoke = []string{"leader-killed", "commit-queues-killed", "network-cut-one-way", "coordinators-killed", "metadata-stalled"}

var built string // a directory, if a test needed the program

var binary = sync.OnceValues(func() (path string, err error) {
	if built, err = os.MkdirTemp("", "chronik-chaos-test"); err != nil {
		return "", err
	}
	return process.Build(context.Background(), built)
})

func TestMain(m *testing.M) {
	flag.Parse()
	code := m.Run()
	os.RemoveAll(built)
	os.Exit(code)
}

func options(t *testing.T, s *scenario.Scenario, seed uint64) experiment.Options {
	t.Helper()
	path, err := binary()
	require.NoError(t, err)
	return experiment.Options{Scenario: s, Seed: seed, Binary: path, Dir: t.TempDir(), Command: "chronik chaos run " + s.Name, Logf: t.Logf}
}

func carryOut(t *testing.T, s *scenario.Scenario, seed uint64) *report.Report {
	t.Helper()
	r, err := experiment.Run(t.Context(), options(t, s, seed))
	require.NoError(t, err)
	var text bytes.Buffer
	r.Text(&text)
	t.Log("\n" + text.String())
	return r
}

// Goal: nothing that clients were told is untrue, whatever breaks. Method: the
// scenarios that the program ships with, as many at a time as -parallel says. The end
// tells what came of each, and why some did not run.
func TestScenarios(t *testing.T) {
	names := smoke
	if *all || *others {
		names = slices.DeleteFunc(scenarios.Names(), func(name string) bool { return *others && slices.Contains(smoke, name) })
	}
	sum := totals{faults: make(map[string]int), outcomes: make(map[string]string)}
	began := time.Now()
	for next := *seed; next == *seed || time.Since(began) < *lasting; next++ {
		t.Run(fmt.Sprintf("seed %d", next), func(t *testing.T) { // ends when all within have
			for _, name := range names {
				s, err := scenarios.Load(name)
				require.NoError(t, err)
				if why := missing(s); why != "" {
					sum.note(name, "did not run: "+why)
					continue
				}
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					sum.note(name, "failed: it could not be carried out")
					r := runScenario(t, s, next)
					sum.add(r)
					require.True(t, r.Passed, "%v", r.Violations)
				})
			}
		})
	}
	t.Log(sum.String())
}

var canIsolate = sync.OnceValue(cluster.CanIsolate)

// longest is the longest scenario that can be shortened and still be what it is.
const longest = 2 * time.Minute

// missing returns why a scenario cannot run here, empty if it can.
func missing(s *scenario.Scenario) string {
	if !*full && time.Duration(s.Duration) > longest {
		return fmt.Sprintf("it takes %v (-full)", time.Duration(s.Duration))
	}
	if s.Network() {
		if err := canIsolate(); err != nil {
			return fmt.Sprintf("this machine has no network namespaces for tests: %v", err)
		}
	}
	return ""
}

func runScenario(t *testing.T, s *scenario.Scenario, seed uint64) *report.Report {
	if !*full {
		shorten(s)
	}
	s.Locked = s.Locked || *locked
	r := carryOut(t, s, seed)
	require.Equal(t, r.Passed, len(r.Violations) == 0)
	if r.Passed {
		require.NotEmpty(t, r.Happened())
		require.NotEmpty(t, r.Slots)
		require.NotEmpty(t, r.Leads)
		require.GreaterOrEqual(t, r.Reads, s.Nodes+1, "everything is read from the leaders, and without each of the nodes")
		if s.Load.Keyed > 0 {
			require.GreaterOrEqual(t, r.Keyed.Reads, 2*s.Load.Keyed*min(3, s.Nodes), "every replica is checked before and after the restarts")
		}
	}
	return r
}

// totals sum up the runs that passed, and say what became of each scenario.
type totals struct {
	mu            sync.Mutex
	runs, records int
	faults        map[string]int
	outcomes      map[string]string // of the last run of each
}

func (s *totals) note(name, what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outcomes[name] = what
}

func (s *totals) add(r *report.Report) {
	if !r.Passed {
		s.note(r.Scenario.Name, "failed: "+r.Violations[0].String())
		return
	}
	happened := 0
	for _, n := range r.Happened() {
		happened += n
	}
	s.note(r.Scenario.Name, fmt.Sprintf("%d faults, %d records acknowledged, read back %d times, longest write gap of a partition %.2f s",
		happened, r.Counts.Acked, r.Reads, r.Gaps.Longest))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs++
	s.records += r.Read
	for name, n := range r.Happened() {
		s.faults[name] += n
	}
}

func (s *totals) String() string {
	episodes := 0
	for _, n := range s.faults {
		episodes += n
	}
	var list strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s.outcomes)) {
		fmt.Fprintf(&list, "\n  %-28s %s", name, s.outcomes[name])
	}
	return fmt.Sprintf("%d runs passed: %d faults of %d kinds, %d records read back and checked; the scenarios ran:%s",
		s.runs, episodes, len(s.faults), s.records, list.String())
}

// shorten makes a scenario's time and the pauses between its faults short. Keyed topics get five
// times as long, because the cleaner runs only every 15 s.
func shorten(s *scenario.Scenario) {
	length, longestFault := *shortFor, time.Second
	if s.Load.Keyed > 0 {
		length, longestFault = 5*length, 5*longestFault
	}
	factor := float64(length) / float64(s.Duration)
	s.Duration = scenario.Duration(length)
	for i := range s.Faults {
		f := &s.Faults[i]
		f.First = scenario.Duration(float64(f.First) * factor)
		f.Every = max(scenario.Duration(float64(f.Every)*factor), min(f.Every, scenario.Duration(time.Second)))
		f.For.Min, f.For.Max = min(f.For.Min, longestFault), min(f.For.Max, longestFault)
	}
}

func parse(t *testing.T, text string) *scenario.Scenario {
	t.Helper()
	s, err := scenario.Parse([]byte(text))
	require.NoError(t, err)
	return s
}

// Goal: a run that cannot hold what the scenario asks for fails and says why.
// Method: a partition may not be unavailable for any time at all.
func TestAFailingRunFails(t *testing.T) {
	s := parse(t, `
name: impossible
breaks: nothing may ever wait.
nodes: 1
duration: 1s
limits: {unavailable: 1ns}
`)
	r := carryOut(t, s, *seed)
	require.False(t, r.Passed)
	require.Equal(t, history.Unavailable, r.Violations[0].Kind)
	require.Equal(t, fmt.Sprintf("chronik chaos run impossible --seed %d", *seed), r.Command)
}

// Goal: who has seen enough learns what came of it until then. Method: a run for which there is no
// time, ended after its first fault.
func TestARunEndsEarly(t *testing.T) {
	s := parse(t, `
name: endless
breaks: a node again and again.
limits: {down: 1}
nodes: 1
duration: 1h
faults: [{fault: kill, every: 1s, for: 100ms}]
`)
	enough := make(chan struct{})
	o := options(t, s, *seed)
	o.Enough = enough
	o.Logf = func(format string, args ...any) {
		t.Logf(format, args...)
		if strings.HasPrefix(format, "event ") && !strings.Contains(format, "skipped") {
			close(enough)
		}
	}
	r, err := experiment.Run(t.Context(), o)
	require.NoError(t, err)
	require.Empty(t, r.Violations)
	require.Equal(t, map[string]int{"kill": 1}, r.Happened())
	require.Positive(t, r.Read)
}

// Goal: a node that does not stop in good order is a finding, and the run goes on.
// Method: a script around the program that ends with 1 when it is told to stop.
func TestAnUncleanStopIsAFinding(t *testing.T) {
	s := parse(t, `
name: rude
breaks: stops.
nodes: 1
duration: 1s
`)
	o := options(t, s, *seed)
	script := fmt.Sprintf(`#!/bin/sh
trap 'kill $node; wait $node; echo too late >&2; exit 1' TERM
setpriv --pdeathsig KILL %s "$@" & node=$! # it ends with the script
wait $node
`, o.Binary)
	o.Binary = filepath.Join(t.TempDir(), "chronik")
	require.NoError(t, os.WriteFile(o.Binary, []byte(script), 0o700))
	r, err := experiment.Run(t.Context(), o)
	require.NoError(t, err)
	require.False(t, r.Passed)
	require.Equal(t, history.Unclean, r.Violations[0].Kind)
	require.Contains(t, r.Violations[0].Detail, "too late")
	require.Equal(t, 2, r.Reads, "all is read after it, too")
}

// Goal: an upgrade run forms the cluster with the older binary, restarts it with the new one and
// raises the feature level. Method: the older binary is a script that logs its starts.
func TestAnUpgradeRun(t *testing.T) {
	s := parse(t, `
name: upgrade
breaks: the node is restarted.
nodes: 1
duration: 1s
load: {consumers: 0}
faults: [{fault: roll-restart, for: 10ms}]
`)
	o := options(t, s, *seed)
	o.UpgradeFrom = filepath.Join(t.TempDir(), "older")
	script := fmt.Sprintf("#!/bin/sh\necho started >>\"$0.log\"\nexec %s \"$@\"\n", o.Binary)
	require.NoError(t, os.WriteFile(o.UpgradeFrom, []byte(script), 0o700))
	var log strings.Builder
	o.Logf = func(format string, args ...any) { fmt.Fprintf(&log, format+"\n", args...) }
	r, err := experiment.Run(t.Context(), o)
	require.NoError(t, err)
	require.Empty(t, r.Violations)
	require.Contains(t, log.String(), "the cluster is at feature level")
	starts, err := os.ReadFile(o.UpgradeFrom + ".log")
	require.NoError(t, err)
	require.Equal(t, "started\n", string(starts))
}

// Goal: a cluster that does not form, and a fault that no node knows, are errors,
// and nothing is left running.
func TestWhatCannotBeCarriedOut(t *testing.T) {
	s := parse(t, "name: some-thing\nbreaks: nothing.\nnodes: 1\nflags: [--tail-bytes, nonsense]\n")
	_, err := experiment.Run(t.Context(), options(t, s, *seed))
	require.ErrorContains(t, err, "form a cluster of 1")
	require.ErrorContains(t, err, "nonsense")
	s = parse(t, "name: some-thing\nbreaks: nothing.\nnodes: 1\nduration: 2s\nfaults: [{fault: explode, target: commit}]\n")
	_, err = experiment.Run(t.Context(), options(t, s, *seed))
	require.ErrorContains(t, err, `there is no fault "explode"`)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err = experiment.Run(ctx, options(t, s, *seed))
	require.Error(t, err)
}

// Goal: a running cluster can be broken instead, and is neither started nor
// stopped; what only an own cluster can suffer is refused.
func TestARunningCluster(t *testing.T) {
	path, err := binary()
	require.NoError(t, err)
	free := func() string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer ln.Close()
		return ln.Addr().String()
	}
	start := func(flags ...string) *process.Node {
		flags = append(flags, "--data-dir", t.TempDir(), "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", free(), "--gossip-addr", free())
		n, err := process.Start(t.Context(), process.Options{Command: []string{path}, Flags: flags})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
		defer cancel()
		require.NoError(t, n.AwaitReady(ctx))
		return n
	}
	n := start("--chaos")
	s := parse(t, `
name: restarts
breaks: actors of a running node.
duration: 2s
faults:
  - {fault: restart, target: commit, first: 500ms, every: 500ms, for: 300ms}
  - {fault: stall, target: partition, first: 1s, for: 300ms}
`)
	opts := options(t, s, *seed)
	opts.Bootstrap, opts.Admin = []string{n.Fact("kafka")}, []string{n.Fact("admin")}
	r, err := experiment.Run(t.Context(), opts)
	require.NoError(t, err)
	require.Empty(t, r.Violations)
	require.NotEmpty(t, r.Happened())
	require.True(t, n.Running())

	// The topic exists now. A second run uses a new one, and its target follows.
	opts.Scenario = parse(t, "name: again\nbreaks: a partition.\nduration: 1s\nload: {consumers: 0}\nlimits: {min-records: 1}\nfaults: [{fault: stall, target: partition/orders/0, for: 100ms}]\n")
	r, err = experiment.Run(t.Context(), opts)
	require.NoError(t, err)
	require.Empty(t, r.Violations)
	require.Equal(t, map[string]int{"stall partition/orders-2/0": 1}, r.Happened())
	require.Equal(t, []int32{1}, r.Events[0].NodeIDs)

	opts.Scenario = parse(t, "name: kills\nbreaks: a node.\nfaults: [{fault: kill}]\n")
	_, err = experiment.Run(t.Context(), opts)
	require.ErrorContains(t, err, "the fault kill needs a cluster that the run starts itself")
	closed := start()
	opts.Scenario = s
	opts.Bootstrap, opts.Admin = []string{closed.Fact("kafka")}, []string{closed.Fact("admin")}
	_, err = experiment.Run(t.Context(), opts)
	require.ErrorContains(t, err, "start it with --chaos")
	require.NoError(t, n.Kill())
	require.NoError(t, closed.Kill())
}
