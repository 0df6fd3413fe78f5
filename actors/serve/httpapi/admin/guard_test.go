package admin_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/httpapi/admin"
)

// Goal: a page of another site is refused, whatever name it gives itself, and everybody who can
// only mean this node is served. Method: all routes under names.
func TestAdminAnswersToItsOwnNames(t *testing.T) {
	t.Parallel()
	url := serveWith(t, admin.Options{}, httpapi.Options{Names: []string{"Broker1.example.com"}})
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
	anything := serveWith(t, admin.Options{}, httpapi.Options{Names: []string{httpapi.AnyName}})
	req, err := http.NewRequest("GET", anything+"/metrics", nil)
	require.NoError(t, err)
	req.Host = page
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}
