package oauth

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// A client that arrives during a load does not wait for another one if that load brings its key.
func TestLoadInFlightServesALaterToken(t *testing.T) {
	t.Parallel()
	public, _, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	began, arrived := make(chan struct{}), make(chan struct{})
	c := &keyCache{pause: time.Hour, timeout: time.Hour, source: func(context.Context) ([]byte, error) {
		close(began)
		<-arrived
		return json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public, KeyID: "new"}}})
	}}
	c.ctx, c.cancel = context.WithCancel(t.Context())
	defer c.close()
	c.mu.Lock()
	c.schedule()
	c.mu.Unlock()
	<-began

	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	keys, err := c.since(ctx, time.Now().Add(time.Millisecond), func(keys []jose.JSONWebKey) bool {
		if len(keys) == 0 {
			close(arrived)
		}
		return len(keys) > 0
	})
	require.NoError(t, err)
	require.Len(t, keys, 1)
}
