package start

import (
	"errors"

	"github.com/spf13/pflag"

	"chronik/actors/broker"
	"chronik/actors/serve/sasl/oauth"
)

// addOAuthFlags declares the settings for SASL/OAUTHBEARER and bearer tokens.
func addOAuthFlags(f *pflag.FlagSet, c *broker.OAuth) {
	f.StringVar(&c.JWKS, "oauth-jwks", "", "https `URL` or file with the token issuer's keys; enables OAuth tokens (Kafka's sasl.oauthbearer.jwks.endpoint.url)")
	f.StringVar(&c.CA, "oauth-jwks-ca", "", "PEM `file` with the CA that verifies the URL in --oauth-jwks (default: the system's CAs)")
	f.DurationVar(&c.Refresh, "oauth-jwks-refresh", oauth.DefaultRefresh, "how long keys from a URL are cached (Kafka's sasl.oauthbearer.jwks.endpoint.refresh.ms)")
	f.StringVar(&c.Issuer, "oauth-issuer", "", "`value` that a token's iss claim must equal (Kafka's sasl.oauthbearer.expected.issuer)")
	f.StringSliceVar(&c.Audiences, "oauth-audience", nil, "`values` of which a token's aud claim must have one (Kafka's sasl.oauthbearer.expected.audience)")
	f.StringVar(&c.PrincipalClaim, "oauth-principal-claim", oauth.DefaultPrincipalClaim, "`claim` of a token that names its principal (Kafka's sasl.oauthbearer.sub.claim.name)")
	f.StringVar(&c.PrincipalPrefix, "oauth-principal-prefix", oauth.DefaultPrincipalPrefix,
		"`prefix` of token principals in ACLs; with 'none', a token has the permissions of the user or super user of the same name")
	f.DurationVar(&c.ClockSkew, "oauth-clock-skew", oauth.DefaultClockSkew, "tolerance for the times in a token (Kafka's sasl.oauthbearer.clock.skew.seconds)")
}

// finishOAuth handles the flag values that would mean "default" in a [broker.OAuth].
func finishOAuth(c *broker.OAuth) error {
	switch {
	case c.PrincipalPrefix == "":
		return errors.New("--oauth-principal-prefix is empty: to use no prefix, set it to " + oauth.NoPrefix)
	case c.Refresh == 0:
		return errors.New("--oauth-jwks-refresh must be more than 0")
	case c.ClockSkew == 0:
		c.ClockSkew = -1 // no tolerance
	}
	return nil
}
