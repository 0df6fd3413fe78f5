package admin_test

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/certs/certstest"
	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/httpapi/admin"
	"chronik/protocol/adminapi"
)

// Goal: a locked address tells nothing to who has no credentials or does not encrypt, apart from
// /ready and /health, and lets users do what they may. Each refusal and each change is told of.
func TestAccess(t *testing.T) {
	t.Parallel()
	ca := certstest.New(t)
	pair, alice := ca.Issue(t, pkix.Name{CommonName: "node"}, time.Hour), ca.Issue(t, pkix.Name{CommonName: "alice"}, time.Hour)
	var mu sync.Mutex
	var told []string
	plain := serveWith(t, admin.Options{
		Cluster: func(context.Context) (*adminapi.Cluster, error) { return &adminapi.Cluster{ClusterID: "c"}, nil },
		Change: func(context.Context, adminapi.Change) (*adminapi.Progress, error) {
			return &adminapi.Progress{Done: true}, nil
		},
	}, httpapi.Options{
		Access: httpapi.Access{
			TLS: &tls.Config{Certificates: []tls.Certificate{pair.TLS}, ClientCAs: ca.Pool(), ClientAuth: tls.VerifyClientCertIfGiven},
			User: func(r *http.Request) (string, error) {
				if len(r.TLS.VerifiedChains) > 0 {
					return r.TLS.VerifiedChains[0][0].Subject.CommonName, nil
				}
				if user, password, _ := r.BasicAuth(); password == "right" {
					return user, nil
				}
				return "", httpapi.ErrLogin
			},
			Allowed: func(user string, _ *http.Request, change bool) bool {
				return user == "alice" || user == "bob" && !change
			},
			Done: func(r *http.Request, user string, status int, _ string) {
				mu.Lock()
				defer mu.Unlock()
				told = append(told, fmt.Sprintf("%s %s %q %d", r.Method, r.URL.Path, user, status))
			},
		},
	})
	encrypted := strings.Replace(plain, "http:", "https:", 1)
	client := func(pairs ...tls.Certificate) *http.Client {
		c := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool(), Certificates: pairs}}}
		t.Cleanup(c.CloseIdleConnections)
		return c
	}
	nobody, withCert := client(), client(alice.TLS)
	for _, c := range []struct {
		url            string
		client         *http.Client
		user, password string
		change         bool
		status         int
	}{
		{plain + "/ready", nobody, "", "", false, 200},
		{encrypted + "/health", nobody, "", "", false, 200},
		{plain + "/api/v1/cluster", nobody, "alice", "right", false, 403},
		{encrypted + "/api/v1/cluster", nobody, "", "", false, 401},
		{encrypted + "/metrics", nobody, "", "", false, 401},
		{encrypted + "/", nobody, "", "", false, 401},
		{encrypted + "/debug/pprof/", nobody, "", "", false, 401},
		{encrypted + "/ready/../metrics", nobody, "", "", false, 401},
		{encrypted + "//metrics", nobody, "", "", false, 401},
		{encrypted + "/api/v1/cluster", nobody, "alice", "wrong", false, 401},
		{encrypted + "/api/v1/cluster", nobody, "carol", "right", false, 403},
		{encrypted + "/api/v1/cluster", nobody, "bob", "right", false, 200},
		{encrypted + "/api/v1/cluster/drain", nobody, "bob", "right", true, 403},
		{encrypted + "/api/v1/cluster/drain", nobody, "alice", "right", true, 200},
		{encrypted + "/api/v1/cluster/drain", withCert, "", "", true, 200},
	} {
		method, body := http.MethodGet, ""
		if c.change {
			method, body = http.MethodPost, `{"node":"1"}`
		}
		req, err := http.NewRequestWithContext(t.Context(), method, c.url, strings.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Content-Type", "application/json")
		if c.user != "" {
			req.SetBasicAuth(c.user, c.password)
		}
		resp, err := c.client.Do(req)
		require.NoError(t, err, c.url)
		resp.Body.Close()
		require.Equal(t, c.status, resp.StatusCode, "%s %s", c.url, c.user)
	}
	mu.Lock()
	defer mu.Unlock()
	require.Contains(t, told, `POST /api/v1/cluster/drain "bob" 403`)
	require.Contains(t, told, `POST /api/v1/cluster/drain "alice" 200`)
	require.NotContains(t, told, `GET /api/v1/cluster "bob" 200`)
	require.Len(t, told, 12)
}
