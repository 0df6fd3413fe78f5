package access

import (
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// plainAdmin is an admin API without TLS that requires credentials and echoes the body.
func plainAdmin(t *testing.T) (url string, requests *atomic.Int32) {
	t.Helper()
	requests = new(atomic.Int32)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		io.Copy(w, r.Body)
	}))
	t.Cleanup(s.Close)
	return s.URL, requests
}

func adminRequest(t *testing.T, protocol, url string) (*Client, *http.Request) {
	t.Helper()
	c, err := Settings{Protocol: protocol, User: "alice", Password: "secret"}.Client()
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("body"))
	require.NoError(t, err)
	return c, req
}

func TestTLSNeverFallsBackToHTTP(t *testing.T) {
	t.Parallel()
	url, requests := plainAdmin(t)
	c, req := adminRequest(t, "SASL_SSL", url)
	_, err := c.Do(req) //nolint:bodyclose // there is no response
	require.ErrorIs(t, err, ErrNoTLS)
	require.Zero(t, requests.Load())
}

func TestRedirectDoesNotLeaveTLS(t *testing.T) {
	t.Parallel()
	url, requests := plainAdmin(t)
	s := httptest.NewTLSServer(http.RedirectHandler(url, http.StatusTemporaryRedirect))
	defer s.Close()
	c, req := adminRequest(t, "SASL_SSL", s.URL)
	trusted := x509.NewCertPool()
	trusted.AddCert(s.Certificate())
	c.http.Transport.(*http.Transport).TLSClientConfig.RootCAs = trusted
	resp, err := c.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusTemporaryRedirect, resp.StatusCode)
	require.Zero(t, requests.Load())
}

func TestPlaintextIsTheUsersChoice(t *testing.T) {
	t.Parallel()
	url, requests := plainAdmin(t)
	for protocol, do := range map[string]func(*Client, *http.Request) (*http.Response, error){
		"SASL_PLAINTEXT": (*Client).Do, "SASL_SSL": (*Client).DoPlaintext,
	} {
		resp, err := do(adminRequest(t, protocol, url))
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		require.NoError(t, err)
		require.Equal(t, "body", string(body), protocol)
	}
	requests.Store(0)
	c, req := adminRequest(t, "SASL_PLAINTEXT", url)
	_, err := c.doPlaintext(req, false) //nolint:bodyclose // there is no response
	require.ErrorIs(t, err, ErrExposed)
	require.EqualValues(t, 1, requests.Load(), "only the request without credentials")
}
