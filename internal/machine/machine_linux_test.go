package machine

import (
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: the server's process is found by its address. Method: this test is the
// server.
func TestListeners(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := ln.Addr().String()
	own := []int{os.Getpid()}
	require.Equal(t, own, Listeners([]string{addr, "192.0.2.1:9092", "no address"}))
	require.Positive(t, RSS(own))
	require.Positive(t, PeakRSS(os.Getpid()))
	sum := 0
	for begin := OwnCPU(); OwnCPU()-begin < 3*clockTick; {
		sum++
	}
	require.Positive(t, sum)
	require.GreaterOrEqual(t, CPU(own), clockTick)
	require.NoError(t, ln.Close())
	require.Empty(t, Listeners([]string{addr}))
	gone := []int{1 << 30}
	require.Zero(t, CPU(gone))
	require.Zero(t, RSS(gone))
	require.Zero(t, PeakRSS(gone[0]))
}

// /proc has what is asked of it.
func TestFreed(t *testing.T) {
	require.Positive(t, freed())
}
