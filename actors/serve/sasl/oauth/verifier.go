package oauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/rs/zerolog"
)

// TokenBytesMax is the length of the longest token.
const TokenBytesMax = 64 << 10

// ErrTooLong rejects a token of more than [TokenBytesMax].
var ErrTooLong = fmt.Errorf("the token exceeds %d bytes", TokenBytesMax)

// nameBytesMax bounds the principal claim, as OIDC bounds sub.
const nameBytesMax = 255

// algorithms are the accepted signatures. HMAC is excluded because the keys are public.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

var errUnknownKey = errors.New("the token is not signed with a key of the JWKS")

// Options are the dependencies and timers of a [Verifier].
type Options struct {
	Logger zerolog.Logger
	// Now is the clock for a token's claims. Default: the system's.
	Now func() time.Time
	// LoadPause is the least time between two loads of the JWKS. Default: 10 s for a URL, 1 s for
	// a file.
	LoadPause time.Duration
	// LoadTimeout bounds one request for the JWKS. Default: 5 s.
	LoadTimeout time.Duration
}

// Verifier checks tokens. It is safe for concurrent use.
type Verifier struct {
	cfg  Config
	now  func() time.Time
	keys *keyCache
}

// Identity is what a valid token proves.
type Identity struct {
	Subject   string // the principal claim
	Principal string // the name in ACLs: Subject with the prefix
	Expires   time.Time
}

// New returns a verifier, which the caller must close. An unusable file is an error. An
// unreachable URL is not: a node must start while the provider is down.
func New(cfg Config, opts Options) (*Verifier, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	v := &Verifier{cfg: cfg.WithDefaults(), now: opts.Now}
	if v.now == nil {
		v.now = time.Now
	}
	c := &keyCache{refresh: v.cfg.Refresh, timeout: cmp.Or(opts.LoadTimeout, 5*time.Second), log: opts.Logger.With().Str("jwks", cfg.JWKS).Logger()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	v.keys = c
	if path, ok := cfg.file(); ok {
		c.source, c.pause = fileSource(path), cmp.Or(opts.LoadPause, time.Second)
		c.refresh = 0 // reading a file is cheap
		err := c.load()
		if err == nil && len(c.keys) == 0 {
			err = fmt.Errorf("it has no signature key of type EC, Ed25519 or RSA with at least %d bits", rsaBitsMin)
		}
		if err != nil {
			c.close()
			return nil, fmt.Errorf("oauth-jwks %s: %w", path, err)
		}
		return v, nil
	}
	if _, err := NewHTTPClient(cfg.CA); err != nil {
		c.close()
		return nil, fmt.Errorf("oauth-jwks-ca: %w", err)
	}
	c.source, c.pause = urlSource(cfg.JWKS, cfg.CA), cmp.Or(opts.LoadPause, 10*time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.schedule() // logs a wrong URL before the first client arrives
	return v, nil
}

// Close stops loading keys. It accepts a nil verifier.
func (v *Verifier) Close() {
	if v != nil {
		v.keys.close()
	}
}

// Verify returns the identity that a token proves. An error that wraps [ErrUnavailable] is
// temporary. Any other error means that the token is invalid.
func (v *Verifier) Verify(ctx context.Context, token string) (Identity, error) {
	if len(token) > TokenBytesMax {
		return Identity{}, ErrTooLong
	}
	arrived := time.Now()
	parsed, err := jwt.ParseSigned(token, algorithms)
	if _, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return Identity{}, errors.New("the token is not signed with RSA, ECDSA or EdDSA")
	}
	if err != nil {
		return Identity{}, errors.New("the token is not a signed JWT") // the cause may quote the token
	}
	// The claims come first, so that a token for another service or an expired one neither loads
	// keys nor depends on the provider. They count only once the signature is verified.
	id, err := v.checkClaims(parsed)
	if err != nil {
		return Identity{}, err
	}
	err = checkSignature(parsed, v.keys.current(ctx))
	if errors.Is(err, errUnknownKey) {
		hasKey := func(keys []jose.JSONWebKey) bool {
			return slices.ContainsFunc(keys, func(k jose.JSONWebKey) bool { return k.KeyID != "" && k.KeyID == parsed.Headers[0].KeyID })
		}
		var keys []jose.JSONWebKey
		if keys, err = v.keys.since(ctx, arrived, hasKey); err == nil {
			err = checkSignature(parsed, keys)
		}
	}
	if err != nil {
		return Identity{}, err
	}
	return id, nil
}

// checkSignature verifies a token with the keys that have its key id. A token may omit the id
// only if there is a single key. Keys and URLs in the token's own header are ignored.
func checkSignature(token *jwt.JSONWebToken, keys []jose.JSONWebKey) error {
	header, err := &token.Headers[0], errUnknownKey
	for i := range keys {
		key := &keys[i]
		named := header.KeyID != "" && header.KeyID == key.KeyID
		if !named && (len(keys) > 1 || header.KeyID != "" && key.KeyID != "") {
			continue
		}
		if (key.Algorithm == "" || key.Algorithm == header.Algorithm) && token.Claims(key.Key) == nil {
			return nil
		}
		if named {
			err = errors.New("the token's signature is invalid")
		}
	}
	return err
}

func (v *Verifier) checkClaims(token *jwt.JSONWebToken) (Identity, error) {
	var (
		claims jwt.Claims
		all    map[string]any
	)
	if token.UnsafeClaimsWithoutVerification(&claims, &all) != nil {
		return Identity{}, errors.New("the token's claims are malformed")
	}
	now, skew := v.now(), max(v.cfg.ClockSkew, 0)
	subject, _ := all[v.cfg.PrincipalClaim].(string)
	switch {
	case claims.Issuer != v.cfg.Issuer:
		return Identity{}, fmt.Errorf("the token's issuer %.100q differs from oauth-issuer", claims.Issuer)
	case !slices.ContainsFunc(v.cfg.Audiences, claims.Audience.Contains):
		return Identity{}, fmt.Errorf("the token's audience %.100q is not in oauth-audience", strings.Join(claims.Audience, ","))
	case claims.Expiry == nil:
		return Identity{}, errors.New("the token has no exp claim")
	case !now.Add(-skew).Before(claims.Expiry.Time()):
		return Identity{}, errors.New("the token has expired")
	case now.Add(skew).Before(claims.NotBefore.Time()) || now.Add(skew).Before(claims.IssuedAt.Time()):
		return Identity{}, errors.New("the token is not valid yet: compare the clocks of the node and the issuer")
	case !isName(subject):
		return Identity{}, fmt.Errorf("the token's claim %q must be a string of 1 to %d bytes without control characters", v.cfg.PrincipalClaim, nameBytesMax)
	}
	id := Identity{Subject: subject, Principal: subject, Expires: claims.Expiry.Time()}
	if v.cfg.PrincipalPrefix != NoPrefix {
		id.Principal = v.cfg.PrincipalPrefix + subject
	}
	if id.Principal == "*" || id.Principal == "ANONYMOUS" {
		return Identity{}, fmt.Errorf("the principal name %q is reserved", id.Principal)
	}
	return id, nil
}

// isName reports whether s can be part of a principal's name. JSON decoding turns invalid UTF-8
// into U+FFFD, which would give different subjects one name.
func isName(s string) bool {
	return s != "" && len(s) <= nameBytesMax && !strings.ContainsFunc(s, func(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError })
}
