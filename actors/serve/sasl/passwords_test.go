package sasl_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"

	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

func (h *house) credential(user, password string, m scram.Mechanism) metafsm.Credential {
	h.t.Helper()
	salted, err := m.Salted(password, []byte("salt"), scram.MinIterations)
	require.NoError(h.t, err)
	keys := m.KeysOf(salted, []byte("salt"), scram.MinIterations)
	return metafsm.NewCredential(user, &keys)
}

func (h *house) remove(user string) {
	h.t.Helper()
	h.apply(&metafsm.SetCredentials{Delete: []metafsm.CredentialKey{{User: user, Mechanism: scram.SHA256}, {User: user, Mechanism: scram.SHA512}}})
}

// try authenticates on a new connection and reports whether that succeeded.
func (h *house) try(m sasl.Mechanism) (guest, bool) {
	h.t.Helper()
	g := h.guest()
	require.Nil(h.t, g.handshake(m.Name()))
	return g, g.prove(m).ErrorCode == 0
}

func (h *house) acceptsPlain(user, password string) bool {
	h.t.Helper()
	_, ok := h.try(mechanisms(user, password)[0])
	return ok
}

// Goal: deleting a user closes its connections although it is created again before the next check.
// A password change closes none.
func TestRecreatedUsersAreDisconnected(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	h.add("bob", "secret")
	connections := make(map[string][]guest)
	for _, user := range []string{"alice", "bob"} {
		for _, m := range mechanisms(user, "secret") {
			g, ok := h.try(m)
			require.True(t, ok)
			connections[user] = append(connections[user], g)
		}
	}
	h.add("bob", "new")
	again := []metafsm.Credential{h.credential("alice", "new", scram.SHA256), h.credential("alice", "new", scram.SHA512)}
	h.remove("alice")
	h.apply(&metafsm.SetCredentials{Set: again})
	for _, g := range connections["alice"] {
		g.hungUp()
	}
	for _, g := range connections["bob"] {
		require.True(t, g.served())
	}
}

// Goal: PLAIN accepts only the password that was set last, for whichever SCRAM mechanism, although
// earlier results are cached. If the order is unknown, it accepts neither.
func TestPlainTakesTheLatestPassword(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	old := "secret"
	for i, m := range []scram.Mechanism{scram.SHA512, scram.SHA256, scram.SHA256} {
		password := fmt.Sprint("new", i)
		require.True(t, h.acceptsPlain("alice", old))
		require.False(t, h.acceptsPlain("alice", password))
		h.apply(&metafsm.SetCredentials{Set: []metafsm.Credential{h.credential("alice", password, m)}})
		require.False(t, h.acceptsPlain("alice", old))
		require.True(t, h.acceptsPlain("alice", password))
		old = password
	}
	h.remove("alice")
	require.False(t, h.acceptsPlain("alice", old))
	h.apply(&metafsm.SetCredentials{Set: []metafsm.Credential{h.credential("alice", "a", scram.SHA256), h.credential("alice", "b", scram.SHA512)}})
	require.False(t, h.acceptsPlain("alice", "a"))
	require.False(t, h.acceptsPlain("alice", "b"))
}

// Goal: a SCRAM exchange that began before a password change cannot finish with the old password.
func TestPasswordChangedDuringExchange(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	m, g := mechanisms("alice", "secret")[1], h.guest()
	require.Nil(t, g.handshake(m.Name()))
	session, first, err := m.Authenticate(t.Context(), "")
	require.NoError(t, err)
	_, proof, err := session.Challenge(g.token(first).SASLAuthBytes)
	require.NoError(t, err)
	h.add("alice", "new")
	require.Equal(t, kerr.SaslAuthenticationFailed.Code, g.token(proof).ErrorCode)
}

// Goal: the challenge for an unknown user has the iteration count and the form of salt of real
// users, here those of Kafka's tools.
func TestDecoysResembleRealUsers(t *testing.T) {
	t.Parallel()
	h := open(t, 0)
	h.remove("alice")
	c := h.credential("bob", "secret", scram.SHA512)
	c.Iterations, c.Salt = 8192, "1x0kq9v7c2m4n8b6z5w3r7t9yd"
	h.apply(&metafsm.SetCredentials{Set: []metafsm.Credential{c}})
	salts := make(map[string]bool)
	for _, user := range []string{"bob", "nobody", "somebody"} {
		g := h.guest()
		require.Nil(t, g.handshake("SCRAM-SHA-512"))
		fields := strings.Split(string(g.token([]byte("n,,n="+user+",r=x")).SASLAuthBytes), ",")
		salt, err := base64.StdEncoding.DecodeString(fields[1][2:])
		require.NoError(t, err)
		require.Regexp(t, "^[0-9a-z]{26}$", string(salt))
		require.Equal(t, "i=8192", fields[2])
		salts[string(salt)] = true
	}
	require.Len(t, salts, 3)
}
