package e2e

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker/brokertest"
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

// produceRecords writes records without the command line.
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
	brokertest.Eventually(t, cond, what)
}

// newFake starts a fake cluster of one broker.
func newFake(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(append(opts, kfake.NumBrokers(1))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// fake starts a fake cluster with topics of two partitions, and points the command line to it.
func fake(t *testing.T, topics ...string) *kfake.Cluster {
	t.Helper()
	c := newFake(t, kfake.SeedTopics(2, topics...))
	t.Setenv("CHRONIK_BOOTSTRAP", c.ListenAddrs()[0])
	return c
}

// newClient returns a Kafka client that is closed when the test ends.
func newClient(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(raw)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

// writeText writes lines to a new temporary file and returns its path.
func writeText(t *testing.T, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.properties")
	writeFile(t, path, strings.Join(lines, "\n")+"\n")
	return path
}

// flipBit corrupts the byte of a file at offset. A second call restores it.
func flipBit(t *testing.T, path string, offset int) {
	t.Helper()
	raw := []byte(readFile(t, path))
	raw[offset] ^= 1
	writeFile(t, path, string(raw))
}

// httpGet returns the status and body of a response. The TLS settings and authorization are optional.
func httpGet(t *testing.T, url string, config *tls.Config, authorization string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(body)
}
