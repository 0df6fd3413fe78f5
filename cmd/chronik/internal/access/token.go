package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"chronik/actors/serve/sasl/oauth"
	"chronik/protocol/text"
)

// Settings of OAUTHBEARER, by their names in Java's clients unless noted.
const (
	tokenURL     = "sasl.oauthbearer.token.endpoint.url"
	clientID     = "sasl.oauthbearer.client.credentials.client.id"
	clientSecret = "sasl.oauthbearer.client.credentials.client.secret"
	scope        = "sasl.oauthbearer.scope"
	endpointCA   = "https.ca.location" // librdkafka's
	// A properties file cannot contain these keys.
	endpointCAPass = "\x00endpoint trust store password"
	tokenValue     = "\x00token"
	tokenFile      = "\x00token file"
	tokenImplicit  = "\x00token without a mechanism"
)

// TokenError reports that the client has no token that it can send.
type TokenError struct{ Err error }

func (e *TokenError) Error() string { return e.Err.Error() }

// tokenSource returns a current token.
type tokenSource func(ctx context.Context) (string, error)

// UseToken replaces the credentials with the token in a file or, if file is empty, with a given
// token.
func (s Settings) UseToken(file, token string) error {
	if !s.WantsToken() {
		s[tokenImplicit] = "true"
	}
	delete(s, User)
	delete(s, Password)
	s[Mechanism], s[tokenFile], s[tokenValue] = oauth.Mechanism, file, token
	return s.Require(false, true)
}

// WantsToken reports whether the mechanism is OAUTHBEARER.
func (s Settings) WantsToken() bool { return strings.EqualFold(s[Mechanism], oauth.Mechanism) }

// AcceptsToken reports whether a token from the environment applies: the settings name no other
// credentials and do not rule out SASL.
func (s Settings) AcceptsToken() bool {
	if _, login, _ := s.protocol(); s[Protocol] != "" && !login {
		return false
	}
	if s.WantsToken() {
		return s[tokenURL] == ""
	}
	return s[Mechanism]+s[User]+s[CertFile]+s[storeFile]+s[chainPEM] == ""
}

func (s Settings) tokenSource() (tokenSource, error) {
	file := s[tokenFile]
	if u, err := url.Parse(s[tokenURL]); file+s[tokenValue] == "" && err == nil && u.Scheme == "file" {
		file = cmp.Or(u.Path, u.Opaque)
	}
	switch {
	case file != "":
		token, err := readToken(file)
		if info, statErr := os.Stat(file); statErr == nil && !info.Mode().IsRegular() { // a pipe is read once
			return func(context.Context) (string, error) { return token, nil }, err
		}
		return func(context.Context) (string, error) { return readToken(file) }, err
	case s[tokenValue] != "":
		token, err := checkToken(s[tokenValue], "the environment")
		return func(context.Context) (string, error) { return token, nil }, err
	case s[tokenURL] == "":
		return nil, errors.New("OAUTHBEARER needs a token: use --oauth-token-file, CHRONIK_OAUTH_TOKEN, or " + tokenURL + " in --command-config")
	case s[clientID] == "" || s[clientSecret] == "":
		return nil, fmt.Errorf("%s needs %s and %s; other grants are not supported", tokenURL, clientID, clientSecret)
	}
	if err := oauth.CheckURL(s[tokenURL]); err != nil {
		return nil, fmt.Errorf("%s: %w", tokenURL, err)
	}
	client, err := oauth.NewHTTPClient("")
	if err == nil {
		client.Transport.(*http.Transport).TLSClientConfig.RootCAs, err = Settings{TrustFile: s[endpointCA], trustPass: s[endpointCAPass]}.trust()
	}
	if err != nil {
		return nil, fmt.Errorf("the CA of %s: %w", tokenURL, err)
	}
	e := &endpoint{http: client, now: time.Now, grant: clientcredentials.Config{
		ClientID: s[clientID], ClientSecret: s[clientSecret], TokenURL: s[tokenURL], Scopes: strings.Fields(s[scope]),
	}}
	return e.token, nil
}

// oauthOptions maps the options of Java's OAuthBearerLoginModule to settings.
var oauthOptions = map[string]string{"clientId": clientID, "clientSecret": clientSecret, "scope": scope, TrustFile: endpointCA, trustPass: endpointCAPass}

