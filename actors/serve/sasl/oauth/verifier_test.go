package oauth_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"chronik/actors/serve/sasl/oauth"
	"chronik/actors/serve/sasl/oauth/oauthtest"
	"chronik/internal/tier"
)

type claims = oauthtest.Claims

func newIssuer(t testing.TB) *oauthtest.Issuer {
	i := oauthtest.New(false)
	t.Cleanup(i.Close)
	return i
}

func newVerifier(t testing.TB, cfg oauth.Config, opts oauth.Options) *oauth.Verifier {
	t.Helper()
	v, err := oauth.New(cfg, opts)
	require.NoError(t, err)
	t.Cleanup(v.Close)
	return v
}

var quick = oauth.Options{LoadPause: time.Millisecond, LoadTimeout: time.Minute}

func verify(t testing.TB, v *oauth.Verifier, token string) error {
	_, err := v.Verify(t.Context(), token)
	return err
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, tier.Timeout, time.Millisecond)
}

func TestInvalidTokensAreRejected(t *testing.T) {
	t.Parallel()
	i, other, now := newIssuer(t), newIssuer(t), time.Now()
	opts := quick
	opts.Now = func() time.Time { return now }
	v := newVerifier(t, i.Config(), opts)
	forged := other.Key()
	forged.KeyID = i.Key().KeyID
	public := jose.JSONWebKey{Key: i.JWKS(), KeyID: forged.KeyID, Algorithm: "HS256"}
	at := func(d time.Duration) int64 { return now.Add(d).Unix() }
	invalid := i.Invalid("alice")
	good, evil := strings.Split(i.Token("alice", nil), "."), strings.Split(i.Token("admin", nil), ".")
	for _, c := range []struct{ token, reason string }{
		{invalid["audience"], "audience"},
		{invalid["expired"], "expired"},
		{invalid["oversized"], "exceeds 65536 bytes"},
		{invalid["unsigned"], "not signed with RSA"},
		{i.Sign(public, "alice", nil), "not signed with RSA"},
		{i.Sign(forged, "alice", nil), "signature is invalid"},
		{good[0] + "." + evil[1] + "." + good[2], "signature is invalid"},
		{good[0] + "." + good[1] + ".", "signature is invalid"},
		{other.Token("alice", nil), "not signed with a key of the JWKS"},
		{"opaque-token", "not a signed JWT"},
		{i.Token("alice", claims{"iss": oauthtest.Name + "/"}), "issuer"},
		{i.Token("alice", claims{"iss": nil}), "issuer"},
		{i.Token("alice", claims{"aud": nil}), "audience"},
		{i.Token("alice", claims{"exp": nil}), "no exp"},
		{i.Token("alice", claims{"exp": "never"}), "malformed"},
		{i.Token("alice", claims{"exp": at(-31 * time.Second)}), "expired"},
		{i.Token("alice", claims{"nbf": at(32 * time.Second)}), "not valid yet"},
		{i.Token("alice", claims{"iat": at(32 * time.Second)}), "not valid yet"},
		{i.Token("", nil), `claim "sub"`},
		{i.Token("a\nb", nil), `claim "sub"`},
		{i.Token("a\xff", nil), `claim "sub"`},
		{i.Token(strings.Repeat("a", 256), nil), `claim "sub"`},
	} {
		id, err := v.Verify(t.Context(), c.token)
		require.ErrorContains(t, err, c.reason)
		require.NotErrorIs(t, err, oauth.ErrUnavailable)
		require.NotContains(t, err.Error(), c.token)
		require.Zero(t, id)
	}
	for _, c := range []claims{
		{"exp": at(-20 * time.Second)},
		{"nbf": at(20 * time.Second)},
		{"iat": nil},
		{"aud": []string{"other", oauthtest.Audience}},
		{"groups": strings.Repeat("g", 47<<10)},
	} {
		require.NoError(t, verify(t, v, i.Token("alice", c)))
	}
}

func TestAlgorithms(t *testing.T) {
	t.Parallel()
	i := newIssuer(t)
	v := newVerifier(t, i.Config(), quick)
	_, ed, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	strong, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	require.NoError(t, err)
	for algorithm, key := range map[jose.SignatureAlgorithm]any{jose.EdDSA: ed, jose.RS256: strong, jose.PS512: strong} {
		i.Use(algorithm, key)
		require.NoError(t, verify(t, v, i.Token("alice", nil)), algorithm)
	}
	i.Use(jose.RS256, strong)
	key := i.Key()
	key.Algorithm = "PS256"
	require.Error(t, verify(t, v, i.Sign(key, "alice", nil)), "the key is published for another algorithm")
	i.Use(jose.RS256, weak)
	require.ErrorContains(t, verify(t, v, i.Token("alice", nil)), "not signed with a key of the JWKS")
}

