package sasl_test

import (
	"context"
	"encoding/binary"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/actors/serve/sasl"
	"chronik/actors/serve/sasl/oauth"
	"chronik/actors/serve/sasl/oauth/oauthtest"
	"chronik/cluster/metafsm"
	"chronik/internal/tier"
	"chronik/protocol/scram"
)

// tokenListener accepts OAUTHBEARER and PLAIN. Its clock starts at second 1.
type tokenListener struct {
	*house
	issuer  *oauthtest.Issuer
	budget  *conn.Budget
	metrics *prometheus.Registry
}

func listenForTokens(t *testing.T, lifetime time.Duration, down bool) tokenListener {
	t.Helper()
	l := tokenListener{&house{t: t, machine: metafsm.New()}, oauthtest.New(false), conn.NewBudget(1<<20, 100), prometheus.NewRegistry()}
	t.Cleanup(l.issuer.Close)
	l.issuer.Down.Store(down)
	tokens, err := oauth.New(l.issuer.Config(), oauth.Options{Now: l.now, LoadPause: time.Millisecond, LoadTimeout: tier.Timeout})
	require.NoError(t, err)
	t.Cleanup(tokens.Close)
	gate := sasl.New(sasl.Options{
		Next: answered{l.house}, Image: l.machine.Image, Mechanisms: []string{oauth.Mechanism, sasl.Plain}, Tokens: tokens,
		Lifetime: lifetime, FailureDelay: time.Millisecond, Now: l.now,
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := conn.NewServer(conn.Options{Login: true}, ln, gate, l.budget, conn.NewMetrics(l.metrics))
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		s.Stop()
		require.NoError(t, <-served)
		require.NoError(t, s.Wait(context.Background()))
		require.Zero(t, l.budget.InUse())
	})
	l.addr = ln.Addr().String()
	return l
}

// token returns a token that expires after ttl on the listener's clock.
func (l tokenListener) token(subject string, ttl time.Duration, padding int) string {
	return l.issuer.Token(subject, oauthtest.Claims{"iat": nil, "exp": l.now().Add(ttl).Unix(), "groups": strings.Repeat("g", padding)})
}

func bearerMessage(token string) []byte { return []byte("n,,\x01auth=Bearer " + token + "\x01\x01") }

func (g guest) bearer(token string) *kmsg.SASLAuthenticateResponse {
	g.t.Helper()
	require.Nil(g.t, g.handshake(oauth.Mechanism))
	return g.token(bearerMessage(token))
}

// accepted authenticates and returns the session's lifetime.
func (g guest) accepted(token string) time.Duration {
	g.t.Helper()
	resp := g.bearer(token)
	require.Zero(g.t, resp.ErrorCode)
	require.Empty(g.t, resp.SASLAuthBytes)
	return time.Duration(resp.SessionLifetimeMillis) * time.Millisecond
}

// rejected expects both rounds of a failure.
func (g guest) rejected(token string) {
	g.t.Helper()
	resp := g.bearer(token)
	require.Zero(g.t, resp.ErrorCode)
	require.JSONEq(g.t, `{"status":"invalid_token"}`, string(resp.SASLAuthBytes))
	require.Equal(g.t, kerr.SaslAuthenticationFailed.Code, g.token([]byte{1}).ErrorCode)
	g.hungUp()
}

func TestBearerIsOfferedOnlyWithAVerifier(t *testing.T) {
	t.Parallel()
	resp := ask[*kmsg.SASLHandshakeResponse](open(t, 0).guest(), handshake(1, oauth.Mechanism))
	require.Equal(t, kerr.UnsupportedSaslMechanism.Code, resp.ErrorCode)
	require.NotContains(t, resp.SupportedMechanisms, oauth.Mechanism)
}

func TestBearerRejectionTakesTwoRounds(t *testing.T) {
	t.Parallel()
	l := listenForTokens(t, 0, false)
	for _, token := range l.issuer.Invalid("alice") {
		l.guest().rejected(token)
	}
	l.guest().rejected(l.token("alice", -time.Minute, 0))

	g := l.guest()
	g.bearer("invalid")
	require.Equal(t, kerr.SaslAuthenticationFailed.Code, g.token(bearerMessage(l.token("alice", time.Hour, 0))).ErrorCode, "there is no second attempt")
	g = l.guest()
	g.bearer("invalid")
	require.False(t, g.served())

	for _, message := range []string{"n,,", "n,a=bob,\x01auth=Bearer " + l.token("alice", time.Hour, 0) + "\x01\x01"} {
		g = l.guest()
		require.Nil(t, g.handshake(oauth.Mechanism))
		require.Equal(t, kerr.SaslAuthenticationFailed.Code, g.token([]byte(message)).ErrorCode)
	}
	require.Zero(t, l.inside.Load())
}

// Goal: a client that disconnects at the challenge, as franz-go does, counts as a failure.
func TestBearerRejectionCountsWithoutAcknowledgement(t *testing.T) {
	t.Parallel()
	l := listenForTokens(t, 0, false)
	g := l.guest()
	g.bearer("invalid")
	g.Close()
	require.Eventually(t, func() bool {
		families, _ := l.metrics.Gather()
		for _, f := range families {
			if f.GetName() == "chronik_conn_failed_logins_total" {
				return f.GetMetric()[0].GetCounter().GetValue() == 1
			}
		}
		return false
	}, tier.Timeout, time.Millisecond)
}

