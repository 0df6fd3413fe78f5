package sasl_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	clientsasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	client "github.com/twmb/franz-go/pkg/sasl/scram"

	"chronik/actors/serve/conn"
	"chronik/actors/serve/sasl"
	"chronik/cluster/metafsm"
	"chronik/internal/tier"
	"chronik/protocol"
	"chronik/protocol/scram"
)

// house is a listener that asks for a login, with users of its own.
type house struct {
	passed  atomic.Int64 // nanoseconds
	inside  atomic.Int64 // requests that have passed the gate, apart from ApiVersions
	t       testing.TB
	addr    string
	machine *metafsm.Machine
	index   uint64
}

// answered serves who is in: any request is answered by its correlation id alone.
type answered struct{ h *house }

func (a answered) Serve(r *conn.Request) error {
	if r.Header.Key != protocol.ApiVersions {
		a.h.inside.Add(1)
	}
	b := binary.BigEndian.AppendUint32(r.Scratch(), 4)
	r.Respond(binary.BigEndian.AppendUint32(b, uint32(r.Header.CorrelationID)))
	return nil
}

func open(t testing.TB, lifetime time.Duration) *house {
	t.Helper()
	h := &house{t: t, machine: metafsm.New()}
	h.apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n", ReplicaID: 1}}})
	h.apply(&metafsm.RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: metafsm.MaxLevel, ID: 1})
	h.apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
	gate := sasl.New(sasl.Options{Next: answered{h}, Image: h.machine.Image, Mechanisms: sasl.Mechanisms(), Lifetime: lifetime, FailureDelay: time.Millisecond, Now: h.now})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := conn.NewServer(conn.Options{Login: true}, ln, gate, conn.NewBudget(1<<20, 2000), conn.NewMetrics(prometheus.NewRegistry()))
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		s.Stop()
		require.NoError(t, <-served)
		require.NoError(t, s.Wait(context.Background()))
	})
	h.addr = ln.Addr().String()
	h.add("alice", "secret")
	return h
}

// now is a time that passes only when a test says so.
func (h *house) now() time.Time { return time.Unix(1, h.passed.Load()) }

func (h *house) apply(c metafsm.Command) {
	h.t.Helper()
	b, err := metafsm.Encode(c)
	require.NoError(h.t, err)
	h.index++
	res := h.machine.Apply(h.index, b)
	require.Zero(h.t, res.Code, res.Message)
}

func (h *house) add(user, password string) {
	h.t.Helper()
	c := &metafsm.SetCredentials{Seed: "seed"}
	for _, m := range scram.Mechanisms() {
		salted, err := m.Salted(password, []byte("salt"), scram.MinIterations)
		require.NoError(h.t, err)
		keys := m.KeysOf(salted, []byte("salt"), scram.MinIterations)
		c.Set = append(c.Set, metafsm.NewCredential(user, &keys))
	}
	h.apply(c)
}

// guest is a client that does as it likes.
type guest struct {
	net.Conn
	t testing.TB
}

func (h *house) guest() guest {
	h.t.Helper()
	nc, err := net.Dial("tcp", h.addr)
	require.NoError(h.t, err)
	h.t.Cleanup(func() { nc.Close() })
	require.NoError(h.t, nc.SetDeadline(time.Now().Add(time.Minute)))
	return guest{nc, h.t}
}

func (g guest) send(req kmsg.Request) {
	g.t.Helper()
	_, err := g.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("guest")).AppendRequest(nil, req, 7))
	require.NoError(g.t, err)
}

// frame reads what follows a size.
func (g guest) frame() ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(g, size[:]); err != nil {
		return nil, err
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(g, b)
	return b, err
}

func ask[T kmsg.Response](g guest, req kmsg.Request) T {
	g.t.Helper()
	g.send(req)
	b, err := g.frame()
	require.NoError(g.t, err)
	resp := req.ResponseKind()
	b = b[4:]
	if resp.IsFlexible() {
		b = b[1:]
	}
	require.NoError(g.t, resp.ReadFrom(b))
	return resp.(T)
}

func handshake(version int16, mechanism string) kmsg.Request {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Version, req.Mechanism = version, mechanism
	return req
}

