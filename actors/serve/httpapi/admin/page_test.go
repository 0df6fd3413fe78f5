package admin_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/httpapi/admin"
	"chronik/protocol/adminapi"
)

func get(t *testing.T, url, host string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	req.Host = host
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp, string(body)
}

// Goal: the page shows what is wrong and what to do, and nothing that others have named runs in
// it, loads something, or turns the text around it. Method: names that try to.
func TestPageShowsTheClusterAndNothingRuns(t *testing.T) {
	t.Parallel()
	const evil = "<img src=x onerror=alert(1)></td><script>alert(2)</script>\u202e\x00\xff{{.}}"
	lag := 90.4
	var fail error
	url := serve(t, admin.Options{Overview: func(context.Context) (*adminapi.Overview, error) {
		return &adminapi.Overview{
			Cluster:  &adminapi.Cluster{ClusterID: "c", Topics: 7, Nodes: []adminapi.Node{{ID: 4, Label: evil, Fenced: true, Version: evil}}},
			Findings: []adminapi.Finding{{Kind: "k", Problem: "node 4 is away " + evil, Advice: "start it", Groups: []string{evil}, Topics: []adminapi.TopicPartitions{{Topic: evil}}}},
			Load: adminapi.Load{
				Topics: []adminapi.TopicLoad{{Topic: "quiet"}, {Topic: "busy", RecordsIn: 1234567, BytesIn: 5, Bytes: 3 << 20, InRate: 1500}},
				Groups: []adminapi.GroupLag{{Group: evil, Topic: "busy", Lag: 1000, LagSeconds: &lag}},
				Txns:   adminapi.TxnLoad{Open: 3, OldestSeconds: 75},
			},
			Notes: []string{evil},
		}, fail
	}})
	resp, page := get(t, url+"/", "")
	require.Equal(t, http.StatusOK, resp.StatusCode)
	for _, want := range []string{"node 4 is away", "start it", "<b>down</b>", "1,234,567", "3.0 MiB", "1,500", "1m30s", "1,000", "3 open, the oldest for 1m15s", "&lt;img src=x"} {
		require.Contains(t, page, want)
	}
	require.Less(t, strings.Index(page, "busy"), strings.Index(page, "quiet"))
	require.NotRegexp(t, `(?i)<script|<img|\son\w+=[^a]|https?://|\x{202e}|\x00`, page)

	// Browsers hold to the policy, which allows the page's own style alone.
	policy := resp.Header.Get("Content-Security-Policy")
	require.Contains(t, policy, "default-src 'none'")
	style := regexp.MustCompile(`(?s)<style>(.*)</style>`).FindStringSubmatch(page)
	sum := sha256.Sum256([]byte(style[1]))
	require.Contains(t, policy, "'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'")

	fail = errors.New("the node is starting")
	resp, page = get(t, url+"/", "")
	require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
	require.Contains(t, page, "the node is starting")
}

// Goal: profiles can be taken at the node's own names, and by no page of another site.
func TestProfilesAreGuarded(t *testing.T) {
	t.Parallel()
	url := serve(t, admin.Options{})
	resp, body := get(t, url+"/debug/pprof/goroutine?debug=1", "")
	require.Equal(t, http.StatusOK, resp.StatusCode)
	require.Contains(t, body, "goroutine profile: total")
	for _, path := range []string{"/", "/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/cmdline", "/api/v1/overview"} {
		resp, _ = get(t, url+path, "pages.example")
		require.Equal(t, http.StatusForbidden, resp.StatusCode, path)
	}
}
