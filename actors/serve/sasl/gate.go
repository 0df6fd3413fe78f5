package sasl

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/sasl/oauth"
	"chronik/cluster/metafsm"
	"chronik/protocol"
	"chronik/protocol/scram"
)

// Plain is the mechanism in which clients send their password.
const Plain = "PLAIN"

// Mechanisms returns the names of the mechanisms that use a password.
func Mechanisms() []string {
	return []string{Plain, scram.SHA256.String(), scram.SHA512.String()}
}

// Options configure a [Gate].
type Options struct {
	// Next serves authenticated clients, and ApiVersions before authentication.
	Next conn.Handler
	// Image returns the metadata with the users.
	Image func() *metafsm.Image
	// Mechanisms are those that clients may use.
	Mechanisms []string
	// Tokens verifies the tokens of OAUTHBEARER. If it is nil, that mechanism is not offered.
	Tokens *oauth.Verifier
	// Lifetime is the time until a client must re-authenticate; 0 means never.
	Lifetime time.Duration
	// FailureDelay is the minimum delay of a rejection. 0 means 100 ms.
	FailureDelay time.Duration
	// Audit receives successful and failed authentications. It may be nil.
	Audit *audit.Log
	// Now returns the current time; nil means time.Now.
	Now func() time.Time
}

// Gate is the handler of SASL listeners.
type Gate struct {
	opts     Options
	hasher   *hasher
	refusals refusals
}

var _ conn.Handler = (*Gate)(nil)

// New returns a gate.
func New(opts Options) *Gate {
	opts.FailureDelay = cmp.Or(opts.FailureDelay, 100*time.Millisecond)
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Tokens == nil {
		opts.Mechanisms = slices.DeleteFunc(slices.Clone(opts.Mechanisms), func(m string) bool { return m == oauth.Mechanism })
	}
	return &Gate{opts: opts, hasher: newHasher()}
}

// stage is the state of a connection's SASL exchange.
type stage uint8

const (
	initial stage = iota // expects ApiVersions or SaslHandshake
	awaitsHandshake
	authenticating
	authenticated
)

// session is the state of a connection.
type session struct {
	stage     stage
	bare      bool // tokens have no request header, as after SaslHandshake v0
	mechanism string
	exchange  *scramExchange // in flight; nil before the first message
	rejected  error          // why the token was rejected, until the client acknowledges that

	// Set by the first authentication. Re-authentication must use the same user and mechanism.
	user, by string
	since    time.Time
	expires  time.Time // zero: never
	// identity is the result of the latest authentication. The server's watchdog reads it.
	identity atomic.Pointer[identity]
}

// identity is the result of a successful authentication.
type identity struct {
	user string
	// expires is when the credential expires; zero if it does not.
	expires time.Time
	// revoked returns an error once the connection must be closed. It is called periodically, by
	// one goroutine at a time.
	revoked func() error
}

// errState closes a connection whose request does not fit its stage.
func errState(r *conn.Request) error {
	return &conn.ProtocolError{Err: fmt.Errorf("%v is not allowed at this stage of SASL authentication", r.Header.Key)}
}

// Serve implements conn.Handler.
func (g *Gate) Serve(r *conn.Request) error {
	s, ok := r.Conn.Session.(*session)
	if !ok {
		s = &session{}
		r.Conn.Session = s
	}
	if s.stage == authenticated && s.expires.IsZero() {
		return g.opts.Next.Serve(r)
	}
	return g.serve(s, r)
}

