package access

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
)

// ErrNoTLS reports an admin API that serves plain HTTP to a client that is configured for TLS.
var ErrNoTLS = errors.New("it does not serve TLS, which the client's settings require: " +
	"start the node with --admin-tls-cert, or allow plain HTTP with --admin-plaintext")

// ErrExposed reports that credentials were withheld from an admin API without TLS.
var ErrExposed = errors.New("it requires credentials but does not serve TLS: " +
	"start the node with --admin-tls-cert, run the command on its machine, or send them unencrypted with --admin-plaintext")

// Do sends a request to a node's admin API. With TLS settings it uses HTTPS and nothing else.
// Without them it sends credentials only if the node requires them, and only over loopback or
// if the SASL mechanism sends them unencrypted too.
func (c *Client) Do(req *http.Request) (*http.Response, error) {
	if c.tls == nil {
		host := req.URL.Hostname()
		return c.doPlaintext(req, c.shows || host == "localhost" || net.ParseIP(host).IsLoopback())
	}
	secure := req.Clone(req.Context())
	secure.URL.Scheme = "https"
	if err := c.authenticate(secure); err != nil {
		return nil, err
	}
	resp, err := send(c.http, secure)
	if errors.Is(err, http.ErrSchemeMismatch) {
		return nil, ErrNoTLS
	}
	return resp, err
}

// DoPlaintext sends a request over plain HTTP regardless of the TLS settings, with credentials if
// the node requires them. It is for users who explicitly chose that.
func (c *Client) DoPlaintext(req *http.Request) (*http.Response, error) {
	return c.doPlaintext(req, true)
}

func (c *Client) doPlaintext(req *http.Request, mayExpose bool) (*http.Response, error) {
	resp, err := send(http.DefaultClient, req)
	if err != nil || resp.StatusCode != http.StatusUnauthorized || !c.LogsIn() {
		return resp, err
	}
	io.Copy(io.Discard, io.LimitReader(resp.Body, answerBytesMax)) //nolint:errcheck // it is not needed
	resp.Body.Close()
	if !mayExpose {
		return nil, ErrExposed
	}
	again := req.Clone(req.Context())
	if req.GetBody != nil {
		if again.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	if err := c.authenticate(again); err != nil {
		return nil, err
	}
	return send(http.DefaultClient, again)
}

// authenticate adds the client's credentials, if it has any, to a request.
func (c *Client) authenticate(req *http.Request) error {
	switch {
	case c.token != nil:
		token, err := c.token(req.Context())
		if err != nil {
			return &TokenError{err}
		}
		req.Header.Set("Authorization", "Bearer "+token)
	case c.user != "":
		req.SetBasicAuth(c.user, c.password)
	}
	return nil
}

// send follows no redirect of a request with TLS or credentials, because it could lead to plain
// HTTP or to another port.
func send(client *http.Client, req *http.Request) (*http.Response, error) {
	if req.URL.Scheme == "http" && req.Header.Get("Authorization") == "" {
		return client.Do(req) //nolint:gosec // the user names the address
	}
	direct := *client
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return direct.Do(req) //nolint:gosec // the user names the address
}

// isPlain reports whether a mechanism sends the password.
func isPlain(mechanism string) bool { return strings.EqualFold(mechanism, "PLAIN") }
