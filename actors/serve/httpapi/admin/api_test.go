package admin_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/httpapi/admin"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

func serve(t *testing.T, opts admin.Options) string {
	t.Helper()
	return serveWith(t, opts, httpapi.Options{})
}

func serveWith(t *testing.T, opts admin.Options, server httpapi.Options) string {
	t.Helper()
	none := func() []string { return nil }
	opts.Ready, opts.Health, opts.Gatherer = none, none, prometheus.NewRegistry()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server.Routes = admin.Routes(opts)
	s := httpapi.New(server, ln)
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), tier.Timeout)
		defer cancel()
		require.NoError(t, s.Close(ctx))
		require.NoError(t, <-served)
	})
	return "http://" + ln.Addr().String()
}

// Goal: every request gets JSON with the status that tells what to do about it.
// Method: a table of requests and of what the node says.
func TestAPIAnswers(t *testing.T) {
	var got adminapi.Change
	var fail error
	url := serve(t, admin.Options{
		Cluster: func(context.Context) (*adminapi.Cluster, error) { return &adminapi.Cluster{ClusterID: "c"}, fail },
		Change: func(_ context.Context, c adminapi.Change) (*adminapi.Progress, error) {
			got = c
			return &adminapi.Progress{Done: true, Steps: []string{"s"}, Waiting: []string{}}, fail
		},
	})
	const jsonType = "application/json"
	for _, c := range []struct {
		method, path, contentType, body string
		fail                            error
		status                          int
		answer                          string
	}{
		{"GET", "", "", "", nil, 200, `"cluster_id":"c"`},
		{"GET", "", "", "", errors.New("starting"), 503, `{"error":"starting"}`},
		{"POST", "/drain", jsonType, `{"node":"4"}`, nil, 200, `{"done":true,"steps":["s"],"waiting":[]}`},
		{"POST", "/drain", jsonType + "; charset=utf-8", `{"node":"4"}`, nil, 200, `"done":true`},
		{"POST", "/drain", jsonType, `{"node":"4"}`, &adminapi.Refusal{Reason: "no"}, 409, `{"error":"no"}`},
		{"POST", "/drain", jsonType, `{"node":"4"}`, fmt.Errorf("asked: %w", &adminapi.Refusal{Reason: "no"}), 409, `{"error":"asked: no"}`},
		{"POST", "/drain", jsonType, `{"node":"4"}`, errors.New("later"), 503, `{"error":"later"}`},
		{"POST", "/drain", "text/plain", `{"node":"4"}`, nil, 415, `must be application/json`},
		{"POST", "/drain", "", `{"node":"4"}`, nil, 415, `must be application/json`},
		{"POST", "/drain", jsonType, `{"nodes":"4"}`, nil, 400, `unknown field`},
		{"POST", "/drain", jsonType, `{"node":4}`, nil, 400, `the request is not understood`},
		{"POST", "/drain", jsonType, `{"node":"` + strings.Repeat("x", 1<<17) + `"}`, nil, 400, `too large`},
		{"POST", "/destroy", jsonType, `{}`, nil, 404, `there is no action \"destroy\"`},
		{"GET", "/drain", "", "", nil, 405, ``},
	} {
		fail = c.fail
		req, err := http.NewRequestWithContext(t.Context(), c.method, url+"/api/v1/cluster"+c.path, strings.NewReader(c.body))
		require.NoError(t, err)
		req.Header.Set("Content-Type", c.contentType)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		raw, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, c.status, resp.StatusCode, "%s %s %s: %s", c.method, c.path, c.body, raw)
		require.Contains(t, string(raw), c.answer)
	}
	require.Equal(t, adminapi.Change{Action: "drain", Node: "4"}, got)
}

// Goal: a comparison that cannot be meant is refused before anything is read.
func TestCompareQueries(t *testing.T) {
	var got adminapi.CompareQuery
	url := serve(t, admin.Options{
		Topics: func(context.Context) ([]adminapi.Topic, error) {
			return []adminapi.Topic{{Name: "t", Partitions: 3}}, nil
		},
		Compare: func(_ context.Context, q adminapi.CompareQuery) (*adminapi.Comparison, error) {
			got = q
			return &adminapi.Comparison{Topic: q.Topic}, nil
		},
	})
	for path, want := range map[string]string{
		"topics": `[{"name":"t","partitions":3}]`,
		"compare?topic=t&partition=2&from=3&to=9":  `"topic":"t"`,
		"compare?partition=2":                      "topic is required",
		"compare?topic=t":                          `partition \"\" is not a number`,
		"compare?topic=t&partition=-1":             "is not a number",
		"compare?topic=t&partition=0&from=x":       `from \"x\" is not an offset`,
		"compare?topic=t&partition=0&to=-5":        `to \"-5\" is not an offset`,
		"compare?topic=t&partition=99999999999999": "is not a number",
	} {
		resp, err := http.Get(url + "/api/v1/" + path)
		require.NoError(t, err)
		raw, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		resp.Body.Close()
		require.Contains(t, string(raw), want)
		require.Equal(t, strings.Contains(string(raw), "error"), resp.StatusCode == http.StatusBadRequest)
	}
	require.Equal(t, adminapi.CompareQuery{Topic: "t", Partition: 2, From: 3, To: 9}, got)
}

// Goal: a request for a dry run never changes the cluster.
func TestUnsupportedDryRunIsRejected(t *testing.T) {
	t.Parallel()
	url := serve(t, admin.Options{Change: func(context.Context, adminapi.Change) (*adminapi.Progress, error) {
		return &adminapi.Progress{}, nil
	}})
	for action, status := range map[string]int{"transfer-leader": 400, "drain": 400, "undrain": 400, "remove": 400, "rebalance": 200, "upgrade": 200} {
		resp, err := http.Post(url+"/api/v1/cluster/"+action, "application/json", strings.NewReader(`{"node":"4","dry_run":true}`))
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, status, resp.StatusCode, action)
	}
}
