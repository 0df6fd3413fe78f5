package oauth

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a JWKS yields only public keys.
func FuzzJWKS(f *testing.F) {
	f.Add([]byte(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"},{"kty":"oct","k":"YQ"},{"kty":"RSA","n":"AQ","e":"AQAB"},null]}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		keys, _ := parseKeys(raw)
		for _, key := range keys {
			require.True(t, key.IsPublic())
		}
	})
}
