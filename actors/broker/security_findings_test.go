package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExposures(t *testing.T) {
	t.Parallel()
	listener := func(protocol string) func(*Config) {
		return func(c *Config) { c.Listeners = append(c.Listeners, Listener{Name: "B", Protocol: protocol}) }
	}
	for name, c := range map[string]struct {
		change func(*Config)
		want   []string
	}{
		"secured":          {func(*Config) {}, nil},
		"unsecured":        {func(c *Config) { *c = Config{}; listener(ProtocolPlain)(c) }, nil},
		"only encrypted":   {func(c *Config) { *c = Config{KafkaTLS: c.KafkaTLS}; listener(ProtocolTLS)(c) }, nil},
		"plaintext":        {listener(ProtocolPlain), []string{"listener B"}},
		"PLAIN":            {listener(ProtocolLogin), []string{"listener B"}},
		"SCRAM":            {func(c *Config) { listener(ProtocolLogin)(c); c.Login.Mechanisms = []string{"SCRAM-SHA-256"} }, nil},
		"anonymous TLS":    {listener(ProtocolTLS), []string{"listener B"}},
		"mutual TLS":       {func(c *Config) { listener(ProtocolTLS)(c); c.KafkaTLS.ClientCA = "ca" }, nil},
		"open admin API":   {func(c *Config) { c.AdminAccess.Login = false }, []string{"admin API"}},
		"admin over HTTP":  {func(c *Config) { c.AdminAccess.Cert = "" }, []string{"admin API without TLS"}},
		"optional TLS":     {func(c *Config) { c.ClusterTLS.Optional = true }, []string{"optional cluster TLS"}},
		"unencrypted peer": {func(c *Config) { c.ClusterTLS.Cert, c.GossipKeys = "", "" }, []string{"peer links", "gossip"}},
		"one CRL":          {func(c *Config) { c.KafkaTLS.ClientCA, c.AdminAccess.ClientCA, c.KafkaTLS.ClientCRL = "ca", "ca", "crl" }, []string{"CRL"}},
	} {
		cfg := Config{
			Listeners: []Listener{{Name: "A", Protocol: ProtocolTLSLogin}}, KafkaTLS: KafkaTLS{Cert: "cert"},
			AdminAccess: AdminAccess{Login: true, Cert: "cert"}, ClusterTLS: ClusterTLS{Cert: "cert"}, GossipKeys: "keys",
		}
		c.change(&cfg)
		var subjects []string
		for _, w := range cfg.exposures() {
			subjects = append(subjects, w.Subject)
		}
		require.Equal(t, c.want, subjects, name)
	}
}
