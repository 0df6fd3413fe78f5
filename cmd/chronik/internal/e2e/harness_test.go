package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/root"
	"chronik/internal/tier"
)

// result is what one command line did.
type result struct {
	code     int
	out, err string
}

// chronik runs a command line in this process. args are split at spaces.
func chronik(t *testing.T, in string, args ...string) result {
	t.Helper()
	return chronikIn(t, strings.NewReader(in), args...)
}

func chronikIn(t *testing.T, in io.Reader, args ...string) result {
	t.Helper()
	var out, errOut bytes.Buffer
	code := root.Run(t.Context(), args, in, &out, &errOut)
	return result{code, out.String(), errOut.String()}
}

// ok fails the test unless the command succeeded.
func (r result) ok(t *testing.T) result {
	t.Helper()
	require.Zero(t, r.code, "stderr: %s", r.err)
	return r
}

// fails fails the test unless the command failed with that code and one
// sentence that has the text.
func (r result) fails(t *testing.T, code int, text string) {
	t.Helper()
	require.Equal(t, code, r.code, "stdout: %s\nstderr: %s", r.out, r.err)
	lines := strings.Split(strings.TrimSpace(r.err), "\n")
	require.Contains(t, lines[len(lines)-1], text)
	require.True(t, strings.HasPrefix(lines[len(lines)-1], "chronik: "), r.err)
}

// into decodes the command's JSON strictly.
func into[T any](t *testing.T, r result) T {
	t.Helper()
	var v T
	dec := json.NewDecoder(strings.NewReader(r.ok(t).out))
	dec.DisallowUnknownFields()
	require.NoError(t, dec.Decode(&v), r.out)
	return v
}

// jsonLines decodes one object per line.
func jsonLines[T any](t *testing.T, out string) []T {
	t.Helper()
	var vs []T
	for line := range strings.Lines(out) {
		var v T
		require.NoError(t, json.Unmarshal([]byte(line), &v), line)
		vs = append(vs, v)
	}
	return vs
}

// fake starts a fake cluster with topics of two partitions, and points the
// command line to it.
func fake(t *testing.T, topics ...string) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, topics...))
	require.NoError(t, err)
	t.Cleanup(c.Close)
	t.Setenv("CHRONIK_BOOTSTRAP", strings.Join(c.ListenAddrs(), ","))
	return c
}

// produce writes records without the command line.
func produceRecords(t *testing.T, c *kfake.Cluster, records ...*kgo.Record) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	require.NoError(t, cl.ProduceSync(t.Context(), records...).FirstErr())
}

// waitMax is how long a test waits for what must come.
const waitMax = tier.Timeout

// eventually waits for a condition.
func eventually(t *testing.T, what string, cond func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		select {
		case <-ctx.Done():
			t.Fatalf("not in time: %s", what)
		case <-tick.C:
		}
	}
}
