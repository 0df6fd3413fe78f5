package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/sasl"
	"chronik/actors/serve/sasl/oauth"
)

// OAuth selects the OAuth tokens that SASL listeners and the admin API accept. The zero value
// accepts none.
type OAuth = oauth.Config

// defaultMechanisms returns the SASL mechanisms that are enabled unless Mechanisms is set.
func (l *Login) defaultMechanisms() []string {
	if l.OAuth.Enabled() {
		return append(sasl.Mechanisms(), oauth.Mechanism)
	}
	return sasl.Mechanisms()
}

// openTokens creates the token verifier, if OAuth is configured.
func (b *Broker) openTokens() (err error) {
	if b.cfg.Login.OAuth.Enabled() {
		b.tokens, err = oauth.New(b.cfg.Login.OAuth, oauth.Options{Logger: b.log})
	}
	return err
}

// tokenError is an [httpapi.ErrLogin] with the reason for which a token was rejected.
type tokenError struct{ reason error }

func (e tokenError) Error() string { return e.reason.Error() }
func (tokenError) Unwrap() error   { return httpapi.ErrLogin }

// bearerUser authenticates an admin API request by its bearer token.
func (b *Broker) bearerUser(ctx context.Context, token string) (string, error) {
	if b.tokens == nil {
		return "", tokenError{errors.New("this node accepts no tokens: start it with --oauth-jwks")}
	}
	id, err := b.tokens.Verify(ctx, token)
	switch {
	case errors.Is(err, oauth.ErrUnavailable): // the cause names internal hosts and files
		return "", fmt.Errorf("%w: retry, or see the node's log", oauth.ErrUnavailable)
	case err != nil:
		return "", tokenError{err}
	}
	return id.Principal, nil
}

// addSASLConfigs adds the SASL settings, by Kafka's names, to those that DescribeConfigs reports.
func (b *Broker) addSASLConfigs(configs map[string]string) {
	configs["sasl.enabled.mechanisms"] = strings.Join(b.cfg.Login.Mechanisms, ",")
	configs["connections.max.reauth.ms"] = millis(b.cfg.Login.Lifetime)
	c := b.cfg.Login.OAuth.WithDefaults()
	configs["sasl.oauthbearer.jwks.endpoint.url"], _, _ = strings.Cut(c.JWKS, "?") // a query may hold a secret
	configs["sasl.oauthbearer.jwks.endpoint.refresh.ms"] = millis(c.Refresh)
	configs["sasl.oauthbearer.expected.issuer"] = c.Issuer
	configs["sasl.oauthbearer.expected.audience"] = strings.Join(c.Audiences, ",")
	configs["sasl.oauthbearer.sub.claim.name"] = c.PrincipalClaim
	configs["sasl.oauthbearer.clock.skew.seconds"] = number(int64(max(c.ClockSkew, 0) / time.Second))
}
