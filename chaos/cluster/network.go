package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Network gives each node its own network namespace and forwards all packets between TUN devices in
// user space. It can therefore drop and delay packets without kernel support for traffic control.
// Clients run in the host's namespace:
//
//	host:     10.77.K.254 ──┐
//	index 0:  10.77.K.1   ──┼── Network
//	index 1:  10.77.K.2   ──┘
//
// It requires root. All methods are safe for concurrent use, except AddHost.
type Network struct {
	prefix string // of the names of all devices and namespaces
	subnet string // such as 10.77.3
	nodes  int

	mu    sync.Mutex
	ports map[byte]*os.File // TUN devices by the last byte of their address
	ways  map[way]Impairment
	wg    sync.WaitGroup // forwarders
}

// way is a direction between two ports, by the last bytes of their addresses.
type way struct{ from, to byte }

// Way is one direction of a link between two node indexes, or between a node and [Clients].
type Way struct{ From, To int }

// Clients stands for the host's namespace in a [Way].
const Clients = machinePort - 1

// Impairment is the fault on a [Way].
type Impairment struct {
	Cut   bool
	Delay time.Duration
	Loss  float64 // share of the packets
}

const (
	commandLimit = 20 * time.Second
	machinePort  = 254
	// packetBytes is the MTU of all devices. It is that of Ethernet, so that loss has a realistic
	// effect on a connection.
	packetBytes = 1500
	// delayedMax bounds the delayed packets per device, like a router's queue. Further packets are
	// dropped.
	delayedMax = 10_000
)

var networks atomic.Int32

// CanIsolate returns why this machine cannot run nodes in network namespaces,
// or nil.
func CanIsolate() error {
	n, err := NewNetwork()
	if err != nil {
		return err
	}
	defer n.Close()
	_, err = n.AddHost(0)
	return err
}

// NewNetwork makes a network without nodes.
func NewNetwork() (*Network, error) {
	k := networks.Add(1)
	n := &Network{
		prefix: fmt.Sprintf("ck%d-%d", os.Getpid(), k), subnet: fmt.Sprintf("10.77.%d", 1+(os.Getpid()+int(k))%250),
		ports: make(map[byte]*os.File), ways: make(map[way]Impairment),
	}
	tun, err := openTun(n.prefix)
	if err != nil {
		return nil, err
	}
	if err := n.up(n.prefix, machinePort); err != nil {
		return nil, errors.Join(err, tun.Close())
	}
	n.attach(tun, machinePort)
	return n, nil
}

func (n *Network) namespace(i int) string { return fmt.Sprintf("%s-%d", n.prefix, i) }

func (n *Network) address(i int) string { return fmt.Sprintf("%s.%d", n.subnet, port(i)) }

// port returns the last byte of a node's address.
func port(node int) byte { return byte(node + 1) }

// AddHost creates the namespace of node i and returns its address.
func (n *Network) AddHost(i int) (string, error) {
	ns, device := n.namespace(i), fmt.Sprintf("%sv%d", n.prefix, i)
	n.nodes = max(n.nodes, i+1)
	if err := n.ip("netns", "add", ns); err != nil {
		return "", err
	}
	tun, err := openTun(device)
	if err != nil {
		return "", err
	}
	err = errors.Join(n.ip("link", "set", device, "netns", ns), n.ip("-n", ns, "link", "set", "lo", "up"))
	if err == nil {
		err = n.up(device, port(i), "-n", ns)
	}
	if err != nil {
		return "", errors.Join(err, tun.Close())
	}
	n.attach(tun, port(i))
	return n.address(i), nil
}

// up assigns a device its address and brings it up; in selects its namespace.
func (n *Network) up(device string, port byte, in ...string) error {
	return errors.Join(
		n.ip(append(in, "addr", "add", fmt.Sprintf("%s.%d/24", n.subnet, port), "dev", device)...),
		n.ip(append(in, "link", "set", device, "mtu", fmt.Sprint(packetBytes), "up")...),
	)
}

// attach forwards what comes from a device until it is closed.
func (n *Network) attach(tun *os.File, port byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[port] = tun
	delayed := make(chan delayedPacket, delayedMax)
	n.wg.Go(func() {
		defer close(delayed)
		n.forward(tun, port, delayed)
	})
	n.wg.Go(func() {
		for p := range delayed {
			time.Sleep(time.Until(p.due)) // a constant delay keeps packets in order
			_, _ = p.to.Write(p.packet)
		}
	})
}

type delayedPacket struct {
	due    time.Time
	to     *os.File
	packet []byte
}

// forward forwards the packets of one device. It drops those that are not IPv4 or have an unknown
// destination.
func (n *Network) forward(tun *os.File, from byte, delayed chan<- delayedPacket) {
	buf := make([]byte, 2*packetBytes)
	for {
		k, err := tun.Read(buf)
		if err != nil {
			return
		}
		packet := buf[:k]
		if k < 20 || packet[0]>>4 != 4 {
			continue
		}
		w := way{from: from, to: byte(binary.BigEndian.Uint32(packet[16:]))}
		n.mu.Lock()
		to, wrong := n.ports[w.to], n.ways[w]
		n.mu.Unlock()
		switch {
		case to == nil, wrong.Cut, rand.Float64() < wrong.Loss:
		case wrong.Delay > 0:
			select {
			case delayed <- delayedPacket{time.Now().Add(wrong.Delay), to, append([]byte(nil), packet...)}:
			default:
			}
		default:
			_, _ = to.Write(packet) // a failed write is packet loss
		}
	}
}

// Command returns the command line that runs a binary in a node's namespace.
func (n *Network) Command(i int, program string) []string {
	return []string{"ip", "netns", "exec", n.namespace(i), program}
}

// Impair replaces all impairments.
func (n *Network) Impair(ways map[Way]Impairment) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.ways)
	for w, wrong := range ways {
		n.ways[way{port(w.From), port(w.To)}] = wrong
	}
}

// Close removes everything. Processes in the namespaces must have ended.
func (n *Network) Close() {
	n.mu.Lock()
	for _, tun := range n.ports {
		_ = tun.Close() // this also removes the device
	}
	n.mu.Unlock()
	n.wg.Wait()
	for i := range n.nodes {
		_ = n.ip("netns", "del", n.namespace(i))
	}
}

func (n *Network) ip(args ...string) error { return command("ip", args...) }

func command(name string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
