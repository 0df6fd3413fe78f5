package link

import (
	"crypto/tls"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: when a CA is dropped, the open connections that it authenticated end in both directions,
// and those of the remaining CA stay.
func TestCloseUntrusted(t *testing.T) {
	t.Parallel()
	w, old, next := newTown(), newAuthority(t), newAuthority(t)
	both := old.pool.Clone()
	both.AddCert(next.cert)
	trustingBoth := func(ca *authority) *tls.Config {
		c := ca.config()
		c.RootCAs = both
		return c
	}
	var config atomic.Pointer[tls.Config]
	config.Store(trustingBoth(next))
	a := w.node(t, "n1", func(o *Options) { o.TLS = config.Load })
	stale, current := w.node(t, "n2", with(trustingBoth(old))), w.node(t, "n3", with(trustingBoth(next)))
	call := func(from *Network, to string) error {
		_, err := from.Call(t.Context(), to, "x", nil)
		return err
	}
	require.NoError(t, call(stale.net, "n1"))
	require.NoError(t, call(a.net, "n2"))
	require.NoError(t, call(current.net, "n1"))

	config.Store(next.config())
	require.NoError(t, call(stale.net, "n1"), "reloading alone closes nothing")
	a.net.CloseUntrusted()
	require.Error(t, call(stale.net, "n1"))
	require.Error(t, call(a.net, "n2"))
	require.NoError(t, call(current.net, "n1"))
}