func (g guest) handshake(mechanism string) *kerr.Error {
	g.t.Helper()
	return kerr.TypedErrorForCode(ask[*kmsg.SASLHandshakeResponse](g, handshake(1, mechanism)).ErrorCode)
}

func (g guest) token(b []byte) *kmsg.SASLAuthenticateResponse {
	g.t.Helper()
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.Version, req.SASLAuthBytes = 2, b
	return ask[*kmsg.SASLAuthenticateResponse](g, req)
}

// prove goes through all rounds of a mechanism.
func (g guest) prove(m clientsasl.Mechanism) *kmsg.SASLAuthenticateResponse {
	g.t.Helper()
	session, token, err := m.Authenticate(g.t.Context(), "")
	require.NoError(g.t, err)
	for {
		resp := g.token(token)
		if resp.ErrorCode != 0 {
			return resp
		}
		done, next, err := session.Challenge(resp.SASLAuthBytes)
		require.NoError(g.t, err)
		if done {
			return resp
		}
		token = next
	}
}

// served tells if the guest is in.
func (g guest) served() bool {
	g.t.Helper()
	g.send(kmsg.NewPtrMetadataRequest())
	b, err := g.frame()
	return err == nil && binary.BigEndian.Uint32(b) == 7
}

func (g guest) hungUp() {
	g.t.Helper()
	n, err := g.Read(make([]byte, 1))
	require.Zero(g.t, n)
	require.Error(g.t, err)
	require.False(g.t, errors.Is(err, os.ErrDeadlineExceeded), "the connection stays open")
}

func mechanisms(user, password string) []clientsasl.Mechanism {
	auth := client.Auth{User: user, Pass: password}
	return []clientsasl.Mechanism{plain.Auth{User: user, Pass: password}.AsMechanism(), auth.AsSha256Mechanism(), auth.AsSha512Mechanism()}
}

// Goal: the order of a login is Kafka's, and what breaks it is answered as Kafka answers it, or by
// the end of the connection.
func TestOrderOfALogin(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	for _, m := range mechanisms("alice", "secret") {
		g := h.guest()
		g.send(kmsg.NewPtrApiVersionsRequest())
		_, err := g.frame()
		require.NoError(t, err)
		require.Nil(t, g.handshake(m.Name()))
		require.Zero(t, g.prove(m).ErrorCode, m.Name())
		require.True(t, g.served())
	}
	g := h.guest()
	require.False(t, g.served(), "nothing is served before")
	g = h.guest()
	g.send(kmsg.NewPtrApiVersionsRequest())
	g.frame()
	g.send(kmsg.NewPtrApiVersionsRequest())
	g.hungUp()
	g = h.guest()
	require.Equal(t, kerr.UnsupportedSaslMechanism, g.handshake("GSSAPI"))
	g.hungUp()
	g = h.guest()
	require.Nil(t, g.handshake("PLAIN"))
	require.Equal(t, kerr.IllegalSaslState, g.handshake("PLAIN"))
	g.hungUp()
	g = h.guest()
	require.Nil(t, g.handshake("PLAIN"))
	require.False(t, g.served())
	g = h.guest()
	require.Nil(t, g.handshake("PLAIN"))
	require.Equal(t, kerr.IllegalSaslState.Code, ask[*kmsg.ListGroupsResponse](g, kmsg.NewPtrListGroupsRequest()).ErrorCode)
	g.hungUp()
	g = h.guest()
	_, err := g.Write([]byte{0, 0, 0x40, 1}) // a request of 16 KiB and one byte
	require.NoError(t, err)
	g.hungUp()
}

