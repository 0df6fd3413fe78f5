package gossip

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

var full = Node{
	Name: "broker-1.example", ClusterID: "MkU3OEVBNTcwNTJENDM2Qg", NodeID: 7, BootEpoch: 1<<63 + 1, Version: "1.2.3",
	KafkaAddr: "broker-1.example:9092", RaftAddr: "10.1.2.3:9094", AdminAddr: "[::1]:8080", Rack: "rack-a",
	Health: HealthDegraded, Expect: 5,
}

func TestNodeRoundTrip(t *testing.T) {
	for _, n := range []Node{full, {Name: "a", BootEpoch: 1}, {Name: "a", BootEpoch: 1, Keyed: true}} {
		b, err := n.Encode()
		require.NoError(t, err)
		got, err := DecodeNode(b)
		require.NoError(t, err)
		require.Equal(t, n, got)
		for cut := range b {
			_, err := DecodeNode(b[:cut])
			require.ErrorIs(t, err, ErrMalformed)
		}
		_, err = DecodeNode(append(b, 0))
		require.ErrorIs(t, err, ErrMalformed)
	}
}

// TestLargestNode: exactly MaxNodeBytes travel, one more is refused with a sentence.
func TestLargestNode(t *testing.T) {
	n := full
	b, err := n.Encode()
	require.NoError(t, err)
	require.Less(t, len(b), 160, "usual facts are small")
	n.Rack = strings.Repeat("r", 256)
	b, err = n.Encode()
	require.NoError(t, err)
	n.Rack += strings.Repeat("r", MaxNodeBytes-len(b))
	b, err = n.Encode()
	require.NoError(t, err)
	require.Len(t, b, MaxNodeBytes)
	n.Rack += "r"
	_, err = n.Encode()
	require.ErrorContains(t, err, "take 513 bytes")
	n.Rack = n.Rack[1:]

	n.KafkaAddr, n.Rack = "h:1", n.Rack+strings.Repeat("r", len(n.KafkaAddr)-3)
	a := open(t, n, nil)
	c := open(t, Node{Name: "c"}, nil)
	c.join(a)
	until(t, "c sees all of it", func() bool { m, ok := c.sees(n.Name); return ok && m.Node == n })
}

// TestNewerFieldsAreIgnored: a later format appends, and old nodes read on.
func TestNewerFieldsAreIgnored(t *testing.T) {
	b, err := msgpack.Marshal([]any{
		9, "n", "c", 1, 2, "v", "k:1", "r:1", "a:1", "rack", 2, 3, true, map[string]any{"later": []int{1, 2}}, "more", nil,
	})
	require.NoError(t, err)
	n, err := DecodeNode(b)
	require.NoError(t, err)
	require.Equal(t, Node{
		Name: "n", ClusterID: "c", NodeID: 1, BootEpoch: 2, Version: "v", KafkaAddr: "k:1", RaftAddr: "r:1",
		AdminAddr: "a:1", Rack: "rack", Health: HealthReady, Expect: 3, Keyed: true,
	}, n)
}

func TestNodeIsValidated(t *testing.T) {
	for name, change := range map[string]func(*Node){
		"no name":       func(n *Node) { n.Name = "" },
		"odd name":      func(n *Node) { n.Name = "a/b" },
		"no epoch":      func(n *Node) { n.BootEpoch = 0 },
		"negative id":   func(n *Node) { n.NodeID = -1 },
		"wildcard":      func(n *Node) { n.RaftAddr = "0.0.0.0:9094" },
		"wildcard v6":   func(n *Node) { n.KafkaAddr = "[::]:9094" },
		"no host":       func(n *Node) { n.AdminAddr = ":9094" },
		"no port":       func(n *Node) { n.AdminAddr = "host" },
		"long hostname": func(n *Node) { n.RaftAddr = strings.Repeat("h", 600) + ":1" },
	} {
		n := full
		change(&n)
		_, err := n.Encode()
		require.Error(t, err, name)
		_, err = Open(Options{BindAddr: "127.0.0.1:0", Self: n})
		require.Error(t, err, name)
	}
}

func FuzzDecodeNode(f *testing.F) {
	b, err := full.Encode()
	require.NoError(f, err)
	f.Add(b)
	f.Add([]byte{0x9c, 1})
	f.Add([]byte{0xdd, 0xff, 0xff, 0xff, 0xff, 1, 0xdb, 0xff, 0xff, 0xff, 0xff})
	f.Add(append([]byte{0x9d}, append(b[1:len(b):len(b)], 0xdd, 0xff, 0xff, 0xff, 0xff)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		n, err := DecodeNode(b)
		if err != nil {
			require.ErrorIs(t, err, ErrMalformed)
			return
		}
		require.Regexp(t, validName, n.Name)
		again, err := n.Encode()
		if err != nil {
			return // an address that we would not offer
		}
		back, err := DecodeNode(again)
		require.NoError(t, err)
		require.Equal(t, n, back)
	})
}

