package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/consume"
)

// onFake returns a function that runs a command against a fake cluster whose topic t has one partition.
func onFake(t *testing.T) func(in string, args ...string) result {
	t.Helper()
	c := newFake(t, kfake.SeedTopics(1, "t"))
	return func(in string, args ...string) result {
		return chronik(t, in, append(args, "-b", c.ListenAddrs()[0])...)
	}
}

func TestProduceWithAFixedKey(t *testing.T) {
	t.Parallel()
	run := onFake(t)
	run("a\n", "produce", "t", "--key", " alice ").ok(t)
	run("b\n", "produce", "t", "--key", "").ok(t)
	require.NotContains(t, run("bob\tc\n", "produce", "t", "-k", `\t`).ok(t).err, "warning")
	mistaken := run("d\n", "produce", "t", "-k", "alice")
	mistaken.fails(t, cli.ExitFailure, "no key separator")
	require.Contains(t, mistaken.err, `"alice" looks like a key; use --key`)
	run("", "produce", "t", "--key", "a", "-k", ":").fails(t, cli.ExitUsage, "--key cannot be used with")

	var keys []string
	for _, r := range jsonLines[consume.Record](t, run("", "consume", "t", "-e", "-f", "json").ok(t).out) {
		require.NotNil(t, r.Key)
		keys = append(keys, *r.Key)
	}
	require.Equal(t, []string{" alice ", "", "bob"}, keys)
}

func TestProduceJSONSkipsBlankLinesAndWarnsOfSeconds(t *testing.T) {
	t.Parallel()
	run := onFake(t)
	in := `{"value":"a","timestamp":"2026-01-31 08:00:00+00:00"}` + "\n \t\n" + strings.Repeat(`{"value":"b","timestamp":1769846400}`+"\n", 2)
	warnings := run(in, "produce", "t", "-i", "json").ok(t).err
	require.Contains(t, warnings, "line 3: timestamp 1769846400 looks like seconds")
	require.Equal(t, 1, strings.Count(warnings, "warning"))
	require.Equal(t, "1769846400000 1769846400 1769846400 ", run("", "consume", "t", "-e", "-f", "%d ").ok(t).out)
}

func TestConsumeFollowsTheHabitsOfOtherTools(t *testing.T) {
	t.Parallel()
	run := onFake(t)
	run(`{"value":"a","timestamp":1769846400000}`, "produce", "t", "-i", "json").ok(t)
	run(`{"value":"b","timestamp":1769846460000}`, "produce", "t", "-i", "json").ok(t)
	for want, args := range map[string][]string{
		"a\nb\n": {"-o", "beginning", "-n", "2"},
		"":       {"-o", "end", "-e"},
		"b\n":    {"--from-time", "1769846460000", "-e"},
		"a\n":    {"--until-time", "2026-01-31 08:01 UTC"},
		"..":     {"-e", "-f", "."},
	} {
		r := run("", append([]string{"consume", "t"}, args...)...).ok(t)
		require.Equal(t, want, r.out, args)
		require.Empty(t, r.err, args)
	}
	require.Contains(t, run("", "consume", "t", "-e", "-f", "yaml").ok(t).err, "has no placeholder")
	run("", "consume", "t", "-f", "%s").fails(t, cli.ExitUsage, "%v for the value")
	run("", "consume", "-t", "t").fails(t, cli.ExitUsage, "-t means --from-time")
	run("", "consume", "t", "-o", "s@1").fails(t, cli.ExitUsage, "use --from-time")
	run("", "group", "reset", "g", "--topic", "t", "--from-time", "1769846400").fails(t, cli.ExitUsage, "multiply seconds by 1000")
}