// Goal: by default a subject cannot take the name of a super user or SCRAM user.
func TestPrincipal(t *testing.T) {
	t.Parallel()
	i := newIssuer(t)
	for _, c := range []struct{ claim, prefix, subject, want string }{
		{"", "", "admin", "oauth:admin"},
		{"email", "corp/", "admin", "corp/a@example.com"},
		{"", oauth.NoPrefix, "admin", "admin"},
		{"", oauth.NoPrefix, "ANONYMOUS", ""},
		{"", oauth.NoPrefix, "*", ""},
		{"iat", "", "admin", ""},
	} {
		cfg := i.Config()
		cfg.PrincipalClaim, cfg.PrincipalPrefix = c.claim, c.prefix
		id, err := newVerifier(t, cfg, quick).Verify(t.Context(), i.Token(c.subject, claims{"email": "a@example.com"}))
		require.Equal(t, c.want, id.Principal)
		require.Equal(t, c.want == "", err != nil, err)
	}
}

// Goal: the first token of a new key is accepted, even directly after a token with an invented key
// id, and unknown key ids cause at most one request per pause.
func TestUnknownKeyLoadsKeysAtBoundedRate(t *testing.T) {
	t.Parallel()
	const pause = 200 * time.Millisecond
	i, other, began := newIssuer(t), newIssuer(t), time.Now()
	v := newVerifier(t, i.Config(), oauth.Options{LoadPause: pause, LoadTimeout: time.Minute})
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			assert.ErrorContains(t, verify(t, v, other.Token("alice", nil)), "not signed with a key of the JWKS")
		})
	}
	wg.Wait()
	i.Rotate()
	require.NoError(t, verify(t, v, i.Token("alice", nil)))
	requests := i.KeyRequests.Load()
	require.LessOrEqual(t, requests, int64(time.Since(began)/pause)+1)
	require.NoError(t, verify(t, v, i.Token("bob", nil)))
	require.Error(t, verify(t, v, other.Token("bob", claims{"aud": "other"})))
	require.Equal(t, requests, i.KeyRequests.Load(), "a known key and wrong claims load nothing")
}

// Goal: a node starts while the provider is down, does not call tokens invalid that it cannot
// check, and keeps its keys through an outage.
func TestProviderOutage(t *testing.T) {
	t.Parallel()
	i := newIssuer(t)
	i.Down.Store(true)
	cfg := i.Config()
	cfg.Refresh = time.Nanosecond
	v, old := newVerifier(t, cfg, quick), i.Token("alice", nil)
	require.ErrorIs(t, verify(t, v, old), oauth.ErrUnavailable)
	i.Down.Store(false)
	eventually(t, func() bool { return verify(t, v, old) == nil })

	i.Down.Store(true)
	i.Rotate()
	i.Retire()
	require.ErrorIs(t, verify(t, v, i.Token("alice", nil)), oauth.ErrUnavailable)
	require.NoError(t, verify(t, v, old))
	i.Down.Store(false)
	eventually(t, func() bool { return verify(t, v, old) != nil })
	require.NoError(t, verify(t, v, i.Token("alice", nil)))
}

func TestFileIsReloaded(t *testing.T) {
	t.Parallel()
	i, path := newIssuer(t), filepath.Join(t.TempDir(), "jwks.json")
	cfg := i.Config()
	cfg.JWKS = path
	_, err := oauth.New(cfg, quick)
	require.ErrorIs(t, err, os.ErrNotExist)
	write := func(content []byte) { require.NoError(t, os.WriteFile(path, content, 0o600)) }
	write([]byte(`{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}`))
	_, err = oauth.New(cfg, quick)
	require.ErrorContains(t, err, "no signature key")

	write(bytes.Replace(i.JWKS(), []byte("["), []byte(`[{"kty":"future"},`), 1))
	cfg.JWKS = "file://" + filepath.ToSlash(path)
	v, old := newVerifier(t, cfg, quick), i.Token("alice", nil)
	unnamed := i.Key()
	unnamed.KeyID = ""
	require.NoError(t, verify(t, v, i.Sign(unnamed, "alice", nil)), "a single key needs no id")
	i.Rotate()
	write([]byte("{"))
	require.ErrorIs(t, verify(t, v, i.Token("alice", nil)), oauth.ErrUnavailable)
	require.NoError(t, verify(t, v, old))
	write(i.JWKS())
	eventually(t, func() bool { return verify(t, v, i.Token("alice", nil)) == nil })
	write([]byte(`{"keys":[]}`))
	eventually(t, func() bool { return verify(t, v, old) != nil })
}

