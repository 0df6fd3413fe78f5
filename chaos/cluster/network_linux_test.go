//go:build integration

package cluster

import (
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// udp opens a socket in a node's namespace.
func udp(t *testing.T, n *Network, i int) net.PacketConn {
	t.Helper()
	type opened struct {
		conn net.PacketConn
		err  error
	}
	done := make(chan opened)
	go func() {
		runtime.LockOSThread() // and never unlock: the thread ends with the goroutine
		f, err := os.Open("/run/netns/" + n.namespace(i))
		if err != nil {
			done <- opened{err: err}
			return
		}
		defer f.Close()
		if err := unix.Setns(int(f.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- opened{err: err}
			return
		}
		var o opened
		o.conn, o.err = net.ListenPacket("udp", n.address(i)+":9999")
		done <- o
	}()
	o := <-done
	require.NoError(t, o.err)
	t.Cleanup(func() { o.conn.Close() })
	return o.conn
}

// arrives tells if what one socket sends reaches the other.
func arrives(t *testing.T, from, to net.PacketConn) bool {
	t.Helper()
	buf := make([]byte, 10)
	deadline := time.Now().Add(time.Second)
	for time.Now().Before(deadline) {
		_, err := from.WriteTo([]byte("x"), to.LocalAddr())
		require.NoError(t, err)
		require.NoError(t, to.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
		if _, _, err := to.ReadFrom(buf); err == nil {
			return true
		}
	}
	return false
}

// network returns a network with a socket in each node's namespace, or nil if this
// machine cannot have one.
func network(t *testing.T, nodes int) (*Network, []net.PacketConn) {
	t.Helper()
	if err := CanIsolate(); err != nil {
		t.Logf("not run: this machine has no network namespaces for tests: %v", err)
		return nil, nil
	}
	n, err := NewNetwork()
	require.NoError(t, err)
	t.Cleanup(n.Close)
	var socks []net.PacketConn
	for i := range nodes {
		_, err := n.AddHost(i)
		require.NoError(t, err)
		socks = append(socks, udp(t, n, i))
	}
	return n, socks
}

// The ways between nodes are cut in one direction or both, and healed.
func TestNetworkCuts(t *testing.T) {
	n, socks := network(t, 3)
	if n == nil {
		return
	}
	require.True(t, arrives(t, socks[0], socks[1]))
	cut := Impairment{Cut: true}
	n.Impair(map[Way]Impairment{{0, 1}: cut})
	require.False(t, arrives(t, socks[0], socks[1]))
	require.True(t, arrives(t, socks[1], socks[0]), "in the other direction")
	require.True(t, arrives(t, socks[0], socks[2]))
	n.Impair(map[Way]Impairment{{1, 2}: cut, {2, 1}: cut})
	require.True(t, arrives(t, socks[0], socks[1]), "what was wrong before is over")
	require.False(t, arrives(t, socks[1], socks[2]))
	require.False(t, arrives(t, socks[2], socks[1]))
	n.Impair(nil)
	require.True(t, arrives(t, socks[1], socks[2]))
}

// What a node sends is as late as it should be, in its order, and lost as often.
func TestNetworkDelaysAndLoses(t *testing.T) {
	n, socks := network(t, 2)
	if n == nil {
		return
	}
	const packets, delay = 200, 50 * time.Millisecond
	n.Impair(map[Way]Impairment{{0, 1}: {Delay: delay, Loss: 0.5}})
	begin := time.Now()
	for i := range packets {
		_, err := socks[0].WriteTo([]byte{byte(i)}, socks[1].LocalAddr())
		require.NoError(t, err)
	}
	buf := make([]byte, 10)
	last, got := -1, 0
	for {
		require.NoError(t, socks[1].SetReadDeadline(time.Now().Add(time.Second)))
		if _, _, err := socks[1].ReadFrom(buf); err != nil {
			break
		}
		require.GreaterOrEqual(t, time.Since(begin), delay)
		require.Greater(t, int(buf[0]), last)
		last = int(buf[0])
		got++
	}
	require.Greater(t, got, packets/4)
	require.Less(t, got, packets*3/4)
	n.Impair(nil)
	require.True(t, arrives(t, socks[0], socks[1]))
	require.True(t, arrives(t, socks[1], socks[0]))
}
