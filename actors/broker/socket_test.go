package broker

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a port that is taken refuses clients until it is open, is the one that an ordinary
// listener would have, and is told from one that another process listens on.
func TestPortIsClosedUntilItIsOpen(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"127.0.0.1:0", "localhost:0", "0.0.0.0:0", ":0", "[::1]:0", "[::]:0"} {
		usual, err := net.Listen("tcp", addr)
		if err != nil {
			t.Logf("not on this machine: %v", err)
			continue
		}
		_, err = takePort(usual.Addr().String())
		require.ErrorIs(t, err, syscall.EADDRINUSE, addr)
		p, err := takePort(addr)
		require.NoError(t, err, addr)
		at := p.Addr().(*net.TCPAddr)
		require.True(t, usual.Addr().(*net.TCPAddr).IP.Equal(at.IP), "%s: %v, not %v", addr, at, usual.Addr())
		require.NoError(t, usual.Close())
		require.NotZero(t, at.Port)
		_, err = net.Dial("tcp", at.String())
		require.ErrorIs(t, err, syscall.ECONNREFUSED, addr)

		ln, err := p.open()
		require.NoError(t, err)
		require.Equal(t, at.String(), ln.Addr().String())
		c, err := net.Dial("tcp", at.String())
		require.NoError(t, err)
		accepted, err := ln.Accept()
		require.NoError(t, err)
		require.NoError(t, accepted.Close())
		require.NoError(t, c.Close())
		require.NoError(t, ln.Close())
		require.Error(t, p.Close(), "it belongs to the listener")
	}
	_, err := takePort("127.0.0.1")
	require.ErrorContains(t, err, "missing port")
}

// Goal: of two ports that were taken at the same address, which systems allow, one opens.
func TestPortIsOpenOnce(t *testing.T) {
	t.Parallel()
	first, err := takePort("127.0.0.1:0")
	require.NoError(t, err)
	second, err := takePort(first.Addr().String())
	if err != nil {
		require.ErrorIs(t, err, syscall.EADDRINUSE)
		require.NoError(t, first.Close())
		return
	}
	ln, err := first.open()
	require.NoError(t, err)
	_, err = second.open()
	require.ErrorIs(t, err, syscall.EADDRINUSE)
	require.NoError(t, second.Close())
	require.NoError(t, ln.Close())
}