func TestBearerTokenSizes(t *testing.T) {
	t.Parallel()
	l := listenForTokens(t, 0, false)
	padding := (oauth.TokenBytesMax - len(l.token("alice", time.Hour, 0))) * 3 / 4
	longest := l.token("alice", time.Hour, padding)
	require.InDelta(t, oauth.TokenBytesMax, len(longest), 2)
	g := l.guest()
	g.accepted(longest)
	require.True(t, g.served())
	l.passed.Add(int64(time.Minute))
	g.rejected(l.token("alice", time.Hour, 100<<10))
	l.guest().rejected(l.token("alice", time.Hour, padding+3))
	l.guest().rejected(strings.Repeat("t", 500<<10))

	for _, c := range []struct {
		handshake bool
		size      uint32
	}{{true, 512<<10 + 1}, {false, 16<<10 + 1}} {
		g = l.guest()
		if c.handshake {
			require.Nil(t, g.handshake(oauth.Mechanism))
		}
		_, err := g.Write(binary.BigEndian.AppendUint32(nil, c.size))
		require.NoError(t, err)
		g.hungUp()
	}
}

func TestBearerSessionLifetime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ limit, ttl, want time.Duration }{
		{0, time.Hour, time.Hour},
		{time.Minute, time.Hour, time.Minute},
		{time.Hour, time.Minute, time.Minute},
		{0, -10 * time.Second, time.Millisecond}, // expired within the clock skew
		{0, 200 * 365 * 24 * time.Hour, 365 * 24 * time.Hour},
	} {
		l := listenForTokens(t, c.limit, false)
		g := l.guest()
		require.Equal(t, c.want, g.accepted(l.token("alice", c.ttl, 0)))
		l.passed.Add(int64(c.want))
		require.True(t, g.served())
		l.passed.Add(1)
		require.False(t, g.served())
	}
}

func TestBearerReauthentication(t *testing.T) {
	t.Parallel()
	l := listenForTokens(t, 0, false)
	g, old := l.guest(), l.token("alice", time.Minute, 0)
	g.accepted(old)
	require.Equal(t, kerr.IllegalSaslState, g.handshake(oauth.Mechanism), "at most once a second")
	l.passed.Add(int64(59 * time.Second))
	require.Equal(t, time.Second, g.accepted(old), "the old token is valid until it expires")
	l.passed.Add(int64(900 * time.Millisecond))
	require.Equal(t, 100*time.Millisecond, g.accepted(old), "a short session is renewed sooner")
	l.passed.Add(int64(time.Minute + 100*time.Millisecond))
	l.issuer.Rotate()
	require.Equal(t, time.Hour, g.accepted(l.token("alice", time.Hour, 0)))
	require.True(t, g.served())
	l.passed.Add(int64(time.Minute))
	require.Equal(t, kerr.SaslAuthenticationFailed.Code, g.bearer(l.token("bob", time.Hour, 0)).ErrorCode)
	g.hungUp()
}

// Goal: the check that disconnects deleted users spares a token's principal, which is no SCRAM user.
func TestBearerSessionNeedsNoSCRAMUser(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	l := listenForTokens(t, 0, false)
	l.apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n", ReplicaID: 1}}})
	l.apply(&metafsm.RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: metafsm.MaxLevel, ID: 1})
	l.apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
	l.add("alice", "secret")
	byToken, byPassword := l.guest(), l.guest()
	byToken.accepted(l.token("alice", time.Hour, 0))
	require.Nil(t, byPassword.handshake(sasl.Plain))
	require.Zero(t, byPassword.prove(mechanisms("alice", "secret")[0]).ErrorCode)
	l.apply(&metafsm.SetCredentials{Delete: []metafsm.CredentialKey{{User: "alice", Mechanism: scram.SHA256}, {User: "alice", Mechanism: scram.SHA512}}})
	byPassword.hungUp()
	require.True(t, byToken.served())
}

// Goal: while the keys cannot be loaded, clients get no error that they take as final.
func TestBearerWithoutKeysClosesTheConnection(t *testing.T) {
	t.Parallel()
	l := listenForTokens(t, 0, true)
	g, req := l.guest(), kmsg.NewPtrSASLAuthenticateRequest()
	require.Nil(t, g.handshake(oauth.Mechanism))
	req.SASLAuthBytes = bearerMessage(l.token("alice", time.Hour, 0))
	g.send(req)
	g.hungUp()
	l.issuer.Down.Store(false)
	l.guest().accepted(l.token("alice", time.Hour, 0))
}

// Goal: SaslHandshake 0 works too, whose messages have no request header.
func TestBearerWithBareFrames(t *testing.T) {
	t.Parallel()
	l := listenForTokens(t, 0, false)
	for token, want := range map[string]string{l.token("alice", time.Hour, 20<<10): "", l.token("alice", time.Hour, 100<<10): oauth.Rejection} {
		g, message := l.guest(), bearerMessage(token)
		require.Zero(t, ask[*kmsg.SASLHandshakeResponse](g, handshake(0, oauth.Mechanism)).ErrorCode)
		_, err := g.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
		require.NoError(t, err)
		answer, err := g.frame()
		require.NoError(t, err)
		require.Equal(t, want, string(answer))
		require.Equal(t, want == "", g.served())
	}
}
