package gossip

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Admission restricts which cluster a node without a cluster id may meet. See "Admission" in the
// package documentation.
type Admission struct {
	// Seeds are the configured addresses to join, as they are passed to [Gossip.Join].
	Seeds []string
	// ClusterID is the cluster that the node rejoins, if its data directory names one. No other
	// cluster is admitted then.
	ClusterID string
}

// gate is the state of an [Admission]. table.mu guards it.
type gate struct {
	seeds map[string]seed // by configured address
	own   []string        // ip:port at which other nodes reach this one

	former   string // Admission.ClusterID
	reached  string // the cluster that the seeds lead to
	promised string // the cluster that this node has agreed to found
	dialing  bool   // an exchange with a seed is in flight
}

// accepts reports whether a node that is self, and has no cluster id, may meet the member n.
func (g *gate) accepts(self, n *Node) bool {
	if g.former != "" {
		return n.ClusterID == g.former
	}
	if n.ClusterID == g.reached || n.ClusterID == g.promised {
		return true
	}
	return g.isRendezvous(self) && n.ClusterName == self.ClusterName && n.seeds.mayName(g.own)
}

// isRendezvous reports whether the node depends on being contacted: it has no seed but itself, and
// does not form a cluster alone.
func (g *gate) isRendezvous(self *Node) bool {
	for _, s := range g.seeds {
		if !s.own {
			return false
		}
	}
	return self.Expect != 1
}

// Promise admits the cluster that this node has agreed to found with other new nodes. It replaces
// an earlier promise.
func (g *Gossip) Promise(clusterID string) {
	g.table.changeGate(func(gate *gate) { gate.promised = clusterID })
}

func (t *table) changeGate(change func(*gate)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.gate != nil {
		change(t.gate)
	}
}

// screen returns why this node must not meet the given live nodes, or "" if it may. They are one
// node or a peer's whole view, in which one acceptable node suffices. The caller holds mu.
func (t *table) screen(peers []Member) string {
	self := &t.self.Load().Node
	if t.gate == nil || self.ClusterID != "" || len(peers) == 0 {
		return ""
	}
	misnamed := func(m Member) bool { return foreign(self.ClusterName, m.ClusterName) }
	members := slices.DeleteFunc(slices.Clone(peers), func(m Member) bool { return m.ClusterID == "" })
	if len(members) == 0 {
		if slices.ContainsFunc(peers, func(m Member) bool { return !misnamed(m) }) {
			return ""
		}
		return otherName(self, &peers[0])
	}
	company := t.cluster("")
	for i := range members {
		if m := &members[i]; m.ClusterID == company || t.gate.accepts(self, &m.Node) {
			t.gate.reached = m.ClusterID
			return ""
		}
	}
	if t.gate.former != "" {
		return sentence(t.gate.former, members[0].ClusterID, members[0].Name, members[0].Addr)
	}
	if i := slices.IndexFunc(members, misnamed); i >= 0 {
		return otherName(self, &members[i])
	}
	return fmt.Sprintf("%s%q, of node %s at %s; to join that cluster, add this address to --join",
		unsolicited, members[0].ClusterID, members[0].Name, members[0].Addr)
}

// unsolicited begins the reason for rejecting a cluster that no seed is known to lead to. The
// quoted cluster id follows.
const unsolicited = foreignSentence + " no address in this node's --join has led to cluster "

func otherName(self *Node, m *Member) string {
	return fmt.Sprintf("%s this node has cluster name %q, node %s at %s has %q; check --cluster-name and --join",
		foreignSentence, self.ClusterName, m.Name, m.Addr, m.ClusterName)
}

// exchangeWithSeed exchanges state with a seed and admits the cluster that it shows.
//
// memberlist does not tell its delegate which side began an exchange, but it returns the
// delegate's error only to the side that did. So the first exchange is rejected like any other,
// and the error identifies the seed's cluster for the second.
func (g *Gossip) exchangeWithSeed(at string) error {
	g.table.changeGate(func(gate *gate) { gate.dialing = true })
	defer g.table.changeGate(func(gate *gate) { gate.dialing = false })
	err := g.exchange(at)
	id := unsolicitedCluster(err)
	if id == "" {
		return err
	}
	g.table.changeGate(func(gate *gate) { gate.reached = id })
	return g.exchange(at)
}

// unsolicitedCluster returns the cluster that err rejects as unsolicited, or "". memberlist keeps
// only the text of an error.
func unsolicitedCluster(err error) string {
	if err == nil {
		return ""
	}
	_, rest, _ := strings.Cut(err.Error(), strings.TrimPrefix(unsolicited, foreignSentence))
	quoted, _ := strconv.QuotedPrefix(rest)
	id, _ := strconv.Unquote(quoted)
	return id
}

// newGate returns the gate of a node that is bound and does not gossip yet, nil without
// Options.Admission. Seeds that are host names are resolved by the first join.
func (g *Gossip) newGate() *gate {
	a := g.opts.Admission
	if a == nil {
		return nil
	}
	out := &gate{seeds: make(map[string]seed), own: []string{g.addr, g.bound.String()}, former: a.ClusterID}
	if g.bound.IP.IsUnspecified() {
		ips, _ := g.opts.interfacesForTesting() // the advertised address remains
		for _, ip := range ips {
			out.own = append(out.own, hostPort(ip, g.bound.Port))
		}
	}
	for _, addr := range a.Seeds {
		var ips []net.IPAddr
		host, port, _ := splitPort(addr) // Join reports the error
		if ip := net.ParseIP(host); ip != nil {
			ips = append(ips, net.IPAddr{IP: ip})
		}
		out.seeds[addr] = g.resolved(ips, port)
	}
	return out
}
