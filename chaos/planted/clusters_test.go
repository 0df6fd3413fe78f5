package planted

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/chaos/experiment"
	"chronik/chaos/history"
	"chronik/chaos/scenarios"
)

// Goal: the simulation bites. Method: one build has all bugs, and with each one in force the test of its
// name has to fail, by its own seed or another one of the first.
func TestSimulationFindsBugs(t *testing.T) {
	overlay := overlayOf(t, switchedOn(t, simulated))
	if !*plant {
		return
	}
	binary := filepath.Join(t.TempDir(), "simulation.test")
	build(t, "test", "-c", "-tags=integration", "-overlay", overlay, "-vet=off", "-ldflags=-w", "-o", binary, "chronik/actors/simulation")
	for _, b := range slices.CompactFunc(slices.Clone(simulated), func(a, b switched) bool { return a.name == b.name }) {
		t.Run(b.name, func(t *testing.T) {
			named := "-test.run=^TestNamedSeeds$/^" + b.name + "$"
			cmd := exec.CommandContext(t.Context(), binary, named, "-test.timeout=15m", "-search")
			cmd.Env = append(os.Environ(), "PLANTED_BUG="+b.name)
			out, _ := cmd.CombinedOutput() // it has to fail, and how is in the output
			found := regexp.MustCompile(`simulation: seed (\d+): .*`).FindSubmatch(out)
			require.NotNil(t, found, "no seed finds it:\n%s", out)
			t.Logf("%.200s", found[0])
			out, err := exec.CommandContext(t.Context(), binary, named, "-seed="+string(found[1])).CombinedOutput()
			require.NoError(t, err, "it fails without the bug, too:\n%s", out)
		})
	}
}

// Goal: so does the checker of chaos runs. Method: a program with a bug in it is broken by the scenario
// that must find it.
func TestScenariosFindBugs(t *testing.T) {
	overlay := overlayOf(t, switchedOn(t, slices.Concat(errorAsSuccess, running, deployed)))
	if !*chaos {
		return
	}
	binary := filepath.Join(t.TempDir(), "chronik")
	build(t, "build", "-overlay", overlay, "-o", binary, "chronik/cmd/chronik")
	for _, c := range []struct {
		bug, scenario string
		kinds         []history.Kind // any of them
	}{
		{"error-as-success", "network-cut-both-ways", []history.Kind{history.Lost, history.AckTwice}},
		{"duplicate-appended", "connections-killed-and-slow", []history.Kind{history.Duplicate}},
		{"commit-forgotten", "whole-cluster-killed", []history.Kind{history.CommitBack, history.WrongResume}},
		// Once every disk is empty, the cluster either restarts its logs or never becomes ready again.
		{"ready-with-new-disk", "nodes-replaced-by-readiness", []history.Kind{history.Lost, history.AckTwice, history.Stuck}},
	} {
		t.Run(c.bug, func(t *testing.T) {
			t.Setenv("PLANTED_BUG", c.bug)
			s, err := scenarios.Load(c.scenario)
			require.NoError(t, err)
			r, err := experiment.Run(t.Context(), experiment.Options{Scenario: s, Seed: 7, Binary: binary, Dir: t.TempDir(), Logf: t.Logf})
			require.NoError(t, err)
			require.False(t, r.Passed)
			require.True(t, slices.ContainsFunc(r.Violations, func(v history.Violation) bool { return slices.Contains(c.kinds, v.Kind) }), "%v", r.Violations[0])
			t.Logf("found: %v", r.Violations[0])
		})
	}
}

func build(t *testing.T, args ...string) {
	out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// switchedOn returns the sources with bugs in them by file, and for each of their packages one more that
// has the switch.
func switchedOn(t *testing.T, bugs []switched) map[string]string {
	sources := make(map[string]string)
	for _, b := range bugs {
		source, changed := sources[b.file]
		if !changed {
			source = sourceOf(t, b.file)
		}
		sources[b.file] = replaced(t, b.file, source, b.right, strings.ReplaceAll(b.wrong, "ON", fmt.Sprintf("(plantedBug == %q)", b.name)))
		clause := regexp.MustCompile(`(?m)^package \w+$`).FindString(source)
		sources[filepath.Join(filepath.Dir(b.file), "planted.go")] = clause + `; import "os"; var plantedBug = os.Getenv("PLANTED_BUG")`
	}
	return sources
}
