package admin_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/certs/certstest"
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
	plain := serve(t, admin.Options{
		Cluster: func(context.Context) (*adminapi.Cluster, error) { return &adminapi.Cluster{ClusterID: "c"}, nil },
		Change: func(context.Context, adminapi.Change) (*adminapi.Progress, error) {
			return &adminapi.Progress{Done: true}, nil
		},
		Access: admin.Access{
			TLS: &tls.Config{Certificates: []tls.Certificate{pair.TLS}, ClientCAs: ca.Pool(), ClientAuth: tls.VerifyClientCertIfGiven},
			User: func(r *http.Request) (string, error) {
				if len(r.TLS.VerifiedChains) > 0 {
					return r.TLS.VerifiedChains[0][0].Subject.CommonName, nil
				}
				if user, password, _ := r.BasicAuth(); password == "right" {
					return user, nil
				}
				return "", admin.ErrLogin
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

// Goal: whoever connects and says nonsense costs a connection and nothing else.
func TestNonsenseOnALockedAddress(t *testing.T) {
	t.Parallel()
	pair := certstest.New(t).Issue(t, pkix.Name{CommonName: "node"}, time.Hour)
	url := serve(t, admin.Options{Access: admin.Access{TLS: &tls.Config{Certificates: []tls.Certificate{pair.TLS}}}})
	addr := strings.TrimPrefix(url, "http://")
	for _, s := range []string{"\x16", "\x16\x03\x01\x00\x02ab", "\x16GET / HTTP/1.1\r\n\r\n", "\x00\x00\x00\x10", "G\x16\r\n\r\n"} {
		c, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		_, err = c.Write([]byte(s))
		require.NoError(t, err)
		require.NoError(t, c.(*net.TCPConn).CloseWrite())
		require.NoError(t, c.SetReadDeadline(time.Now().Add(time.Minute)))
		for in := bufio.NewReader(c); err == nil; { // until it hangs up
			_, err = in.ReadByte()
		}
		require.NotContains(t, err.Error(), "timeout", "%q", s)
		c.Close()
	}
	resp, err := http.Get(url + "/ready")
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}

func TestRejectedCertificateIsReported(t *testing.T) {
	t.Parallel()
	ca := certstest.New(t)
	node := ca.Issue(t, pkix.Name{CommonName: "node"}, time.Hour)
	stranger := certstest.New(t).Issue(t, pkix.Name{CommonName: "stranger"}, time.Hour)
	rejected := make(chan error, 1)
	url := serve(t, admin.Options{Access: admin.Access{
		TLS:                 &tls.Config{Certificates: []tls.Certificate{node.TLS}, ClientCAs: ca.Pool(), ClientAuth: tls.VerifyClientCertIfGiven},
		CertificateRejected: func(_ net.Addr, err error) { rejected <- err },
	}})
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{
		RootCAs:              ca.Pool(),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &stranger.TLS, nil },
	}}}
	_, err := client.Get(strings.Replace(url, "http:", "https:", 1) + "/ready") //nolint:bodyclose // there is no response
	require.Error(t, err)
	select {
	case err := <-rejected:
		require.ErrorContains(t, err, "unknown authority")
	case <-time.After(time.Minute):
		t.Fatal("the certificate was not reported")
	}
}
