package admin_test

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/httpapi/admin"
	"chronik/internal/tier"
)

// Goal: a page of another site is refused, whatever name it gives itself, and everybody who can
// only mean this node is served. Method: all routes under names.
func TestAdminAnswersToItsOwnNames(t *testing.T) {
	t.Parallel()
	url := serve(t, admin.Options{Names: []string{"Broker1.example.com"}})
	const page = "pages.example"
	for _, c := range []struct {
		method, path, host, origin string
		refused                    bool
	}{
		{"GET", "/metrics", "", "", false},
		{"GET", "/metrics", "localhost:9644", "", false},
		{"GET", "/metrics", "10.0.0.1:9644", "http://10.0.0.1:9644", false},
		{"GET", "/metrics", "[::1]:9644", "", false},
		{"GET", "/metrics", "[::1]", "", false},
		{"GET", "/metrics", "broker1.example.com", "https://broker1.example.com", false},
		{"GET", "/metrics", "broker1.example.com.:9644", "", false},
		{"GET", "/metrics", "chronik:9644", "", false}, // as containers call each other
		{"GET", "/metrics", "chronik-0.chronik.default.svc.cluster.local:9644", "", false},
		{"GET", "/ready", page, "", false},
		{"GET", "/health", page, "", false},
		{"GET", "/metrics", page, "", true},
		{"GET", "/api/v1/cluster", page + ":9644", "", true},
		{"GET", "/api/v1/topics", "broker1.example.com.pages.example", "", true},
		{"POST", "/api/v1/cluster/drain", page, "http://" + page, true},
		{"POST", "/api/v1/cluster/drain", "", "http://" + page, true},
		{"POST", "/api/v1/cluster/drain", "", "null", true},
		{"DELETE", "/api/v1/chaos/faults", page, "", true},
		{"DELETE", "/api/v1/chaos/faults", "", "https://" + page, true},
		{"GET", "/ready", "", "http://" + page, true},
	} {
		req, err := http.NewRequest(c.method, url+c.path, nil)
		require.NoError(t, err)
		req.Host = c.host
		if c.origin != "" {
			req.Header.Set("Origin", c.origin)
		}
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		resp.Body.Close()
		refused := resp.StatusCode == http.StatusForbidden && strings.Contains(string(body), "--admin-names")
		require.Equal(t, c.refused, refused, "%v: %s", c, body)
	}
	anything := serve(t, admin.Options{Names: []string{admin.AnyName}})
	req, err := http.NewRequest("GET", anything+"/metrics", nil)
	require.NoError(t, err)
	req.Host = page
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}

// Goal: connections that somebody forgot have an end, and keep nobody out meanwhile. Method:
// twice as many as there may be, and then a request.
func TestForgottenConnectionsKeepNobodyOut(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const most = 4
	url := serve(t, admin.Options{ConnsMax: most})
	var forgotten []net.Conn
	for range 2 * most {
		c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		require.NoError(t, err)
		defer c.Close()
		forgotten = append(forgotten, c)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: tier.Timeout}
	require.Eventually(t, func() bool {
		resp, err := client.Get(url + "/ready")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}, tier.Timeout, 50*time.Millisecond)
	for _, c := range forgotten {
		require.NoError(t, c.SetDeadline(time.Now().Add(tier.Timeout)))
		_, err := c.Read(make([]byte, 1))
		require.Error(t, err, "the node closes what says nothing")
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	}
}
