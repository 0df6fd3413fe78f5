package gossip

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// threeNetworks is a machine with Docker's bridge, a default route through 192.168.1.5 and a cluster
// network at 10.7.0.11.
func threeNetworks() (router, func() ([]net.IP, error)) {
	hosts := map[string]string{"host1": "127.0.1.1", "host2": "10.7.0.12", "hidden": "127.0.1.1"}
	r := router{
		lookup: func(_ context.Context, host string) ([]net.IPAddr, error) {
			if addr, ok := hosts[host]; ok {
				host = addr
			}
			if ip := net.ParseIP(host); ip != nil {
				return []net.IPAddr{{IP: ip}}, nil
			}
			return nil, &net.DNSError{Name: host, IsNotFound: true}
		},
		reverse: func(_ context.Context, ip string) ([]string, error) {
			return map[string][]string{"10.7.0.11": {"host1.example."}, "192.168.1.5": {"host10.example."}}[ip], nil
		},
		source: func(to net.IPAddr) net.IP {
			if to.IP.To4()[0] == 10 {
				return net.ParseIP("10.7.0.11")
			}
			return net.ParseIP("192.168.1.5")
		},
	}
	return r, func() ([]net.IP, error) {
		return []net.IP{net.ParseIP("127.0.0.1"), net.ParseIP("172.17.0.1"), net.ParseIP("192.168.1.5"), net.ParseIP("10.7.0.11")}, nil
	}
}

func TestOwnAddressFollowsTheRouteToPeers(t *testing.T) {
	t.Parallel()
	r, interfaces := threeNetworks()
	for _, c := range []struct {
		peers   []string
		want    string
		guessed bool
	}{
		{[]string{"host2:1"}, "10.7.0.11", false},
		{[]string{"", "late:1", "hidden:1", "host2:1"}, "10.7.0.11", false},
		{[]string{"host1:1"}, "10.7.0.11", false},
		{[]string{"hidden:1"}, "192.168.1.5", true},
		{[]string{"late:1"}, "192.168.1.5", true},
	} {
		ip, guessed, err := r.ownAddress(interfaces, c.peers, net.IPv4(192, 0, 2, 1))
		require.NoError(t, err)
		require.Equal(t, c.want, ip.String(), c.peers)
		require.Equal(t, c.guessed, guessed, c.peers)
	}
	for _, o := range []Options{{Admission: &Admission{Seeds: []string{"host2:1"}}}, {Self: Node{RaftAddr: "10.7.0.11:1"}}} {
		o.routerForTesting, o.interfacesForTesting = r, interfaces
		ip, _, err := o.advertised(net.IPv4zero)
		require.NoError(t, err)
		require.Equal(t, "10.7.0.11", ip.String())
	}
}

func TestContainerBridgesComeLast(t *testing.T) {
	t.Parallel()
	ifs := []net.Interface{{Name: "docker0"}, {Name: "br-0a1b"}, {Name: "br0"}, {Name: "eth0"}}
	bridgesLast(ifs)
	require.Equal(t, []net.Interface{{Name: "br0"}, {Name: "eth0"}, {Name: "docker0"}, {Name: "br-0a1b"}}, ifs)
}

// A seed that resolves to 127.0.1.1 means the node itself, unless the node listens on loopback,
// where another node may have that address.
func TestOwnNameOnLoopbackIsAnOwnSeed(t *testing.T) {
	t.Parallel()
	_, interfaces := threeNetworks()
	for bound, own := range map[string]bool{"10.7.0.11": true, "0.0.0.0": true, "127.0.0.1": false} {
		g := &Gossip{bound: &net.TCPAddr{IP: net.ParseIP(bound), Port: 1}, opts: Options{interfacesForTesting: interfaces}}
		self := net.IPAddr{IP: net.ParseIP("127.0.1.1")}
		require.Equal(t, own, g.resolved([]net.IPAddr{self}, 1).own, bound)
		require.False(t, g.resolved([]net.IPAddr{self, {IP: net.ParseIP("10.7.0.12")}}, 1).own, bound)
		require.False(t, g.resolved(nil, 1).own, "unresolved")
	}
}