// Goal: the URL leads nowhere else, and its response is bounded in size and time.
func TestURLLimits(t *testing.T) {
	t.Parallel()
	i := newIssuer(t)
	for reason, handler := range map[string]http.HandlerFunc{
		"status 302": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, i.URL+"/jwks", http.StatusFound) },
		"exceeds": func(w http.ResponseWriter, _ *http.Request) {
			w.Write(append(i.JWKS(), bytes.Repeat([]byte(" "), 1<<20)...))
		},
		"jwks_uri": func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(`{"issuer":"a"}`)) },
		"deadline": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		cfg, opts := i.Config(), quick
		cfg.JWKS = server.URL
		if reason == "deadline" {
			opts.LoadTimeout = 20 * time.Millisecond
		}
		err := verify(t, newVerifier(t, cfg, opts), i.Token("alice", nil))
		require.ErrorIs(t, err, oauth.ErrUnavailable)
		require.ErrorContains(t, err, reason)
	}
	require.Zero(t, i.KeyRequests.Load())
}

func TestHTTPSNeedsItsCA(t *testing.T) {
	t.Parallel()
	i := oauthtest.New(true)
	t.Cleanup(i.Close)
	cfg := i.Config()
	require.ErrorContains(t, verify(t, newVerifier(t, cfg, quick), i.Token("alice", nil)), "certificate")
	cfg.CA = filepath.Join(t.TempDir(), "ca.pem")
	_, err := oauth.New(cfg, quick)
	require.ErrorContains(t, err, "oauth-jwks-ca")
	require.NoError(t, os.WriteFile(cfg.CA, i.CA(), 0o600))
	require.NoError(t, verify(t, newVerifier(t, cfg, quick), i.Token("alice", nil)))
}

func TestWaitForKeysEnds(t *testing.T) {
	t.Parallel()
	i := newIssuer(t)
	v := newVerifier(t, i.Config(), oauth.Options{LoadPause: time.Hour, LoadTimeout: time.Minute})
	require.NoError(t, verify(t, v, i.Token("alice", nil)))
	i.Rotate()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := v.Verify(ctx, i.Token("alice", nil))
	require.ErrorIs(t, err, oauth.ErrUnavailable)
	go v.Close()
	require.ErrorIs(t, verify(t, v, i.Token("alice", nil)), oauth.ErrUnavailable)
}

// Validate opens no connection.
func TestValidate(t *testing.T) {
	t.Parallel()
	require.NoError(t, new(oauth.Config).Validate())
	for jwks, reason := range map[string]string{
		"https://idp.test/keys": "", "http://127.0.0.1:1/keys": "", "http://[::1]:1/": "", "http://localhost:1": "", "keys.json": "",
		"http://idp.test/keys": "must use https", "http://localhost.idp.test": "must use https", "ftp://localhost/keys": "must use https",
		"https://u:p@idp.test": "password", "https://": "malformed", "": "no effect",
	} {
		err := (&oauth.Config{JWKS: jwks, Issuer: "i", Audiences: []string{"a"}}).Validate()
		if reason == "" {
			require.NoError(t, err, jwks)
		} else {
			require.ErrorContains(t, err, reason, jwks)
		}
	}
	require.ErrorContains(t, (&oauth.Config{JWKS: "f", Audiences: []string{"a"}}).Validate(), "requires oauth-issuer")
	require.ErrorContains(t, (&oauth.Config{JWKS: "f", Issuer: "i"}).Validate(), "requires oauth-audience")
}

func TestParseMessage(t *testing.T) {
	t.Parallel()
	id, token, err := oauth.ParseMessage([]byte("n,a=x=2Cy,\x01host=h\x01auth=bearer t.t.t\x01ext=1\x01\x01"))
	require.NoError(t, err)
	require.Equal(t, []string{"x,y", "t.t.t"}, []string{id, token})
	for _, message := range []string{
		"", "\x01", "n,,\x01\x01", "n,,\x01auth=Bearer t\x01", "n,,\x01auth=Basic t\x01\x01", "n,,\x01auth=Bearer \x01\x01", "n,x,\x01auth=Bearer t\x01\x01",
		"p=tls,,\x01auth=Bearer t\x01\x01", "n,,\x01auth=Bearer t\x01auth=Bearer u\x01\x01", "n,,\x01ext=1\x01\x01",
	} {
		_, _, err := oauth.ParseMessage([]byte(message))
		require.Error(t, err, "%q", message)
	}
}

// Goal: no message is accepted for a subject that the issuer has not signed.
func FuzzMessage(f *testing.F) {
	i := newIssuer(f)
	v := newVerifier(f, i.Config(), quick)
	f.Add([]byte("n,,\x01auth=Bearer " + i.Token("alice", nil) + "\x01\x01"))
	f.Add([]byte("n,a=bob,\x01auth=Bearer " + i.Invalid("bob")["unsigned"] + "\x01a=b\x01\x01"))
	f.Fuzz(func(t *testing.T, message []byte) {
		if _, token, err := oauth.ParseMessage(message); err == nil {
			if id, err := v.Verify(t.Context(), token); err == nil {
				require.Equal(t, "oauth:alice", id.Principal)
			}
		}
	})
}
