package broker

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
)

// Listener is a named address for Kafka clients. Its clients receive the other nodes' addresses for
// the listener of the same name.
type Listener struct {
	Name string // upper case, such as INTERNAL
	Addr string // host:port to listen on; port 0 picks a free one
	// Advertise is the host:port advertised to clients; port 0 means the bound port. Default: the
	// address that Addr is bound to.
	Advertise string
	// Protocol is one of [ProtocolPlain], [ProtocolTLS], [ProtocolLogin] and [ProtocolTLSLogin].
	// Default: Name if that is a protocol, otherwise ProtocolPlain.
	Protocol string
}

// defaultListener is the name of the listener that is made from KafkaAddr.
const defaultListener = "PLAINTEXT"

var listenerName = regexp.MustCompile(`^[A-Z][A-Z0-9_]{0,99}$`)

// ParseListeners parses Kafka's listeners and advertised.listeners: comma-separated lists of
// NAME://HOST:PORT.
func ParseListeners(listeners, advertised string) ([]Listener, error) {
	var out []Listener
	at := make(map[string]int)
	for name, addr := range splitListeners(listeners) {
		if _, twice := at[name]; twice {
			return nil, fmt.Errorf("listeners: %s is defined twice", name)
		}
		at[name] = len(out)
		out = append(out, Listener{Name: name, Addr: addr})
	}
	for name, addr := range splitListeners(advertised) {
		i, ok := at[name]
		if !ok {
			return nil, fmt.Errorf("advertised-listeners: %q is not defined in listeners", name)
		}
		out[i].Advertise = addr
	}
	return out, nil
}

// splitListeners yields names and addresses. A malformed item yields a listener that validation
// rejects.
func splitListeners(s string) func(yield func(name, addr string) bool) {
	return func(yield func(name, addr string) bool) {
		for part := range strings.SplitSeq(s, ",") {
			if part = strings.TrimSpace(part); part == "" {
				continue
			}
			name, addr, ok := strings.Cut(part, "://")
			if !ok {
				name, addr = part, ""
			}
			if !yield(name, addr) {
				return
			}
		}
	}
}

func (l *Listener) validate() error {
	if !listenerName.MatchString(l.Name) {
		return fmt.Errorf("listener %q is not NAME://HOST:PORT with a name in upper case", l.Name)
	}
	if _, _, err := net.SplitHostPort(l.Addr); err != nil {
		return fmt.Errorf("listener %s: %q is not HOST:PORT: %w", l.Name, l.Addr, err)
	}
	if l.Advertise == "" {
		return nil
	}
	host, _, err := net.SplitHostPort(l.Advertise)
	if err == nil && host == "" {
		err = errors.New("it names no host")
	}
	if err == nil && isWildcard(host) {
		err = errWildcard
	}
	if err != nil {
		return fmt.Errorf("advertised listener %s %q: %w", l.Name, l.Advertise, err)
	}
	return nil
}

var errWildcard = errors.New("it is a wildcard, which other machines cannot connect to; advertise a host name or an address of this machine")

// isWildcard reports whether host is 0.0.0.0 or ::, in any notation.
func isWildcard(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.WithZone("").Unmap().IsUnspecified()
	}
	return host != "" && strings.Trim(host, "0.") == "" // resolvers read "0" as 0.0.0.0
}

// PortError reports that a node cannot bind one of its addresses.
type PortError struct {
	Setting string // its name, such as kafka-addr
	Addr    string
	Err     error
}

// Error implements error.
func (e *PortError) Error() string { return fmt.Sprintf("%s %s: %v", e.Setting, e.Addr, e.Err) }

// Unwrap implements errors.Unwrap.
func (e *PortError) Unwrap() error { return e.Err }

// Check reports what would stop a node with these settings on this machine, without starting it. It
// joins the errors of key and certificate files, a [DirError] for an unusable data directory, and a
// [PortError] for each address that cannot be bound.
func Check(cfg Config) error {
	cfg.EnsureDefaults()
	b := &Broker{cfg: cfg}
	defer b.closePorts()
	_, keysErr := loadGossipKeys(cfg.GossipKeys)
	_, certsErr := openCertificates(&cfg)
	return errors.Join(keysErr, certsErr, datadir.Check(cfg.FS, cfg.DataDir), b.listen())
}

