package broker

import (
	"bufio"
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"
)

// hostNames returns the node's host names: those in its settings, and the machine's name with and
// without each DNS search domain.
func (b *Broker) hostNames() []string {
	names := slices.Clone(b.cfg.AdminNames)
	addrs := []string{b.cfg.AdminAddr, b.cfg.RaftAddr, b.cfg.AdvertiseRaftAddr, b.cfg.GossipAddr, b.cfg.AdvertiseGossipAddr}
	for _, l := range b.cfg.Listeners {
		addrs = append(addrs, l.Addr, l.Advertise)
	}
	for _, addr := range addrs {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr // a gossip address may be advertised without a port
		}
		if host != "" {
			names = append(append(names, host), kubernetesShortNames(host)...)
		}
	}
	machine := hostName()
	names = append(names, machine)
	for _, domain := range searchDomains() {
		names = append(names, machine+"."+domain)
	}
	return names
}

// kubernetesShortNames returns the names that resolve inside Kubernetes to the pod
// POD.SERVICE.NAMESPACE.svc or its services; a StatefulSet's client service is taken to have the
// set's name. Names that end in a public top-level domain, as in a namespace "dev", are left out:
// a web page could own them and use them for DNS rebinding.
func kubernetesShortNames(host string) []string {
	labels := strings.Split(strings.ToLower(host), ".")
	if len(labels) < 4 || labels[3] != "svc" {
		return nil
	}
	pod, service, namespace := labels[0], labels[1], labels[2]
	names := []string{pod + "." + service, pod + "." + service + "." + namespace, service + "." + namespace}
	if ordinal := strings.LastIndexByte(pod, '-'); ordinal > 0 {
		names = append(names, pod[:ordinal]+"."+namespace)
	}
	return slices.DeleteFunc(names, func(name string) bool {
		suffix, icann := publicsuffix.PublicSuffix(name)
		return icann || strings.Contains(suffix, ".")
	})
}

// searchDomains returns the domains of resolv.conf(5).
func searchDomains() []string {
	file, err := os.Open("/etc/resolv.conf")
	if err != nil {
		return nil
	}
	defer file.Close()
	var domains []string
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if words := strings.Fields(lines.Text()); len(words) > 1 && (words[0] == "search" || words[0] == "domain") {
			domains = append(domains, words[1:]...)
		}
	}
	return domains
}

// adminConnsMax returns the admin API's connection limit for a limit of open files. See connsMax.
func adminConnsMax(files int) int { return max(8, min(512, files/16)) }