// Goal: wrong passwords and users that do not exist are answered alike, with the final error of
// Kafka, and end the connection.
func TestWrongPasswordsAndUnknownUsersLookAlike(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	for i, wrong := range mechanisms("alice", "Secret") {
		var answers []string
		for _, m := range []clientsasl.Mechanism{wrong, mechanisms("nobody", "secret")[i]} {
			g := h.guest()
			require.Nil(t, g.handshake(m.Name()))
			resp := g.prove(m)
			require.Equal(t, kerr.SaslAuthenticationFailed.Code, resp.ErrorCode)
			answers = append(answers, *resp.ErrorMessage)
			g.hungUp()
		}
		require.Equal(t, answers[0], answers[1])
	}
	challenge := func() string {
		g := h.guest()
		require.Nil(t, g.handshake("SCRAM-SHA-256"))
		answer := string(g.token([]byte("n,,n=nobody,r=x")).SASLAuthBytes)
		return answer[strings.Index(answer, ",s="):]
	}
	require.Equal(t, challenge(), challenge(), "who does not exist has the same salt each time")
	for _, malformed := range []string{"", "alice", "\x00alice\x00", "\x00\x00secret", "bob\x00alice\x00secret", "\x00alice\x00secret\x00"} {
		g := h.guest()
		require.Nil(t, g.handshake("PLAIN"))
		require.Equal(t, kerr.SaslAuthenticationFailed.Code, g.token([]byte(malformed)).ErrorCode, "%q", malformed)
	}
}

// Goal: the proof of one login is good for no other.
func TestLoginsCannotBeReplayed(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	for _, m := range mechanisms("alice", "secret")[1:] {
		g := h.guest()
		require.Nil(t, g.handshake(m.Name()))
		session, first, err := m.Authenticate(t.Context(), "")
		require.NoError(t, err)
		_, proof, err := session.Challenge(g.token(first).SASLAuthBytes)
		require.NoError(t, err)
		require.Zero(t, g.token(proof).ErrorCode)

		g = h.guest()
		require.Nil(t, g.handshake(m.Name()))
		require.Zero(t, g.token(first).ErrorCode)
		require.Equal(t, kerr.SaslAuthenticationFailed.Code, g.token(proof).ErrorCode)
		g.hungUp()
	}
}

// Goal: whatever somebody sends who does not know a password, nothing of it is served, nothing that
// is kept of passwords is told, and the connection ends with the client's.
func FuzzLogin(f *testing.F) {
	h := open(f, 0)
	h.add("bob", rand.Text())
	h.apply(&metafsm.SetCredentials{Delete: []metafsm.CredentialKey{{User: "alice", Mechanism: scram.SHA256}, {User: "alice", Mechanism: scram.SHA512}}})
	frames := func(requests ...kmsg.Request) (all []byte) {
		for _, req := range append(requests, kmsg.NewPtrMetadataRequest()) {
			all = append(all, kmsg.NewRequestFormatter().AppendRequest(nil, req, 7)...)
		}
		return all
	}
	token := func(s string) kmsg.Request {
		return &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(s)}
	}
	f.Add(frames(kmsg.NewPtrApiVersionsRequest(), handshake(1, "PLAIN"), token("\x00bob\x00guess")))
	f.Add(frames(handshake(1, "SCRAM-SHA-256"), token("n,,n=bob,r=x"), token("c=biws,r=x,p=AAAA")))
	f.Add(frames(handshake(1, "SCRAM-SHA-512"), token("n,a=bob,n=bob,r=x,tokenauth=true"), handshake(0, "PLAIN")))
	f.Add(append(kmsg.NewRequestFormatter().AppendRequest(nil, handshake(0, "PLAIN"), 7), "\x00\x00\x00\x06\x00bob\x00x"...))
	f.Fuzz(func(t *testing.T, sent []byte) {
		nc, err := net.Dial("tcp", h.addr)
		require.NoError(t, err)
		defer nc.Close()
		require.NoError(t, nc.SetDeadline(time.Now().Add(time.Minute)))
		nc.Write(sent) // the node may have hung up
		nc.(*net.TCPConn).CloseWrite()
		told, err := io.ReadAll(nc)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Zero(t, h.inside.Load())
		for _, m := range scram.Mechanisms() {
			keys := h.machine.Image().Credential("bob", m).Keys()
			for _, secret := range [][]byte{keys.StoredKey, keys.Server} {
				require.NotContains(t, string(told), string(secret))
				require.NotContains(t, string(told), base64.StdEncoding.EncodeToString(secret))
			}
		}
	})
}

