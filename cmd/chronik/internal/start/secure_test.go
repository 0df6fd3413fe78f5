package start

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/pki"
)

// Goal: --super-users names any certificate subject, and still reads the forms of other lists.
func TestSuperUsersFlag(t *testing.T) {
	t.Parallel()
	two := []string{"User:a", "User:b"}
	for given, want := range map[string][]string{
		"": nil, "User:a;User:b": two, "User:a, User:b;": two, "User:a User:b": two, "User:a\nUser:b\n": two,
		`"User:a","User:b"`: two, `'User:a' 'User:b'`: two, `"User:a;User:b"`: two,
		"User:CN=ops,O=Acme Corp;User:b": {"User:CN=ops,O=Acme Corp", "User:b"},
		"User:CN=ops, O=Acme":            {"User:CN=ops,O=Acme"},
		`User:CN=Doe\, Jo,O=A\;B,User:b`: {`User:CN=Doe\, Jo,O=A\;B`, "User:b"},
		`User:CN=Jo \"J\" O'Neil,O=Acme`: {`User:CN=Jo \"J\" O'Neil,O=Acme`},
	} {
		var s Settings
		flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
		s.add(flags)
		cli.NormalizeFlags(flags)
		require.NoError(t, flags.Set("super-users", given), given)
		require.Equal(t, want, broker.ParseSuperUsers(s.superUsers), given)
	}
}

// Goal: the first user's files name a listener that authenticates it, and trust that listener's
// certificate without copying its key.
func TestFirstUserFilesMatchTheListener(t *testing.T) {
	t.Parallel()
	ownDir := t.TempDir()
	own, err := pki.New("x", "x")
	require.NoError(t, err)
	_, err = pki.Open(ownDir, own, nil)
	require.NoError(t, err)
	plain, ssl := broker.Listener{Name: "PLAINTEXT", Addr: "127.0.0.1:1"}, broker.Listener{Name: "SSL", Addr: "127.0.0.1:2"}
	for want, listeners := range map[string][]broker.Listener{
		"localhost:3\nsecurity.protocol=SASL_SSL\n":       {plain, ssl, {Name: "OUTSIDE", Protocol: "SASL_SSL", Addr: "0.0.0.0:3"}},
		"127.0.0.1:4\nsecurity.protocol=SASL_PLAINTEXT\n": {plain, ssl, {Name: "SASL_PLAINTEXT", Addr: "127.0.0.1:4"}},
		"127.0.0.1:1\nsecurity.protocol=PLAINTEXT\n":      {plain},
	} {
		s := Settings{secure: true, DataDir: t.TempDir()}
		cfg := broker.Config{DataDir: s.DataDir, Listeners: listeners, Logger: zerolog.New(io.Discard)}
		cfg.KafkaTLS.Cert = pki.PathsIn(ownDir).Clients
		require.NoError(t, s.MakeLock(t.Context(), &cfg))
		for name, certificates := range map[string]string{
			"admin.properties": "(?s)BEGIN CERT.*BEGIN CERT", "admin.librdkafka.properties": "truststore.pem",
		} {
			raw, err := os.ReadFile(filepath.Join(s.DataDir, broker.SecureDir, name))
			require.NoError(t, err)
			require.Contains(t, string(raw), "bootstrap.servers="+want)
			require.Regexp(t, certificates, string(raw))
			require.NotContains(t, string(raw), "PRIVATE KEY")
		}
		ca, err := os.ReadFile(pki.PathsIn(filepath.Join(s.DataDir, broker.SecureDir)).Authority)
		require.NoError(t, err)
		require.NotRegexp(t, "(?s)BEGIN CERT.*BEGIN CERT", string(ca), "peers are authenticated by the cluster CA alone")
	}
}
