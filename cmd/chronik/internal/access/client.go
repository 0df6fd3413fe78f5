package access

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Client opens connections with a command's TLS and SASL settings.
type Client struct {
	tls   *tls.Config    // nil: not encrypted
	login sasl.Mechanism // nil: none

	user, password string // empty: none
	shows          bool   // the user chose a mechanism that sends the password or token
	http           *http.Client

	token tokenSource // nil unless the mechanism is OAUTHBEARER
}

// Client validates the settings and returns a client for them.
func (s Settings) Client() (*Client, error) {
	encrypted, login, err := s.protocol()
	if err != nil {
		return nil, err
	}
	c := &Client{}
	if encrypted {
		if c.tls, err = s.tlsConfig(); err != nil {
			return nil, err
		}
		c.http = &http.Client{Transport: &http.Transport{TLSClientConfig: c.tls.Clone()}}
	}
	switch {
	case login && s.WantsToken():
		c.shows = s[tokenImplicit] == ""
		c.token, err = s.tokenSource()
		c.login = bearer{source: c.token, loopbackOnly: !encrypted && !c.shows}
	case login:
		c.user, c.password, c.shows = s[User], s[Password], isPlain(s[Mechanism])
		c.login, err = s.login()
	}
	return c, err
}

// DefaultMechanism is the default SASL mechanism. It never sends the password.
const DefaultMechanism = "SCRAM-SHA-512"

func (s Settings) login() (sasl.Mechanism, error) {
	if s[User] == "" || s[Password] == "" {
		return nil, errors.New("SASL needs a user and a password: give --sasl-user, or sasl.jaas.config in the properties file")
	}
	auth := scram.Auth{User: s[User], Pass: s[Password], IsToken: strings.EqualFold(s[tokenSession], "true")}
	switch strings.ToUpper(cmp.Or(s[Mechanism], DefaultMechanism)) {
	case DefaultMechanism:
		return auth.AsSha512Mechanism(), nil
	case "SCRAM-SHA-256":
		return auth.AsSha256Mechanism(), nil
	case "PLAIN":
		return plain.Auth{User: s[User], Pass: s[Password]}.AsMechanism(), nil
	}
	return nil, fmt.Errorf("%s %q is not one of SCRAM-SHA-512, SCRAM-SHA-256, PLAIN and OAUTHBEARER", Mechanism, s[Mechanism])
}

// Options returns the TLS and SASL options for franz-go.
func (c *Client) Options() []kgo.Opt {
	var opts []kgo.Opt
	if c.tls != nil {
		opts = append(opts, kgo.DialTLSConfig(c.tls.Clone()))
	}
	if c.login != nil {
		opts = append(opts, kgo.SASL(c.login))
	}
	return opts
}

// Encrypts reports whether connections use TLS.
func (c *Client) Encrypts() bool { return c.tls != nil }

// LogsIn reports whether the client authenticates with SASL.
func (c *Client) LogsIn() bool { return c.login != nil }

const (
	// loginTimeout bounds a handshake.
	loginTimeout = 10 * time.Second
	// answerBytesMax limits a response during the handshake.
	answerBytesMax = 1 << 20
)

// Dial connects to a broker and authenticates, for callers that send raw requests.
func (c *Client) Dial(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	nc, err := c.connect(ctx, addr)
	if err != nil || c.login == nil {
		return nc, err
	}
	if err := login(ctx, nc, addr, c.login); err != nil {
		nc.Close()
		return nil, fmt.Errorf("authenticate to %s: %w", addr, err)
	}
	return nc, nc.SetDeadline(time.Time{})
}

func (c *Client) connect(ctx context.Context, addr string) (net.Conn, error) {
	if c.tls == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	}
	return (&tls.Dialer{Config: c.tls}).DialContext(ctx, "tcp", addr)
}

// login runs the SASL exchange.
func login(ctx context.Context, nc net.Conn, addr string, m sasl.Mechanism) error {
	defer context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })() //nolint:errcheck // a closed one needs none
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, m.Name()
	resp, err := ask(nc, hello)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.SASLHandshakeResponse).ErrorCode); err != nil {
		return err
	}
	session, token, err := m.Authenticate(ctx, addr)
	for done := false; err == nil && !done; {
		req := kmsg.NewPtrSASLAuthenticateRequest()
		req.SASLAuthBytes = token
		if resp, err = ask(nc, req); err != nil {
			return err
		}
		answer := resp.(*kmsg.SASLAuthenticateResponse)
		if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
			return err
		}
		done, token, err = session.Challenge(answer.SASLAuthBytes)
	}
	return err
}

// ask sends a request with header version 1 and reads the response.
func ask(nc net.Conn, req kmsg.Request) (kmsg.Response, error) {
	if _, err := nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}
	var head [8]byte // size and correlation id
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size < 4 || size > answerBytesMax {
		return nil, fmt.Errorf("invalid response size %d: the port may require TLS", size)
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(nc, body); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(body)
}

// ClientTrusting is Client for a cluster whose CA is being replaced. The client also trusts add.
// If drop is not nil, it rejects that CA's certificates even if the settings trust them.
func (s Settings) ClientTrusting(add, drop *x509.Certificate) (*Client, error) {
	c, err := s.Client()
	if err != nil {
		return nil, err
	}
	if c.tls == nil {
		return nil, errors.New("a secured cluster needs TLS: give the first user's file with --command-config")
	}
	if c.tls.RootCAs == nil {
		if c.tls.RootCAs, err = x509.SystemCertPool(); err != nil {
			return nil, err
		}
	}
	c.tls.RootCAs.AddCert(add)
	verify := c.tls.VerifyConnection
	c.tls.VerifyConnection = func(state tls.ConnectionState) error {
		if drop != nil && state.PeerCertificates[0].CheckSignatureFrom(drop) == nil {
			return errors.New("the node still presents a certificate of the old CA")
		}
		if verify != nil {
			return verify(state)
		}
		return nil
	}
	c.http.Transport = &http.Transport{TLSClientConfig: c.tls.Clone()}
	return c, nil
}
