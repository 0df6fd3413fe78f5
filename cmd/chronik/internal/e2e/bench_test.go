package e2e

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/bench/report"
	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/tier"
)

// benchArgs make a run of a moment.
var benchArgs = []string{"bench", "produce", "--duration", "0", "--records", "2000", "--warm-up", "0", "--concurrency", "500", "--partitions", "4", "--acks", "all", "--record-size", "1024"}

// Goal: the program measures nodes that it starts itself, in JSON,
// table and page, and leaves nothing behind.
func TestBenchStartsItsServer(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	out, page := filepath.Join(dir, "run.json"), filepath.Join(dir, "run.html")
	r := subprocess(t, append(benchArgs, "--server", "self", "--server-dir", dir, "--json", "--out", out, "--html", page)...).ok(t)
	got := into[report.Report](t, r)
	require.Contains(t, got.Server.Software, "chronik")
	require.True(t, got.Machine.SharedWithServer)
	require.NotEmpty(t, got.Server.Pids)
	require.Positive(t, got.Result.RecordsPerSecond)
	require.GreaterOrEqual(t, got.Result.Verified.Records, int64(2000))
	require.JSONEq(t, r.out, readFile(t, out))
	left, err := filepath.Glob(filepath.Join(dir, "chronik-bench-*"))
	require.NoError(t, err)
	require.Empty(t, left)
	for _, pid := range got.Server.Pids {
		require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH, "the node is gone")
	}
	compared := filepath.Join(dir, "compared.html")
	table := chronik(t, "", "bench", "report", out, out, "--html", compared).ok(t).out
	require.Regexp(t, `(?m)^produce +4 +1024 +1 `, table)
	for _, file := range []string{page, compared} {
		require.Contains(t, readFile(t, file), "<svg")
	}
}

// Goal: any Kafka endpoint is measured; the topic is deleted unless it is to
// be kept.
func TestBenchAnyBroker(t *testing.T) {
	c := fake(t)
	count := func() int {
		topics, err := kadm.NewClient(newClient(t, c.ListenAddrs()[0])).ListTopics(t.Context())
		require.NoError(t, err)
		return len(topics)
	}
	out := chronik(t, "", benchArgs...).ok(t)
	require.Regexp(t, `^WORKLOAD +PARTITIONS`, out.out)
	require.Empty(t, out.err, "no terminal, no progress")
	require.Zero(t, count())
	chronik(t, "", append(benchArgs, "--keep")...).ok(t)
	require.Equal(t, 1, count())
	// With 500 records under way at most, these take longer than a run may lag on any machine.
	c.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		time.Sleep(20 * time.Millisecond)
		return nil, nil, false
	})
	chronik(t, "", append(benchArgs, "--rate", "100000000", "--records", "10000")...).fails(t, cli.ExitFailure, "the rate was not reached")
	require.Equal(t, 1, count())
}

func TestBenchReportRefusesOtherFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "x.json")
	for text, want := range map[string]string{"{}": "has no results", "[": "is not a report of chronik bench", `{"results":[{}]}`: "has no results"} {
		writeFile(t, file, text)
		chronik(t, "", "bench", "report", file).fails(t, cli.ExitFailure, want)
	}
	chronik(t, "", "bench", "report", file+"y").fails(t, cli.ExitFailure, "no such file")
}
