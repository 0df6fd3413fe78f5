package start

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
)

func TestOAuthSettings(t *testing.T) {
	t.Parallel()
	config := func(args ...string) (broker.Config, error) {
		s, _, err := loaded(t, args, nil, "")
		require.NoError(t, err)
		return s.brokerConfig(io.Discard)
	}
	with := func(args ...string) []string {
		return append([]string{"--oauth-jwks=keys.json", "--oauth-issuer=i", "--oauth-audience=a"}, args...)
	}
	cfg, err := config()
	require.NoError(t, err)
	require.NotContains(t, cfg.Login.Mechanisms, "OAUTHBEARER")
	cfg, err = config(with("--oauth-clock-skew=0")...)
	require.NoError(t, err)
	require.Equal(t, []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}, cfg.Login.Mechanisms)
	require.Negative(t, cfg.Login.OAuth.ClockSkew, "0 is not the default")
	for reason, args := range map[string][]string{
		"OAUTHBEARER requires oauth-jwks": {"--sasl-mechanisms=OAUTHBEARER"},
		"no effect without oauth-jwks":    {"--oauth-issuer=i"},
		"requires oauth-audience":         {"--oauth-jwks=keys.json", "--oauth-issuer=i"},
		"must use https":                  with("--oauth-jwks=http://idp.test/keys"),
		"set it to none":                  with("--oauth-principal-prefix="),
		"must be at most 1h":              with("--oauth-clock-skew=30h"),
	} {
		_, err := config(args...)
		require.ErrorContains(t, err, reason)
	}
}
