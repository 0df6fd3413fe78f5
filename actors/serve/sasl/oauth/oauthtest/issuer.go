// Package oauthtest is an OAuth 2.0 token issuer for tests. It listens on loopback.
package oauthtest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"chronik/actors/serve/sasl/oauth"
)

// The issuer and audience of the tokens, and the secret of every client.
const (
	Name         = "https://issuer.test"
	Audience     = "chronik"
	ClientSecret = "secret-of-the-test-client"
)

// Claims override those of a valid token. A nil value removes the claim.
type Claims = map[string]any

// Issuer serves its JWKS at /jwks, and tokens for the client credentials grant at /token. The
// client id becomes the subject.
type Issuer struct {
	*httptest.Server
	// Down makes both endpoints respond with status 503.
	Down atomic.Bool
	// Lifetime is that of new tokens, in seconds.
	Lifetime atomic.Int64
	// KeyRequests and TokenRequests count the requests to the endpoints.
	KeyRequests, TokenRequests atomic.Int64

	mu   sync.Mutex
	keys []jose.JSONWebKey // the last one signs
}

// New starts an issuer with one ECDSA key, on https if encrypted is true. The caller must close it.
func New(encrypted bool) *Issuer {
	i := &Issuer{}
	i.Lifetime.Store(3600)
	i.Rotate()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /jwks", i.serveKeys)
	mux.HandleFunc("POST /token", i.serveToken)
	i.Server = httptest.NewUnstartedServer(mux)
	if encrypted {
		i.StartTLS()
	} else {
		i.Start()
	}
	return i
}

// Config returns the settings of a node that accepts this issuer's tokens.
func (i *Issuer) Config() oauth.Config {
	return oauth.Config{JWKS: i.URL + "/jwks", Issuer: Name, Audiences: []string{Audience}}
}

// CA returns the PEM certificate that verifies an encrypted issuer.
func (i *Issuer) CA() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.Certificate().Raw})
}

// Rotate publishes a new ECDSA key and signs with it.
func (i *Issuer) Rotate() { i.Use(jose.ES256, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))) }

// Use publishes a private key's public part under a new id and signs with it.
func (i *Issuer) Use(algorithm jose.SignatureAlgorithm, key any) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = append(i.keys, jose.JSONWebKey{Key: key, KeyID: rand.Text(), Algorithm: string(algorithm), Use: "sig"})
}

// Retire withdraws all keys but the one that signs.
func (i *Issuer) Retire() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = i.keys[len(i.keys)-1:]
}

// Key returns the private key that signs.
func (i *Issuer) Key() jose.JSONWebKey {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.keys[len(i.keys)-1]
}

// JWKS returns the published keys.
func (i *Issuer) JWKS() []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	var set jose.JSONWebKeySet
	for k := range i.keys {
		set.Keys = append(set.Keys, i.keys[k].Public())
	}
	return must(json.Marshal(set))
}

// Token returns a signed token for a subject.
func (i *Issuer) Token(subject string, overrides Claims) string {
	return i.Sign(i.Key(), subject, overrides)
}

// Sign returns a token that is signed with any key.
func (i *Issuer) Sign(key jose.JSONWebKey, subject string, overrides Claims) string {
	now := time.Now().Unix()
	claims := Claims{"iss": Name, "aud": Audience, "sub": subject, "iat": now, "exp": now + i.Lifetime.Load()}
	maps.Copy(claims, overrides)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil))
	return must(jwt.Signed(signer).Claims(claims).Serialize())
}

// Invalid returns tokens for a subject that a node must reject, by their defect.
func (i *Issuer) Invalid(subject string) map[string]string {
	payload := strings.Split(i.Token(subject, nil), ".")[1]
	return map[string]string{
		"audience":  i.Token(subject, Claims{"aud": "another-service"}),
		"expired":   i.Token(subject, Claims{"iat": time.Now().Add(-2 * time.Hour).Unix(), "exp": time.Now().Add(-time.Hour).Unix()}),
		"oversized": i.Token(subject, Claims{"groups": strings.Repeat("g", oauth.TokenBytesMax)}),
		"unsigned":  base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + payload + ".",
	}
}

func (i *Issuer) serveKeys(w http.ResponseWriter, _ *http.Request) {
	i.KeyRequests.Add(1)
	if i.Down.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	respond(w, http.StatusOK, json.RawMessage(i.JWKS()))
}

func (i *Issuer) serveToken(w http.ResponseWriter, r *http.Request) {
	i.TokenRequests.Add(1)
	client, secret, _ := r.BasicAuth()
	switch {
	case i.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.FormValue("grant_type") != "client_credentials":
		respond(w, http.StatusBadRequest, Claims{"error": "unsupported_grant_type"})
	case secret != ClientSecret:
		respond(w, http.StatusUnauthorized, Claims{"error": "invalid_client", "error_description": "wrong secret " + secret})
	default:
		token := i.Token(client, Claims{"scope": cmp.Or(r.FormValue("scope"), "kafka")})
		respond(w, http.StatusOK, Claims{"access_token": token, "token_type": "Bearer", "expires_in": i.Lifetime.Load()})
	}
}

func respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(must(json.Marshal(body))) //nolint:errcheck // the client reports a broken connection
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
