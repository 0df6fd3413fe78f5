package scram_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	client "github.com/twmb/franz-go/pkg/sasl/scram"

	"chronik/protocol/scram"
)

// Goal: the exchange of RFC 7677, section 3, byte by byte.
func TestExchangeOfTheRFC(t *testing.T) {
	t.Parallel()
	salt, err := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	require.NoError(t, err)
	salted, err := scram.SHA256.Salted("pencil", salt, 4096)
	require.NoError(t, err)
	keys := scram.SHA256.KeysOf(salted, salt, 4096)
	require.True(t, keys.Matches("pencil"))
	require.False(t, keys.Matches("Pencil"))
	begin := func() *scram.Exchange {
		e, err := scram.Begin([]byte("n,,n=user,r=rOprNGfwEbeRWgbNEkqO"))
		require.NoError(t, err)
		require.Equal(t, "user", e.User)
		require.Equal(t, "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
			string(e.Challenge(&keys, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0")))
		return e
	}
	const last = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	answer, err := begin().Finish([]byte(last))
	require.NoError(t, err)
	require.Equal(t, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", string(answer))
	_, err = begin().Finish([]byte(strings.Replace(last, "hNlF", "hNlf", 1)))
	require.ErrorIs(t, err, scram.ErrProof, "another nonce than the server's")
	_, err = begin().Finish([]byte(strings.Replace(last, "p=dH", "p=dX", 1)))
	require.ErrorIs(t, err, scram.ErrProof)
}

// Goal: franz-go's client, which is proven with Kafka, logs in with every kind of name and
// password.
func TestClientsLogIn(t *testing.T) {
	t.Parallel()
	for _, m := range scram.Mechanisms() {
		for _, user := range []string{"alice", "a=b,c", "Jörg =2C"} {
			const password = "pässword, =1"
			salted, err := m.Salted(password, []byte("salt"), 5000)
			require.NoError(t, err)
			keys := m.KeysOf(salted, []byte("salt"), 5000)
			for _, tried := range []string{password, "other"} {
				auth := client.Auth{User: user, Pass: tried, Zid: user}
				mechanism := auth.AsSha256Mechanism()
				if m == scram.SHA512 {
					mechanism = auth.AsSha512Mechanism()
				}
				require.Equal(t, mechanism.Name(), m.String())
				session, first, err := mechanism.Authenticate(t.Context(), "")
				require.NoError(t, err)
				e, err := scram.Begin(first)
				require.NoError(t, err)
				require.Equal(t, user, e.User)
				_, last, err := session.Challenge(e.Challenge(&keys, "nonce"))
				require.NoError(t, err)
				answer, err := e.Finish(last)
				if tried != password {
					require.ErrorIs(t, err, scram.ErrProof)
					continue
				}
				require.NoError(t, err)
				done, _, err := session.Challenge(answer)
				require.NoError(t, err)
				require.True(t, done)
			}
		}
	}
}

// Goal: a correct proof is rejected if c= does not repeat the header of the first message.
func TestFinalMessageRepeatsTheHeader(t *testing.T) {
	t.Parallel()
	salted := []byte("salted")
	keys := scram.SHA256.KeysOf(salted, []byte("salt"), scram.MinIterations)
	mac := func(key []byte, message string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(message))
		return h.Sum(nil)
	}
	encode := base64.StdEncoding.EncodeToString
	for _, c := range []struct {
		first, final string
		ok           bool
	}{
		{"n,,", "n,,", true},
		{"y,,", "y,,", true},
		{"n,a=u,", "n,a=u,", true},
		{"n,a=u,", "n,,", true},
		{"n,,", "y,,", false},
		{"y,,", "n,,", false},
		{"y,a=u,", "n,,", false},
		{"n,,", "n,a=u,", false},
		{"n,a=u,", "n,a=v,", false},
		{"n,,", "n,,data", false},
		{"n,,", "", false},
	} {
		e, err := scram.Begin([]byte(c.first + "n=u,r=x"))
		require.NoError(t, err)
		final := "c=" + encode([]byte(c.final)) + ",r=xy"
		proof := mac(keys.StoredKey, "n=u,r=x,"+string(e.Challenge(&keys, "y"))+","+final)
		subtle.XORBytes(proof, proof, mac(salted, "Client Key"))
		_, err = e.Finish([]byte(final + ",p=" + encode(proof)))
		require.Equal(t, c.ok, err == nil, "%+v: %v", c, err)
	}
}

func TestMalformedMessages(t *testing.T) {
	t.Parallel()
	for _, first := range []string{
		"", "n", "n,,", "n,,n=a", "n,,r=a,n=b", "n,,n=,r=x", "p=tls-unique,,n=a,r=x", "n,a=b,n=a,r=x", "n,,n=a=b,r=x", "n,,n=a,r=",
		"n,a,n=a,r=x", "n,a=,n=a,r=x", "n,,m=x,n=a,r=x", "n,,n=a\x00,r=x", "n,,n=\xff,r=x", "n,,n=a,r=x y",
	} {
		_, err := scram.Begin([]byte(first))
		require.Error(t, err, first)
	}
}

// Goal: sealed keys let in whom they let in before. Without the secret, for somebody else or
// changed they are of no use, and tell nothing.
func TestSealedKeys(t *testing.T) {
	t.Parallel()
	for _, m := range scram.Mechanisms() {
		salted, err := m.Salted("password", []byte("salt"), 4096)
		require.NoError(t, err)
		keys := m.KeysOf(salted, []byte("salt"), 4096)
		sealed, err := keys.Seal("alice", "secret")
		require.NoError(t, err)
		again, err := scram.OpenKeys(m, 4096, "alice", "secret", sealed)
		require.NoError(t, err)
		require.Equal(t, keys, again)
		require.True(t, again.Matches("password"))
		for _, part := range [][]byte{keys.StoredKey, keys.Server, keys.Salt} {
			require.NotContains(t, string(sealed), string(part))
		}
		for _, try := range []struct {
			iterations   int
			user, secret string
		}{{4096, "alice", "other"}, {4096, "alice", ""}, {4096, "bob", "secret"}, {8192, "alice", "secret"}} {
			_, err := scram.OpenKeys(m, try.iterations, try.user, try.secret, sealed)
			require.ErrorContains(t, err, "the same bundle")
		}
		for n := range sealed {
			changed := slices.Clone(sealed)
			changed[n] ^= 1
			_, err := scram.OpenKeys(m, 4096, "alice", "secret", changed)
			require.Error(t, err)
			_, err = scram.OpenKeys(m, 4096, "alice", "secret", sealed[:n])
			require.Error(t, err)
		}
		_, err = keys.Seal("alice", "")
		require.Error(t, err)
	}
}

func FuzzExchange(f *testing.F) {
	keys := scram.SHA256.KeysOf([]byte("salted"), []byte("salt"), 4096)
	f.Add("n,,n=user,r=abc", "c=biws,r=abcn,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
	f.Fuzz(func(t *testing.T, first, last string) {
		e, err := scram.Begin([]byte(first))
		if err != nil {
			return
		}
		e.Challenge(&keys, "n")
		_, err = e.Finish([]byte(last))
		require.Error(t, err, fmt.Sprintf("%q %q opened the door", first, last))
	})
}
