package e2e

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/chaos"
	"chronik/chaos/scenario"
	"chronik/chaos/scenarios"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
)

// Goal: the commands ask for what their flags say and show what they are told.
// Method: scripted answers.
func TestChaosCommands(t *testing.T) {
	began := time.Date(2026, 1, 1, 10, 0, 0, 0, time.UTC)
	f := chaos.Fault{
		ID: 3, Request: chaos.Request{Target: "partition/orders/0", Fault: chaos.Stall, For: chaos.Duration(5 * time.Second), Seed: 7},
		Hits: []string{"partition/orders/0@1.1"}, Injected: 2, Began: began, Until: began.Add(5 * time.Second),
	}
	requests := fakeAdmin(t, f)
	r := chronik(t, "", strings.Fields("chaos inject --target partition/orders/0 --fault stall --for 5s --seed 7")...).ok(t)
	require.Equal(t, "fault 3: stall of partition/orders/0@1.1 for 5s, seed 7\n", r.out)
	verb, body, _ := strings.Cut((*requests)[0], "{")
	require.Equal(t, "POST /api/v1/chaos/faults ", verb)
	var sent chaos.Request
	require.NoError(t, json.Unmarshal([]byte("{"+body), &sent))
	require.Equal(t, chaos.Request{
		Target: "partition/orders/0", Fault: "stall", For: chaos.Duration(5 * time.Second), Delay: chaos.Duration(100 * time.Millisecond),
		Probability: 1, Seed: 7, Direction: "both", Class: "local", Percent: 100,
	}, sent)
	require.Equal(t, f, into[chaos.Fault](t, chronik(t, "", strings.Fields("chaos inject --target x --fault stall --json")...)))

	ended := f
	ended.ID, ended.Ended, ended.Hits = 2, "cleared", []string{"a", "b", "c", "d", "e"}
	fakeAdmin(t, chaos.Status{Active: []chaos.Fault{f}, Ended: []chaos.Fault{ended}, Injected: 9})
	out := chronik(t, "", "chaos", "list").ok(t).out
	require.Contains(t, out, "partition/orders/0@1.1")
	require.NotContains(t, out, "cleared")
	out = chronik(t, "", "chaos", "status").ok(t).out
	require.Contains(t, out, "1 fault active, triggered 9 times since the node started")
	require.Contains(t, out, "a, b, c and 2 more")
	require.Len(t, into[chaos.Status](t, chronik(t, "", "chaos", "status", "--json")).Ended, 1)
	fakeAdmin(t, chaos.Status{})
	require.Equal(t, "no faults\n", chronik(t, "", "chaos", "list").ok(t).out)
	require.Equal(t, "[]\n", chronik(t, "", "chaos", "list", "--json").ok(t).out)

	requests = fakeAdmin(t, adminapi.Cleared{Cleared: 4})
	require.Equal(t, "4 faults cleared\n", chronik(t, "", "chaos", "clear").ok(t).out)
	require.Equal(t, "DELETE /api/v1/chaos/faults", (*requests)[0])
	requests = fakeAdmin(t, adminapi.Cleared{Cleared: 1})
	require.Equal(t, "2 faults cleared\n", chronik(t, "", "chaos", "clear", "3", "4").ok(t).out)
	require.Equal(t, []string{"DELETE /api/v1/chaos/faults/3", "DELETE /api/v1/chaos/faults/4"}, *requests)
	fakeAdmin(t, 403)
	chronik(t, "", "chaos", "status").fails(t, cli.ExitFailure, "the sentence for 403")
	chronik(t, "", "chaos", "clear").fails(t, cli.ExitFailure, "the sentence for 403")
}

// Goal: a mistake is one sentence and exit code 2, before anything is started.
func TestChaosMistakes(t *testing.T) {
	bad := filepath.Join(t.TempDir(), "bad.yaml")
	writeFile(t, bad, "name: bad\nbreaks: it.\nfautls: []\n")
	for args, text := range map[string]string{
		"chaos":                             "needs a command",
		"chaos inject --target x":           "--target and --fault are required",
		"chaos clear x":                     `fault "x" is not a number`,
		"chaos run":                         "requires at least 1 arg",
		"chaos run nothing":                 `there is no scenario "nothing"`,
		"chaos run ./nothing.yaml":          "no such file",
		"chaos run " + bad:                  `line 3: unknown key "fautls"`,
		"chaos run x --admin h:1":           "--bootstrap and --admin must be used together",
		"chaos shrink leader-killed":        "--seed is required",
		"chaos shrink x --seed 1":           `there is no scenario "x"`,
		"chaos scenarios nothing":           `there is no scenario "nothing"`,
		"chaos wake x 1s":                   `pid "x" is not a number`,
		"chaos shrink x --seed 1 --tries 0": "--tries must be at least 1",
	} {
		chronik(t, "", strings.Fields(args)...).fails(t, cli.ExitUsage, text)
	}
}

func TestChaosScenariosAreListed(t *testing.T) {
	out := chronik(t, "", "chaos", "scenarios").ok(t).out
	for _, name := range scenarios.Names() {
		require.Contains(t, out, name)
	}
	require.Len(t, into[[]*scenario.Scenario](t, chronik(t, "", "chaos", "scenarios", "--json")), len(scenarios.Names()))
	require.Contains(t, chronik(t, "", "chaos", "scenarios", "leader-killed", "--source").ok(t).out, "name: leader-killed")
}

// Goal: a node breaks its own process, and comes back where it can. Method: the
// built program is paused, its clock jumps, and it is killed, by requests to itself.
func TestProcessFaults(t *testing.T) {
	n := startNode(t, t.TempDir(), "--chaos")
	t.Setenv("CHRONIK_ADMIN", n.Fact("admin"))
	t.Setenv("CHRONIK_BOOTSTRAP", n.Fact("kafka"))
	chronik(t, "", "topic", "create", "orders").ok(t)
	chronik(t, "", strings.Fields("chaos inject --target process --fault pause --for 300ms")...).ok(t)
	require.Eventually(t, func() bool {
		s := into[chaos.Status](t, chronik(t, "", "chaos", "status", "--json"))
		return len(s.Ended) == 1 && s.Ended[0].Injected == 1
	}, waitMax, 50*time.Millisecond)
	chronik(t, "", strings.Fields("chaos inject --target process --fault clock-jump --by -30m --for 1h")...).ok(t)
	chronik(t, "hello\n", "produce", "orders").ok(t)
	chronik(t, "", "chaos", "clear").ok(t)
	chronik(t, "hello\n", "produce", "orders").ok(t)
	require.Contains(t, chronik(t, "", strings.Fields("consume orders --from-beginning --max-messages 2")...).ok(t).out, "hello\nhello\n")
	chronik(t, "", strings.Fields("chaos inject --target process --fault kill")...).ok(t)
	require.NotZero(t, n.Wait(), "SIGKILL ended it")
}
