package gossip

import (
	"hash/fnv"
	"net"
	"slices"
	"strconv"
)

// seed is what a configured address to join has last resolved to.
type seed struct {
	others []string // ip:port, without this node's own
	own    bool     // it resolves to this node only
}

// resolved classifies the addresses of a seed.
func (g *Gossip) resolved(ips []net.IPAddr, port int) seed {
	var s seed
	for _, ip := range ips {
		if !g.isSelf(ip.IP, port) && !g.isAlias(ip.IP, port) {
			s.others = append(s.others, hostPort(ip.IP, port))
		}
	}
	s.own = len(ips) > 0 && len(s.others) == 0
	return s
}

// isAlias reports whether an address means this node although it does not listen there. The
// machine's name may resolve to 127.0.1.1, or also to an address of the other IP version.
func (g *Gossip) isAlias(ip net.IP, port int) bool {
	bound := g.bound.IP
	sameKind := ip.IsLoopback() == bound.IsLoopback() && (ip.To4() == nil) == (bound.To4() == nil)
	if port != g.bound.Port || sameKind {
		return false
	}
	own, _ := g.opts.interfacesForTesting() // without them only loopback is known to be local
	return ip.IsLoopback() || slices.ContainsFunc(own, ip.Equal)
}

// isSeed reports whether addr is one of the configured addresses to join.
func (g *Gossip) isSeed(addr string) bool {
	return g.opts.Admission != nil && slices.Contains(g.opts.Admission.Seeds, addr)
}

// noteSeed records what a seed resolves to now, and announces a change.
func (g *Gossip) noteSeed(addr string, ips []net.IPAddr, port int) {
	s := g.resolved(ips, port)
	var digest seedDigest
	g.table.changeGate(func(gate *gate) {
		gate.seeds[addr] = s
		digest = digestOf(gate.seeds)
	})
	g.factsMu.Lock()
	defer g.factsMu.Unlock()
	was := g.Self()
	n := was
	n.seeds = digest
	if meta, err := n.encodeFitting(); err == nil && n != was {
		g.table.setSelf(n, meta)
		g.tell()
	}
}

// seedDigest is the gossiped form of a node's resolved seeds: a count byte, then a 32-bit hash of
// each address. It is empty if the node does not announce its seeds, as earlier versions do not.
type seedDigest string

const (
	digestAddrs = 8 // at most
	hashBytes   = 4
)

func digestOf(seeds map[string]seed) seedDigest {
	var addrs []string
	for _, s := range seeds {
		addrs = append(addrs, s.others...)
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	addrs = addrs[:min(len(addrs), digestAddrs)]
	digest := []byte{byte(len(addrs))}
	for _, addr := range addrs {
		digest = append(digest, hashOf(addr)...)
	}
	return seedDigest(digest)
}

// mayName reports whether one of addrs is among the seeds, or the seeds are unknown.
func (d seedDigest) mayName(addrs []string) bool {
	for at := 1; at+hashBytes <= len(d); at += hashBytes {
		hash := string(d[at : at+hashBytes])
		if slices.ContainsFunc(addrs, func(addr string) bool { return hashOf(addr) == hash }) {
			return true
		}
	}
	return d == ""
}

func hashOf(addr string) string {
	h := fnv.New32a()
	h.Write([]byte(addr))
	return string(h.Sum(nil))
}

func hostPort(ip net.IP, port int) string { return net.JoinHostPort(ip.String(), strconv.Itoa(port)) }