// listen binds all ports, so that every conflict is reported before storage is touched. The Kafka
// ports refuse connections until openPorts.
func (b *Broker) listen() error {
	var errs []error
	refused := func(setting, addr string, err error) bool {
		if err != nil {
			errs = append(errs, &PortError{setting, addr, err})
		}
		return err != nil
	}
	for i := range b.cfg.Listeners {
		l := &b.cfg.Listeners[i]
		ln, err := takePort(l.Addr)
		if refused(b.listenerSetting(l), l.Addr, err) {
			continue
		}
		b.servers.kafkaLns = append(b.servers.kafkaLns, ln)
		adv, err := advertised("advertised listener "+l.Name, l.Advertise, ln.Addr())
		if err != nil {
			return err
		}
		adv.Name = l.Name
		b.servers.advertise = append(b.servers.advertise, adv)
		b.addrs.Listeners = append(b.addrs.Listeners, Listener{Name: l.Name, Addr: ln.Addr().String(), Advertise: core.HostPort(adv)})
	}
	var err error
	b.servers.adminLn, err = net.Listen("tcp", b.cfg.AdminAddr)
	refused("admin-addr", b.cfg.AdminAddr, err)
	b.net.raftLn, err = net.Listen("tcp", b.cfg.RaftAddr)
	refused("raft-addr", b.cfg.RaftAddr, err)
	// Gossip opens its own sockets, but its errors cannot be classified.
	refused("gossip-addr", b.cfg.GossipAddr, tryPort(b.cfg.GossipAddr))
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	b.addrs.Kafka = b.addrs.Listeners[0].Addr
	b.addrs.Admin = b.servers.adminLn.Addr().String()
	b.addrs.Raft = b.net.raftLn.Addr().String()
	raft, err := advertised("advertise-raft-addr", b.cfg.AdvertiseRaftAddr, b.net.raftLn.Addr())
	b.net.raftAddr = core.HostPort(raft)
	return err
}

// tryPort returns an error unless an address is free for TCP and UDP.
func tryPort(addr string) error {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer ln.Close()
	packets, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return packets.Close()
}

// closePorts releases the ports.
func (b *Broker) closePorts() {
	for _, ln := range append(b.servers.kafkaLns, b.servers.adminLn, b.net.raftLn) {
		if ln != nil {
			ln.Close()
		}
	}
}

// openPorts lets Kafka clients connect.
func (b *Broker) openPorts() error {
	for i, ln := range b.servers.kafkaLns {
		opened, err := ln.(*port).open()
		if err != nil {
			l := &b.cfg.Listeners[i]
			return &PortError{b.listenerSetting(l), l.Addr, err}
		}
		b.servers.kafkaLns[i] = opened
	}
	return nil
}

// listenerSetting names the setting that a listener comes from.
func (b *Broker) listenerSetting(l *Listener) string {
	if l.Name == defaultListener && l.Addr == b.cfg.KafkaAddr {
		return "kafka-addr"
	}
	return "listener " + l.Name
}

// advertised returns the address to advertise: the value of the named setting, or else the bound
// address.
func advertised(name, setting string, bound net.Addr) (metafsm.Listener, error) {
	addr := bound.(*net.TCPAddr)
	l := metafsm.Listener{Host: addr.IP.String(), Port: uint16(addr.Port)}
	if setting == "" {
		if addr.IP.IsUnspecified() {
			// For a wildcard address, the host name is the best guess.
			l.Host = hostName()
		}
		return l, nil
	}
	host, port, err := net.SplitHostPort(setting)
	if err != nil {
		return l, fmt.Errorf("%s %q: %w", name, setting, err)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return l, fmt.Errorf("%s %q: port %q is not a number up to 65535", name, setting, port)
	}
	l.Host = host
	if n != 0 {
		l.Port = uint16(n)
	}
	return l, nil
}