// Goal: old clients send tokens without requests around them, and have no answer when they fail.
func TestBareTokens(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	for password, right := range map[string]bool{"secret": true, "wrong": false} {
		g := h.guest()
		require.Zero(t, ask[*kmsg.SASLHandshakeResponse](g, handshake(0, "PLAIN")).ErrorCode)
		token := "\x00alice\x00" + password
		_, err := g.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...))
		require.NoError(t, err)
		if !right {
			g.hungUp()
			continue
		}
		answer, err := g.frame()
		require.NoError(t, err)
		require.Empty(t, answer)
		require.True(t, g.served())
	}
}

// Goal: a login that ends can be renewed on the connection by the same user and mechanism, not
// by others and not at once, and who does not renew it is out.
func TestLoginsAreRenewed(t *testing.T) {
	t.Parallel()
	const lifetime = 3 * time.Second
	h := open(t, lifetime)
	h.add("bob", "secret")
	enter := func() guest {
		g := h.guest()
		require.Nil(t, g.handshake("PLAIN"))
		require.Equal(t, lifetime.Milliseconds(), g.prove(mechanisms("alice", "secret")[0]).SessionLifetimeMillis)
		require.Equal(t, kerr.IllegalSaslState, g.handshake("PLAIN"), "not within a second")
		require.True(t, g.served())
		return g
	}
	stays, bob, other, late := enter(), enter(), enter(), enter()
	h.passed.Store(int64(1100 * time.Millisecond))
	require.Nil(t, stays.handshake("PLAIN"))
	require.Zero(t, stays.prove(mechanisms("alice", "secret")[0]).ErrorCode)
	require.True(t, stays.served())
	require.Nil(t, bob.handshake("PLAIN"))
	require.Equal(t, kerr.SaslAuthenticationFailed.Code, bob.prove(mechanisms("bob", "secret")[0]).ErrorCode)
	require.Nil(t, other.handshake("SCRAM-SHA-256"))
	other.send(kmsg.NewPtrSASLAuthenticateRequest())
	other.hungUp()
	h.passed.Store(int64(1100*time.Millisecond + lifetime))
	require.False(t, late.served())
}

// Goal: connections of a deleted user end, those of others do not.
func TestDeletedUsersAreOut(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	h.add("bob", "secret")
	var guests []guest
	for _, user := range []string{"alice", "bob"} {
		g := h.guest()
		require.Nil(t, g.handshake("SCRAM-SHA-512"))
		require.Zero(t, g.prove(mechanisms(user, "secret")[2]).ErrorCode)
		guests = append(guests, g)
	}
	h.apply(&metafsm.SetCredentials{Delete: []metafsm.CredentialKey{{User: "alice", Mechanism: scram.SHA512}}})
	guests[0].hungUp()
	require.True(t, guests[1].served())
}

// Goal: hundreds of clients that try passwords again and again keep nobody waiting who is in, nor
// who logs in with the right one.
func TestWrongPasswordsKeepNobodyWaiting(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	h := open(t, 0)
	in := h.guest()
	require.Nil(t, in.handshake("PLAIN"))
	require.Zero(t, in.prove(mechanisms("alice", "secret")[0]).ErrorCode)
	var stop atomic.Bool
	var tried atomic.Int64
	var wg sync.WaitGroup
	for i := range 300 {
		wg.Go(func() {
			for n := 0; !stop.Load(); n++ {
				nc, err := net.Dial("tcp", h.addr)
				if err != nil {
					continue
				}
				g := guest{nc, t}
				g.Write(kmsg.NewRequestFormatter().AppendRequest(nil, handshake(0, "PLAIN"), 1))
				g.frame()
				token := fmt.Sprintf("\x00alice\x00wrong%d", i+n%3)
				g.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...))
				g.frame()
				g.Close()
				tried.Add(1)
			}
		})
	}
	worst := time.Duration(0)
	for began := time.Now(); time.Since(began) < 2*time.Second; {
		at := time.Now()
		require.True(t, in.served())
		g := h.guest()
		require.Nil(t, g.handshake("PLAIN"))
		require.Zero(t, g.prove(mechanisms("alice", "secret")[0]).ErrorCode)
		worst = max(worst, time.Since(at))
	}
	stop.Store(true)
	wg.Wait()
	t.Logf("%d wrong passwords, longest wait %v", tried.Load(), worst)
	require.Greater(t, tried.Load(), int64(300))
	require.Less(t, worst, 20*time.Second, "on a busy machine")
}
