package gossip

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"
)

// routeTimeout bounds the name lookups that choose the machine's address.
const routeTimeout = 2 * time.Second

// router answers questions about names and routes. Tests replace the machine's.
type router struct {
	lookup  func(ctx context.Context, host string) ([]net.IPAddr, error)
	reverse func(ctx context.Context, ip string) ([]string, error)
	// source returns the local address of packets to ip, nil without a route.
	source func(ip net.IPAddr) net.IP
}

func machineRouter() router {
	return router{lookup: net.DefaultResolver.LookupIPAddr, reverse: net.DefaultResolver.LookupAddr, source: sourceOf}
}

// sourceOf asks the routing table. Connecting a UDP socket sends nothing.
func sourceOf(ip net.IPAddr) net.IP {
	conn, err := net.DialUDP("udp", nil, &net.UDPAddr{IP: ip.IP, Zone: ip.Zone, Port: 9})
	if err != nil {
		return nil
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return conn.LocalAddr().(*net.UDPAddr).IP
}

// OwnAddress returns the address at which the nodes at peers (host:port) reach this machine. If
// peers do not determine it, the route to fallback does, and then the order of [ownIP]. guessed
// reports that the machine has several addresses and peers did not decide between them.
func OwnAddress(peers []string, fallback net.IP) (ip net.IP, guessed bool, err error) {
	return machineRouter().ownAddress(interfaceIPs, peers, fallback)
}

func (r router) ownAddress(interfaces func() ([]net.IP, error), peers []string, fallback net.IP) (ip net.IP, guessed bool, err error) {
	own, _ := interfaces() // ownIP reports the error
	own = slices.DeleteFunc(own, func(ip net.IP) bool { return !isUsable(ip) })
	if len(own) == 1 {
		return own[0], false, nil
	}
	if ip = r.towards(peers, own); ip != nil {
		return ip, false, nil
	}
	if fallback != nil {
		ip = r.source(net.IPAddr{IP: fallback})
	}
	if !isUsable(ip) {
		ip, err = ownIP(interfaces)
	}
	rival := func(other net.IP) bool { return !other.Equal(ip) && (other.To4() == nil) == (ip.To4() == nil) }
	return ip, err == nil && slices.ContainsFunc(own, rival), err
}

// isUsable reports whether another machine can reach ip without knowing its interface.
func isUsable(ip net.IP) bool {
	return ip.IsGlobalUnicast() || ip.To4() != nil && ip.IsLinkLocalUnicast()
}

// towards returns the local address on the route to the first peer that has one, or nil.
func (r router) towards(peers []string, own []net.IP) net.IP {
	ctx, cancel := context.WithTimeout(context.Background(), routeTimeout)
	defer cancel()
	var local []string // names that resolve to loopback
	for _, peer := range peers {
		host, _, err := net.SplitHostPort(peer)
		if err != nil {
			continue
		}
		ips, _ := r.lookup(ctx, host) // another peer may resolve
		slices.SortStableFunc(ips, func(a, b net.IPAddr) int { return len(b.IP.To4()) - len(a.IP.To4()) })
		for _, ip := range ips {
			if !ip.IP.IsLoopback() {
				if source := r.source(ip); isUsable(source) {
					return source
				}
			} else if host != "localhost" && net.ParseIP(host) == nil {
				local = append(local, host)
			}
		}
	}
	return r.named(ctx, local, own)
}

// named returns the address in own whose reverse lookup gives one of hosts, or nil. Debian maps a
// machine's own name to 127.0.1.1, which hides the address that other machines get for that name.
func (r router) named(ctx context.Context, hosts []string, own []net.IP) net.IP {
	for _, host := range hosts {
		for _, ip := range own {
			names, _ := r.reverse(ctx, ip.String()) // many addresses have no name
			if slices.ContainsFunc(names, func(name string) bool {
				return strings.HasPrefix(strings.ToLower(name)+".", strings.ToLower(strings.TrimSuffix(host, "."))+".")
			}) {
				return ip
			}
		}
	}
	return nil
}