// TestAdvertisedAddress: a wildcard is never told to others.
func TestAdvertisedAddress(t *testing.T) {
	ips := func(list ...string) func() ([]net.IP, error) {
		return func() ([]net.IP, error) {
			var out []net.IP
			for _, s := range list {
				out = append(out, net.ParseIP(s))
			}
			return out, nil
		}
	}
	usual := ips("127.0.0.1", "fe80::1", "2001:db8::1", "203.0.113.9", "10.0.0.7", "192.168.1.1")
	for _, c := range []struct {
		bind, advertise string
		own             func() ([]net.IP, error)
		want, fail      string
	}{
		{"127.0.0.1", "", usual, "127.0.0.1:0", ""},
		{"0.0.0.0", "", usual, "10.0.0.7:0", ""},
		{"::", "", usual, "10.0.0.7:0", ""},
		{"0.0.0.0", "", ips("127.0.0.1", "2001:db8::1", "203.0.113.9"), "203.0.113.9:0", ""},
		{"0.0.0.0", "", ips("127.0.0.1", "fe80::1", "2001:db8::1"), "2001:db8::1:0", ""},
		{"0.0.0.0", "", ips("127.0.0.1", "fe80::1"), "", "set --advertise-gossip-addr"},
		{"0.0.0.0", "", func() ([]net.IP, error) { return nil, errors.New("no netlink") }, "", "no netlink"},
		{"0.0.0.0", "192.0.2.1", usual, "192.0.2.1:0", ""},
		{"0.0.0.0", "192.0.2.1:77", usual, "192.0.2.1:77", ""},
		{"0.0.0.0", "2001:db8::5", usual, "2001:db8::5:0", ""},
		{"0.0.0.0", "[2001:db8::5]:78", usual, "2001:db8::5:78", ""},
		{"0.0.0.0", "localhost:79", usual, "127.0.0.1:79", ""},
		{"127.0.0.1", "0.0.0.0", usual, "", "wildcard"},
		{"127.0.0.1", "[::]:1", usual, "", "wildcard"},
		{"127.0.0.1", ":5", usual, "", "wildcard"},
		{"127.0.0.1", "h:70000", usual, "", "port"},
		{"127.0.0.1", "no-such-host.invalid", usual, "", "no-such-host"},
	} {
		o := Options{AdvertiseAddr: c.advertise, interfacesForTesting: c.own}
		ip, port, err := o.advertised(net.ParseIP(c.bind))
		if c.fail != "" {
			require.ErrorContains(t, err, c.fail, "%+v", c)
			continue
		}
		require.NoError(t, err, "%+v", c)
		require.Equal(t, c.want, fmt.Sprintf("%s:%d", ip, port))
	}
}

// TestAdvertisedPort: what is told to others may differ from what is bound.
func TestAdvertisedPort(t *testing.T) {
	a := open(t, Node{Name: "a"}, func(o *Options) { o.BindAddr, o.AdvertiseAddr = "localhost:0", "127.0.0.1:4711" })
	require.Equal(t, "127.0.0.1:4711", a.Addr())
	require.NotEqual(t, 4711, a.bound.Port)
	w := open(t, Node{Name: "w"}, func(o *Options) {
		o.BindAddr = ":0"
		o.interfacesForTesting = func() ([]net.IP, error) { return []net.IP{net.ParseIP("10.9.8.7")}, nil }
	})
	require.Contains(t, w.Addr(), "10.9.8.7:")
	require.True(t, w.isSelf(net.ParseIP("127.0.0.1"), w.bound.Port))
	require.True(t, w.isSelf(net.ParseIP("10.9.8.7"), w.bound.Port))
	require.False(t, w.isSelf(net.ParseIP("10.9.8.6"), w.bound.Port))
	require.False(t, w.isSelf(net.ParseIP("127.0.0.1"), w.bound.Port+1))
	for _, bad := range []string{"nonsense", "no-such-host.invalid:1", "203.0.113.77:1", a.bound.String()} {
		_, err := Open(Options{BindAddr: bad, Self: Node{Name: "b", BootEpoch: 1}})
		require.Error(t, err, bad)
	}
	_, err := Open(Options{BindAddr: "127.0.0.1:0", Label: strings.Repeat("l", 201), Self: Node{Name: "b", BootEpoch: 1}})
	require.ErrorContains(t, err, "label")
	_, err = Open(Options{BindAddr: "127.0.0.1:0", Profile: Profile{ProbeInterval: 1}, Self: Node{Name: "b", BootEpoch: 1}})
	require.ErrorContains(t, err, "profile")
}

// TestLogIsBounded: complaints of one kind come once in a while.
func TestLogIsBounded(t *testing.T) {
	var out strings.Builder
	w := newLogWriter(zerolog.New(&out))
	now := time.Unix(0, 0)
	w.recent.now = func() time.Time { return now }
	for range 100 {
		_, err := w.Write([]byte("[ERR] memberlist: Decrypt packet failed: whatever from=127.0.0.1:1\n"))
		require.NoError(t, err)
	}
	require.Equal(t, 1, strings.Count(out.String(), `"level":"warn"`))
	now = now.Add(time.Minute)
	_, err := w.Write([]byte("[WARN] memberlist: Decrypt packet failed: whatever from=127.0.0.1:1\n"))
	require.NoError(t, err)
	_, err = w.Write([]byte("a line without level\n"))
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(out.String(), `"level":"warn"`))
	require.Equal(t, 1, strings.Count(out.String(), `"level":"debug"`))

	l := newLimiter(time.Hour)
	for i := range 3 * limiterKeys {
		require.True(t, l.allow(strings.Repeat("x", i)))
		require.LessOrEqual(t, len(l.last), limiterKeys)
	}
}
