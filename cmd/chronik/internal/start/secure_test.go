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
	"chronik/actors/peers/rotation"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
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
		var s settings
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
		s := settings{secure: true, node: broker.Config{DataDir: t.TempDir()}}
		cfg := broker.Config{DataDir: s.node.DataDir, Listeners: listeners, Logger: zerolog.New(io.Discard)}
		cfg.KafkaTLS.Cert = pki.PathsIn(ownDir).Clients
		require.NoError(t, s.openSecure(t.Context(), &cfg))
		for name, certificates := range map[string]string{
			"admin.properties": "(?s)BEGIN CERT.*BEGIN CERT", "admin.librdkafka.properties": "truststore.pem",
		} {
			raw, err := os.ReadFile(filepath.Join(s.node.DataDir, broker.SecureDir, name))
			require.NoError(t, err)
			require.Contains(t, string(raw), "bootstrap.servers="+want)
			require.Regexp(t, certificates, string(raw))
			require.NotContains(t, string(raw), "PRIVATE KEY")
		}
		ca, err := os.ReadFile(pki.PathsIn(filepath.Join(s.node.DataDir, broker.SecureDir)).Authority)
		require.NoError(t, err)
		require.NotRegexp(t, "(?s)BEGIN CERT.*BEGIN CERT", string(ca), "peers are authenticated by the cluster CA alone")
	}
}

// Goal: a node that has a bundle never ignores another --secure-bundle or a token silently.
func TestLaterBundleIsNotIgnored(t *testing.T) {
	t.Parallel()
	generate := func() *pki.Generated {
		g, err := pki.Generate(t.TempDir(), pki.FirstAdmin, pki.Endpoint{Brokers: cli.DefaultBootstrap})
		require.NoError(t, err)
		require.NoError(t, g.Secrets.Write(g.Bundle))
		return g
	}
	dir, old, next := t.TempDir(), generate(), filepath.Join(t.TempDir(), "next.bundle")
	successor, err := old.Secrets.Successor("another password")
	require.NoError(t, err)
	require.NoError(t, successor.Write(next))
	var cfg broker.Config
	apply := func(s settings) (string, error) {
		var log clitest.SyncBuffer
		s.node.DataDir, cfg = dir, broker.Config{DataDir: dir, Logger: zerolog.New(&log)}
		err := s.openSecure(t.Context(), &cfg)
		return log.String(), err
	}
	for _, bundle := range []string{old.Bundle, old.Bundle, filepath.Join(dir, "deleted"), next} {
		log, err := apply(settings{secureBundle: bundle})
		require.NoError(t, err)
		require.Empty(t, log)
	}
	require.Equal(t, rotation.TrustBoth, cfg.Rotation.State().Phase)
	for range 3 {
		require.NoError(t, cfg.Rotation.Advance())
	}
	for _, s := range []settings{{secureBundle: old.Bundle}, {secureBundle: old.Client}, {secureToken: "another"}} {
		log, err := apply(s)
		require.NoError(t, err)
		require.Regexp(t, `"warn".*is ignored`, log)
		require.Equal(t, rotation.State{Bundle: successor.Fingerprint()}, cfg.Rotation.State())
	}
	other := generate().Bundle
	_, err = apply(settings{secureBundle: other})
	require.ErrorContains(t, err, "chronik secure rotate")
	require.ErrorContains(t, (&settings{secureBundle: other}).checkSecure(&cfg), "chronik secure rotate")
}
