package oauth

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Defaults of a [Config].
const (
	DefaultPrincipalClaim  = "sub"
	DefaultPrincipalPrefix = "oauth:"
	DefaultClockSkew       = 30 * time.Second
	DefaultRefresh         = 5 * time.Minute
)

// NoPrefix is the [Config.PrincipalPrefix] that leaves the claim unchanged.
const NoPrefix = "none"

// clockSkewMax keeps a mistyped unit from disabling the expiry check.
const clockSkewMax = time.Hour

// Config selects the tokens that a node accepts. The zero value accepts none.
type Config struct {
	// JWKS is the file or URL with the issuer's public keys. A URL must use https, unless its host
	// is a loopback address.
	JWKS string
	// CA is a PEM file with the CAs that verify an https URL. Default: the system's CAs.
	CA string
	// Refresh is the age at which cached keys are loaded again. Default: [DefaultRefresh].
	Refresh time.Duration
	// Issuer must equal a token's iss claim.
	Issuer string
	// Audiences must include one value of a token's aud claim.
	Audiences []string
	// PrincipalClaim is the claim that names the principal. Default: [DefaultPrincipalClaim].
	PrincipalClaim string
	// PrincipalPrefix is prepended to that claim, so that a token does not get the permissions of
	// a SCRAM user or super user of the same name. Default: [DefaultPrincipalPrefix]. [NoPrefix]
	// disables it.
	PrincipalPrefix string
	// ClockSkew is the tolerance for the exp, nbf and iat claims. Default: [DefaultClockSkew].
	// A negative value means no tolerance.
	ClockSkew time.Duration
}

// Enabled reports whether tokens are accepted.
func (c *Config) Enabled() bool { return c.JWKS != "" }

// WithDefaults returns the effective settings.
func (c *Config) WithDefaults() Config {
	out := *c
	out.Refresh = cmp.Or(c.Refresh, DefaultRefresh)
	out.PrincipalClaim = cmp.Or(c.PrincipalClaim, DefaultPrincipalClaim)
	out.PrincipalPrefix = cmp.Or(c.PrincipalPrefix, DefaultPrincipalPrefix)
	out.ClockSkew = cmp.Or(c.ClockSkew, DefaultClockSkew)
	return out
}

// Validate checks the settings without reading a file or the URL.
func (c *Config) Validate() error {
	d := c.WithDefaults()
	if !c.Enabled() {
		if c.CA != "" || c.Issuer != "" || len(c.Audiences) > 0 || d.Refresh != DefaultRefresh || d.ClockSkew != DefaultClockSkew ||
			d.PrincipalClaim != DefaultPrincipalClaim || d.PrincipalPrefix != DefaultPrincipalPrefix {
			return errors.New("oauth settings have no effect without oauth-jwks: set it to the file or URL with the issuer's keys")
		}
		return nil
	}
	if _, isFile := c.file(); !isFile {
		if err := CheckURL(c.JWKS); err != nil {
			return fmt.Errorf("oauth-jwks: %w", err)
		}
	}
	switch {
	case c.Issuer == "":
		return errors.New("oauth-jwks requires oauth-issuer: set it to the iss claim of the tokens")
	case len(c.Audiences) == 0 || slices.Contains(c.Audiences, ""):
		return errors.New("oauth-jwks requires oauth-audience: set it to the aud claim of the tokens that are issued for this cluster")
	case c.CA != "" && !strings.HasPrefix(strings.ToLower(c.JWKS), "https://"):
		return errors.New("oauth-jwks-ca has no effect unless oauth-jwks is an https URL")
	case c.Refresh < 0:
		return errors.New("oauth-jwks-refresh must be more than 0")
	case c.ClockSkew > clockSkewMax:
		return fmt.Errorf("oauth-clock-skew must be at most %v", clockSkewMax)
	case !isName(d.PrincipalPrefix):
		return fmt.Errorf("oauth-principal-prefix must be at most %d bytes of text without control characters", nameBytesMax)
	}
	return nil
}

// file returns the path of the JWKS if it is a file. Like Kafka, it accepts file: URLs.
func (c *Config) file() (path string, ok bool) {
	if u, err := url.Parse(c.JWKS); err == nil && u.Scheme == "file" && u.Host == "" && u.Path != "" {
		return u.Path, true
	}
	return c.JWKS, !strings.Contains(c.JWKS, "://")
}

// CheckURL rejects a provider's URL if keys or secrets would cross a network unencrypted. The
// error does not quote the URL, which may contain a password.
func CheckURL(raw string) error {
	u, err := url.Parse(raw)
	switch {
	case err != nil || u.Hostname() == "":
		return errors.New("the URL is malformed: use https://HOST/PATH")
	case u.User != nil:
		return errors.New("the URL must not contain a user name or password")
	case u.Scheme == "https":
		return nil
	}
	ip, err := netip.ParseAddr(u.Hostname())
	if u.Scheme == "http" && (u.Hostname() == "localhost" || err == nil && ip.IsLoopback()) {
		return nil
	}
	return errors.New("the URL must use https; http is allowed only for a loopback address")
}
