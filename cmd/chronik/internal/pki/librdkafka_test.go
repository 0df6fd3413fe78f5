package pki

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: the file for librdkafka uses PLAIN, which old versions need, only if that is enabled and
// TLS protects the password.
func TestLibrdkafkaFileChoosesItsMechanism(t *testing.T) {
	t.Parallel()
	b, err := New("admin", "secret")
	require.NoError(t, err)
	for _, c := range []struct {
		to   Endpoint
		want string
	}{
		{Endpoint{}, "PLAIN"},
		{Endpoint{Protocol: "SASL_SSL", Mechanisms: []string{"SCRAM-SHA-512", "PLAIN"}}, "PLAIN"},
		{Endpoint{Protocol: "SASL_SSL", Mechanisms: []string{"SCRAM-SHA-256"}}, "SCRAM-SHA-256"},
		{Endpoint{Protocol: "SASL_PLAINTEXT"}, "SCRAM-SHA-512"},
	} {
		require.Contains(t, string(b.LibrdkafkaFile(c.to, "secret", "ca.pem")), "\nsasl.mechanisms="+c.want+"\n")
	}
}