func (g *Gate) serve(s *session, r *conn.Request) error {
	key := r.Header.Key
	switch s.stage {
	case authenticated:
		if key == protocol.SaslHandshake {
			return g.handshake(s, r)
		}
		if g.opts.Now().After(s.expires) {
			return &conn.RefusalError{Err: fmt.Errorf("the session of user %s has expired", s.user)}
		}
		return g.opts.Next.Serve(r)
	case initial, awaitsHandshake:
		switch {
		case key == protocol.SaslHandshake:
			return g.handshake(s, r)
		case key == protocol.ApiVersions && s.stage == initial:
			if r.Header.Version <= protocol.ApiVersionsMax {
				s.stage = awaitsHandshake // after an unsupported version, the client retries with a supported one
			}
			return g.opts.Next.Serve(r)
		}
	case authenticating:
		if key == protocol.SaslAuthenticate {
			return g.authenticate(s, r)
		}
		if key == protocol.SaslHandshake {
			r.Conn.Refuse(errState(r))
			return g.answerHandshake(r, kerr.IllegalSaslState)
		}
		if resp := outOfOrder(r); resp != nil {
			r.Conn.Refuse(errState(r))
			return respond(r, resp)
		}
	}
	return errState(r)
}

// outOfOrder returns the response to a request that interrupts authentication. It is nil unless the
// response has a top-level error code, because requests of unauthenticated clients are not decoded.
func outOfOrder(r *conn.Request) kmsg.Response {
	req := kmsg.RequestForKey(int16(r.Header.Key))
	if req == nil || r.Header.Version < 0 || r.Header.Version > req.MaxVersion() {
		return nil
	}
	req.SetVersion(r.Header.Version)
	resp := req.ResponseKind()
	fine := resp.AppendTo(nil)
	if code := reflect.ValueOf(resp).Elem().FieldByName("ErrorCode"); code.IsValid() {
		code.SetInt(int64(kerr.IllegalSaslState.Code))
	}
	if bytes.Equal(fine, resp.AppendTo(nil)) {
		return nil // this version has no such field
	}
	return resp
}

// reauthPause is the minimum time between two authentications of a connection.
const reauthPause = time.Second

// handshake serves SaslHandshake 0-1: the client chooses a mechanism.
func (g *Gate) handshake(s *session, r *conn.Request) error {
	req, err := decode[*kmsg.SASLHandshakeRequest](r)
	if err != nil {
		return err
	}
	if s.stage == authenticated && g.opts.Now().Sub(s.since) < reauthPause && !s.hasShortToken() {
		return g.answerHandshake(r, kerr.IllegalSaslState)
	}
	if !slices.Contains(g.opts.Mechanisms, req.Mechanism) {
		reason := fmt.Errorf("mechanism %q is not enabled", req.Mechanism)
		g.record(r, req.Mechanism, s.user, reason)
		r.Conn.Refuse(reason)
		return g.answerHandshake(r, kerr.UnsupportedSaslMechanism)
	}
	s.stage, s.mechanism, s.exchange, s.bare = authenticating, req.Mechanism, nil, r.Header.Version == 0
	r.Conn.ReadBare(s.bare)
	if s.mechanism == oauth.Mechanism {
		r.Conn.ExpectToken(bearerFrameBytes)
	}
	return g.answerHandshake(r, nil)
}

func (g *Gate) answerHandshake(r *conn.Request, e *kerr.Error) error {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.SupportedMechanisms = g.opts.Mechanisms
	if e != nil {
		resp.ErrorCode = e.Code
	}
	return respond(r, resp)
}

func decode[T kmsg.Request](r *conn.Request) (req T, err error) {
	if r.Header.Version < 0 || r.Header.Version > req.MaxVersion() {
		return req, r.UnsupportedVersion(0, req.MaxVersion())
	}
	decoded, err := protocol.DecodeRequest(r.Header.Key, r.Header.Version, r.Body)
	if err != nil {
		return req, &conn.ProtocolError{Err: err}
	}
	return decoded.(T), nil
}

func respond(r *conn.Request, resp kmsg.Response) error {
	resp.SetVersion(r.Header.Version)
	r.Respond(protocol.AppendResponseFrame(r.Scratch(), r.Header.CorrelationID, resp))
	return nil
}