func readToken(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		// The path is left out, because it may be a token that was given in its place.
		return "", fmt.Errorf("cannot open the token file: %w", errors.Unwrap(err))
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, 4*oauth.TokenBytesMax))
	if err == nil {
		raw, err = text.Decode(raw)
	}
	if err != nil {
		return "", fmt.Errorf("token file %s: %w", path, err)
	}
	return checkToken(string(raw), path)
}

// tokenSyntax is that of a bearer token in RFC 6750.
var tokenSyntax = regexp.MustCompile(`^[\w.~+/-]+=*$`)

func checkToken(token, origin string) (string, error) {
	switch token = strings.TrimSpace(token); {
	case len(token) > oauth.TokenBytesMax:
		return "", fmt.Errorf("the token from %s exceeds %d bytes", origin, oauth.TokenBytesMax)
	case !tokenSyntax.MatchString(token):
		return "", fmt.Errorf("the token from %s is empty or malformed: provide only the access token, on one line", origin)
	}
	return token, nil
}

// endpoint obtains tokens with the client credentials grant.
type endpoint struct {
	grant clientcredentials.Config
	http  *http.Client
	now   func() time.Time

	mu             sync.Mutex
	current        string
	renew, expires time.Time
}

// token returns the cached token during the first half of its lifetime, and then a new one. If
// the endpoint fails, the cached token is used until it expires.
func (e *endpoint) token(ctx context.Context) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.now()
	if now.Before(e.renew) {
		return e.current, nil
	}
	token, lifetime, err := e.request(ctx)
	switch {
	case err == nil:
		e.current, e.renew, e.expires = token, now.Add(lifetime/2), now.Add(lifetime)
	case !e.now().Before(e.expires):
		return "", err
	}
	return e.current, nil
}

func (e *endpoint) request(ctx context.Context) (token string, lifetime time.Duration, err error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, e.http), loginTimeout)
	defer cancel()
	got, err := e.grant.Token(ctx)
	if rejected, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text quotes the response, which may repeat the secret
		code := strings.ReplaceAll(rejected.ErrorCode, e.grant.ClientSecret, "")
		err = fmt.Errorf("HTTP status %d, error %.40q; check the client id, secret and scope", rejected.Response.StatusCode, code)
	}
	if err != nil {
		return "", 0, fmt.Errorf("no token from %s: %w", tokenURL, err)
	}
	if !got.Expiry.IsZero() {
		lifetime = time.Until(got.Expiry)
	}
	token, err = checkToken(got.AccessToken, tokenURL)
	return token, lifetime, err
}

// bearer is the client's side of OAUTHBEARER. Unlike franz-go's, it acknowledges a rejection and
// so receives the broker's error.
type bearer struct {
	source tokenSource
	// loopbackOnly withholds the token from other hosts, because the connection is not encrypted.
	loopbackOnly bool
}

// Name implements sasl.Mechanism.
func (bearer) Name() string { return oauth.Mechanism }

// Authenticate implements sasl.Mechanism.
func (b bearer) Authenticate(ctx context.Context, addr string) (sasl.Session, []byte, error) {
	if host, _, _ := net.SplitHostPort(addr); b.loopbackOnly && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, nil, &TokenError{errors.New("the token is not sent without TLS: add --tls, or allow that with --sasl-mechanism OAUTHBEARER")}
	}
	token, err := b.source(ctx)
	if err != nil {
		return nil, nil, &TokenError{err}
	}
	return &bearerSession{}, []byte("n,,\x01auth=Bearer " + token + "\x01\x01"), nil
}

type bearerSession struct{ rejected bool }

// Challenge implements sasl.Session.
func (s *bearerSession) Challenge(challenge []byte) (done bool, response []byte, err error) {
	switch {
	case s.rejected:
		return false, nil, errors.New("the broker rejected the token without an error code")
	case len(challenge) == 0:
		return true, nil, nil
	}
	s.rejected = true
	return false, []byte{1}, nil
}

// UsesToken reports whether the client authenticates with an OAuth token.
func (c *Client) UsesToken() bool { return c.token != nil }
