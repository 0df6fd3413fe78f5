package httpapi_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/certs/certstest"
	"chronik/actors/serve/httpapi"
	"chronik/internal/tier"
)

func serve(t *testing.T, opts httpapi.Options) string {
	t.Helper()
	opts.Routes = []httpapi.Route{{
		Method: http.MethodGet, Path: "/ready", Permission: httpapi.Public,
		Handler: httpapi.JSON(func(*http.Request) (bool, error) { return true, nil }),
	}}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := httpapi.New(opts, ln)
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

// Goal: whoever connects and says nonsense costs a connection and nothing else.
func TestNonsenseOnALockedAddress(t *testing.T) {
	t.Parallel()
	pair := certstest.New(t).Issue(t, pkix.Name{CommonName: "node"}, time.Hour)
	url := serve(t, httpapi.Options{Access: httpapi.Access{TLS: &tls.Config{Certificates: []tls.Certificate{pair.TLS}}}})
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
	url := serve(t, httpapi.Options{Access: httpapi.Access{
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

// Goal: connections that somebody forgot have an end, and keep nobody out meanwhile. Method:
// twice as many as there may be, and then a request.
func TestForgottenConnectionsKeepNobodyOut(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const most = 4
	url := serve(t, httpapi.Options{ConnsMax: most})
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