// authenticate serves SaslAuthenticate 0-2 and tokens without a request header.
func (g *Gate) authenticate(s *session, r *conn.Request) error {
	token := r.Body
	if !s.bare && !r.Cut {
		req, err := decode[*kmsg.SASLAuthenticateRequest](r)
		if err != nil {
			return err
		}
		token = req.SASLAuthBytes
	}
	if s.by != "" && s.by != s.mechanism {
		reason := fmt.Errorf("user %s tried to re-authenticate with a different mechanism", s.user)
		g.record(r, s.mechanism, s.user, reason)
		return &conn.RefusalError{Err: reason}
	}
	r.Conn.ExpectToken(0)
	if s.rejected != nil {
		return g.fail(s, r, s.rejected)
	}
	answer, id, err := g.step(s, r, token)
	user := id.user
	if err == nil && user != "" && s.user != "" && user != s.user {
		err = fmt.Errorf("user %s tried to re-authenticate as user %s", s.user, user)
	}
	if err != nil && s.mechanism == oauth.Mechanism {
		return g.rejectToken(s, r, err)
	}
	if err != nil {
		g.record(r, s.mechanism, s.claimedUser(token), err)
		return g.fail(s, r, fmt.Errorf("%s authentication: %w", s.mechanism, err))
	}
	var lifetime time.Duration
	if user != "" {
		lifetime = g.admit(s, r.Conn, id)
		g.record(r, s.mechanism, user, nil)
	}
	return answerToken(s, r, answer, lifetime)
}

// answerToken sends the server's message of a SASL round.
func answerToken(s *session, r *conn.Request, answer []byte, lifetime time.Duration) error {
	if s.bare {
		frame, start := protocol.BeginFrame(r.Scratch())
		frame = append(frame, answer...)
		protocol.EndFrame(frame, start)
		r.Respond(frame)
		return nil
	}
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.SASLAuthBytes, resp.SessionLifetimeMillis = answer, lifetime.Milliseconds()
	return respond(r, resp)
}

// admit starts a session and returns its lifetime, 0 if it is unlimited.
func (g *Gate) admit(s *session, c *conn.Conn, id identity) time.Duration {
	first := s.user == ""
	s.stage, s.user, s.by, s.since, s.exchange = authenticated, id.user, s.mechanism, g.opts.Now(), nil
	lifetime := g.lifetimeOf(id, s.since)
	if lifetime > 0 {
		s.expires = s.since.Add(lifetime)
	}
	c.ReadBare(false)
	s.identity.Store(&id)
	if first {
		c.Admit(id.user, func() error { return s.identity.Load().revoked() })
	}
	return lifetime
}

// record adds an authentication to the audit log. reason is nil if it succeeded.
func (g *Gate) record(r *conn.Request, mechanism, user string, reason error) {
	if g.opts.Audit != nil {
		g.opts.Audit.Authenticated(audit.Authentication{Via: audit.ViaSASL, Mechanism: mechanism, Principal: user, From: r.Conn.RemoteAddr().String(), Err: reason})
	}
}

// claimedUser returns the user name of a failed PLAIN or SCRAM exchange, or "" if it had none.
func (s *session) claimedUser(token []byte) string {
	if s.exchange != nil {
		return s.exchange.User
	}
	if parts := bytes.SplitN(token, []byte{0}, 4); s.mechanism == Plain && len(parts) == 3 {
		return string(parts[1])
	}
	return ""
}

// fail responds with SASL_AUTHENTICATION_FAILED after a delay and closes the connection.
func (g *Gate) fail(s *session, r *conn.Request, reason error) error {
	g.Hold(r.Conn.Context())
	if s.bare {
		return &conn.RefusalError{Err: reason}
	}
	r.Conn.Refuse(reason)
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
	resp.ErrorMessage = new(failureMessage(s.mechanism))
	return respond(r, resp)
}

// step processes one token of the client and returns the response. The identity's user is empty
// until the exchange is complete.
func (g *Gate) step(s *session, r *conn.Request, token []byte) (answer []byte, id identity, err error) {
	if s.mechanism == oauth.Mechanism {
		id, err = g.bearer(r, token)
		return []byte{}, id, err
	}
	if s.mechanism == Plain {
		id, err = g.plain(r, token)
		return []byte{}, id, err
	}
	if s.exchange != nil {
		return g.finishSCRAM(s.exchange, token)
	}
	answer, s.exchange, err = g.beginSCRAM(s.mechanism, token)
	return answer, identity{}, err
}
