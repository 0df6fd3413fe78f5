package sasl

import (
	"errors"
	"time"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/sasl/oauth"
)

const (
	// bearerFrameBytes is the longest OAUTHBEARER request that is read in full: the longest token,
	// plus the request header and extensions.
	bearerFrameBytes = oauth.TokenBytesMax + 4<<10
	// shortSession is the lifetime below which a client with a token may re-authenticate as often
	// as it likes. Clients reuse a token until a timer of their own renews it, so their sessions
	// get shorter and shorter, and they take ILLEGAL_SASL_STATE as final.
	shortSession = 10 * time.Second
	// sessionMax keeps the lifetime of a token that hardly expires within clients' arithmetic.
	sessionMax = 365 * 24 * time.Hour
)

// invalidToken is a failure that OAUTHBEARER reports in two rounds: first as a challenge, then as
// the response to the client's acknowledgement.
type invalidToken struct{ error }

// bearer verifies the token in an OAUTHBEARER message.
func (g *Gate) bearer(r *conn.Request, message []byte) (identity, error) {
	if r.Cut {
		return identity{}, invalidToken{oauth.ErrTooLong}
	}
	authzID, token, err := oauth.ParseMessage(message)
	if err != nil {
		return identity{}, err
	}
	id, err := g.opts.Tokens.Verify(r.Conn.Context(), token)
	switch {
	case errors.Is(err, oauth.ErrUnavailable):
		return identity{}, err
	case err != nil:
		return identity{}, invalidToken{err}
	case authzID != "" && authzID != id.Subject && authzID != id.Principal:
		return identity{}, errors.New("the authorization id differs from the token's principal")
	}
	// A token cannot be revoked: the session ends when it expires.
	return identity{user: id.Principal, expires: id.Expires, revoked: func() error { return nil }}, nil
}

// lifetimeOf returns the duration of a session that begins now, 0 if it is unlimited. A token that
// has expired within the clock skew gets 1 ms, because clients read 0 as unlimited.
func (g *Gate) lifetimeOf(id identity, now time.Time) time.Duration {
	if id.expires.IsZero() {
		return g.opts.Lifetime
	}
	left := min(max(id.expires.Sub(now), time.Millisecond), sessionMax)
	if g.opts.Lifetime > 0 {
		return min(left, g.opts.Lifetime)
	}
	return left
}

// hasShortToken reports whether the session is exempt from the limit on re-authentications.
func (s *session) hasShortToken() bool {
	return s.by == oauth.Mechanism && s.expires.Sub(s.since) < shortSession
}

// rejectToken handles a failed OAUTHBEARER exchange.
func (g *Gate) rejectToken(s *session, r *conn.Request, reason error) error {
	g.opts.Audit.Authenticated(audit.Authentication{Via: audit.ViaSASL, Mechanism: oauth.Mechanism, From: r.Conn.RemoteAddr().String(), Err: reason})
	if errors.Is(reason, oauth.ErrUnavailable) {
		// Clients retry after a closed connection, but not after SASL_AUTHENTICATION_FAILED.
		g.Hold(r.Conn.Context())
		return &conn.RefusalError{Err: reason}
	}
	if _, ok := errors.AsType[invalidToken](reason); !ok {
		return g.fail(s, r, reason)
	}
	s.rejected = reason
	r.Conn.Failing(reason)
	return answerToken(s, r, []byte(oauth.Rejection), 0)
}

// failureMessage is what a client is told. It reveals neither which users exist nor which issuer
// and audience the node expects.
func failureMessage(mechanism string) string {
	if mechanism == oauth.Mechanism {
		return "Authentication failed: " + oauth.Rejection + ". The broker's log names the reason."
	}
	return "Authentication failed: invalid user name or password, or the user has no credential for " + mechanism + "."
}
