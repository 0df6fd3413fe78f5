package gossip

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

func isWildcard(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || (ip != nil && ip.IsUnspecified())
}

// ownIP chooses the machine's address: private IPv4 first, then any IPv4, then
// IPv6, in the order of the interfaces. Loopback and link-local ones never.
func ownIP(interfaces func() ([]net.IP, error)) (net.IP, error) {
	ips, err := interfaces()
	if err != nil {
		return nil, fmt.Errorf("list this machine's addresses: %w", err)
	}
	best, bestRank := net.IP(nil), 0
	for _, ip := range ips {
		rank := 0
		switch v4 := ip.To4() != nil; {
		case !ip.IsGlobalUnicast():
		case v4 && ip.IsPrivate():
			rank = 3
		case v4:
			rank = 2
		default:
			rank = 1
		}
		if rank > bestRank {
			best, bestRank = ip, rank
		}
	}
	if best == nil {
		return nil, fmt.Errorf("the node listens on a wildcard address and this machine has only loopback addresses: " +
			"set --advertise-gossip-addr, or bind to a specific address")
	}
	return best, nil
}

// localBridges are the name prefixes of bridges that container and VM runtimes create. Their
// addresses are usually the same on every machine.
var localBridges = []string{"docker", "br-", "podman", "cni", "virbr", "lxcbr", "lxdbr"}

// bridgesLast orders interfaces so that local bridges come last.
func bridgesLast(ifs []net.Interface) {
	rank := func(i net.Interface) int {
		if slices.ContainsFunc(localBridges, func(prefix string) bool { return strings.HasPrefix(i.Name, prefix) }) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(ifs, func(a, b net.Interface) int { return rank(a) - rank(b) })
}

// interfaceIPs returns the addresses of all interfaces that are up, those of local bridges last.
func interfaceIPs() ([]net.IP, error) {
	ifs, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	bridgesLast(ifs)
	var out []net.IP
	for _, i := range ifs {
		if i.Flags&net.FlagUp == 0 {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			return nil, err
		}
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok {
				out = append(out, n.IP)
			}
		}
	}
	return out, nil
}

// lookup returns the first address of a host, or the IP that it is.
func lookup(host string) (net.IP, error) {
	if ip := net.ParseIP(host); ip != nil {
		return ip, nil
	}
	ips, err := net.LookupIP(host)
	if err != nil {
		return nil, err
	}
	for _, ip := range ips {
		if ip.To4() != nil {
			return ip, nil
		}
	}
	return ips[0], nil
}

// bindAddr splits host:port; a missing host is the IPv4 wildcard.
func bindAddr(addr string) (net.IP, int, error) {
	host, port, err := splitPort(addr)
	if err != nil {
		return nil, 0, err
	}
	if host == "" {
		return net.IPv4zero, port, nil
	}
	ip, err := lookup(host)
	return ip, port, err
}

// advertised chooses the address to advertise to peers; port 0 means the bound port.
func (o *Options) advertised(bound net.IP) (net.IP, int, error) {
	if o.AdvertiseAddr == "" {
		if !bound.IsUnspecified() {
			return bound, 0, nil
		}
		ip, err := o.machineAddress()
		return ip, 0, err
	}
	host, port := o.AdvertiseAddr, 0
	if net.ParseIP(host) == nil {
		if _, _, err := net.SplitHostPort(o.AdvertiseAddr); err == nil {
			if host, port, err = splitPort(o.AdvertiseAddr); err != nil {
				return nil, 0, err
			}
		}
	}
	if isWildcard(host) {
		return nil, 0, fmt.Errorf("%q is a wildcard: advertise an address that other nodes can connect to", o.AdvertiseAddr)
	}
	ip, err := lookup(host)
	if err != nil {
		return nil, 0, fmt.Errorf("address to advertise: %w", err)
	}
	return ip, port, nil
}

// machineAddress returns the address to advertise for a wildcard listener.
func (o *Options) machineAddress() (net.IP, error) {
	var peers []string
	if o.Admission != nil {
		peers = slices.Clone(o.Admission.Seeds)
	}
	ip, guessed, err := o.routerForTesting.ownAddress(o.interfacesForTesting, append(peers, o.Self.RaftAddr), nil)
	if guessed && len(peers) > 0 {
		o.Logger.Warn().Stringer("address", ip).
			Msg("--join does not determine which of this machine's addresses to advertise; set --advertise-gossip-addr if this one is wrong")
	}
	return ip, err
}

func splitPort(addr string) (string, int, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("address %s: invalid port %q", addr, port)
	}
	return host, int(n), nil
}
