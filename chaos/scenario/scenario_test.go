package scenario

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const small = `
name: some-thing
breaks: something, and all must hold.
`

func TestDefaults(t *testing.T) {
	s, err := Parse([]byte(small))
	require.NoError(t, err)
	require.Equal(t, 3, s.Nodes)
	require.Equal(t, 1, *s.Limits.Down)
	require.Equal(t, 4, *s.Load.Producers)
	require.Empty(t, s.Schedule(1))
	s, err = Parse([]byte(small + "load: {producers: 0}\nnodes: 5\n"))
	require.NoError(t, err)
	require.Zero(t, *s.Load.Producers)
	require.Equal(t, 2, *s.Limits.Down)
}

// Goal: a mistake in a scenario is an error that says where it is.
func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"":                       "the file is empty",
		"name: x":                "breaks is missing",
		"name: X y\nbreaks: y":   "lower case words",
		small + "nods: 3":        `line 4: unknown key "nods"; did you mean nodes?`,
		small + "nodes: 2":       "an odd number",
		small + "nodes: many":    "line 4",
		small + "duration: 5":    `"5" has no unit`,
		small + "duration: 48h":  "outside",
		small + "topics: {a: 0}": "topic a has 0 partitions",
		small + "load: {producers: 0, synchronous: 0, plain: 0, once: 0}":  "there is no producer",
		small + "load: {producers: -1}":                                    "load.producers is -1",
		small + "load: {producers: 2000}":                                  "2006 clients",
		small + "load: {rate: -1}":                                         "rate must be",
		small + "faults: [{fault: explode}]":                               "fault 1 (explode): a fault without a target must be one of kill",
		small + "faults: [{node: any}]":                                    "fault is missing",
		small + "faults: [{fault: kill, node: 3}]":                         `node "3" is not`,
		small + "faults: [{fault: kill, node: \"1,2\"}]":                   `node "1,2" is not`,
		small + "faults: [{fault: kill, for: 3s..1s}]":                     "is not a valid range",
		small + "faults: [{fault: kill, times: 3}]":                        "needs every",
		small + "faults: [{fault: kill, every: 1ns}]":                      "too short",
		small + "faults: [{fault: stall, target: commit, probability: 2}]": "outside 0 to 1",
		small + "limits: {down: 4}":                                        "limits.down is 4; expected 0 to 3",
		small + "---\nname: other\nbreaks: it":                             "more than one",
	} {
		_, err := Parse([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

// Goal: an error gives the line, the key and what is expected, and no Go type.
func TestErrorsNameLineAndKey(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"nodes: many":                                        `line 4: nodes: expected an integer, found "many"`,
		"load: 3":                                            `line 4: load: expected a mapping of keys to values, found "3"`,
		"load:\n  rate: 5\n  admin: maybe":                   `line 6: load.admin: expected true or false, found "maybe"`,
		"load:\n  admin: true\n  rate: -1":                   "line 6: load.rate must be at least 1",
		"limits: {zzzzzz: 1}":                                `line 4: unknown key "limits.zzzzzz"; expected one of down, even,`,
		"topics: {a: [1]}":                                   "line 4: topics.a: expected an integer, found a list",
		"topics: [a]":                                        "line 4: topics: expected a mapping of keys to values, found a list",
		"faults: {fault: kill}":                              "line 4: faults: expected a list, found a mapping",
		"faults:\n- fault: kill\n  every: 5":                 `line 6: faults.every: "5" has no unit`,
		"faults: [{fault: kill, for: [1s, 2s]}]":             "line 4: faults.for: expected a duration or a range such as 1s..3s, found a list",
		"faults:\n- {fault: kill}\n- {fault: kill, node: 3}": `line 6: fault 2 (kill): node "3" is not valid; expected any, leader, follower, controller, all, or an index from 0 to 2`,
		"nodes: 1\nnodes: 3":                                 `line 5: mapping key "nodes" already defined`,
	} {
		_, err := Parse([]byte(small + text))
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "scenario.", text)
	}
}

// Goal: a scenario is the same however its file was saved, and times are as people write them.
func TestScenariosAreReadAsTyped(t *testing.T) {
	want, err := Parse([]byte(small + "duration: 90s\nfaults: [{fault: kill, for: 1s..2m}]\n"))
	require.NoError(t, err)
	typed := "\ufeff" + small + "duration: 1.5 min\nfaults: [{fault: kill, for: 1 sec .. 2 min}]\n"
	got, err := Parse([]byte(strings.ReplaceAll(typed, "\n", "\r\n")))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// Goal: a seed is a schedule, another seed another one, and events keep to the
// rules of their fault.
func TestSchedule(t *testing.T) {
	s, err := Parse([]byte(small + `
duration: 1m
faults:
  - {fault: kill, every: 5s, times: 4, for: 1s..2s}
  - {fault: stall, target: partition/*, every: 2s}
  - {fault: pause, first: 10s, for: 3s}
`))
	require.NoError(t, err)
	require.Equal(t, s.Schedule(7), s.Schedule(7))
	require.NotEqual(t, s.Schedule(7), s.Schedule(8))
	for seed := range uint64(200) {
		count := make(map[string]int)
		last := time.Duration(0)
		for i, e := range s.Schedule(seed) {
			require.Equal(t, i+1, e.ID)
			require.GreaterOrEqual(t, e.At, last)
			require.Less(t, e.At, time.Minute)
			require.NotZero(t, e.Draw)
			require.GreaterOrEqual(t, e.For, e.Fault.For.Min)
			require.LessOrEqual(t, e.For, e.Fault.For.Max)
			last = e.At
			count[e.Fault.Fault]++
		}
		require.Equal(t, 4, count[Kill])
		require.Equal(t, 1, count[Pause])
		require.Greater(t, count["stall"], 19)
	}
}

func TestWhatFaultsDo(t *testing.T) {
	for _, c := range []struct {
		f              Fault
		disables, ends bool
	}{
		{Fault{Fault: Kill}, true, false},
		{Fault{Fault: Pause}, true, false},
		{Fault{Fault: Transfer}, false, false},
		{Fault{Fault: Drain}, false, false},
		{Fault{Fault: Replace}, true, false},
		{Fault{Fault: LoseLog}, false, false}, // until the node is whole, which takes as long as it takes
		{Fault{Fault: "kill", Target: "commit/*"}, false, false},
		{Fault{Fault: "kill", Target: "process"}, true, true},
		{Fault{Fault: "pause", Target: "process"}, true, false},
		{Fault{Fault: "error", Target: "disk/wal"}, true, true},
		{Fault{Fault: "fsync-error", Target: "disk/wal"}, true, true},
		{Fault{Fault: "slow-fsync", Target: "disk"}, false, false},
		{Fault{Fault: "cut", Target: "link/*"}, true, false},
		{Fault{Fault: "delay", Target: "link/*"}, false, false},
	} {
		require.Equal(t, c.disables, c.f.Disables(), "%+v", c.f)
		require.Equal(t, c.ends, c.f.Ends(), "%+v", c.f)
		require.Equal(t, slices.Contains([]string{LoseLog, LoseDisk, SetBack}, c.f.Fault), c.f.Forgets(), "%+v", c.f)
	}
}
