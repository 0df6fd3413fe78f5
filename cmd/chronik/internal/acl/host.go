package acl

import (
	"net/netip"

	"chronik/cluster/authz"
	"chronik/cmd/chronik/internal/cli"
)

// checkACLHost rejects a host that brokers store, as Kafka does, but that no client can match.
func checkACLHost(host string) error {
	_, notAddr := netip.ParseAddr(host)
	hosts, notRange := netip.ParsePrefix(host)
	// The IPv4 addresses of clients are never compared in their IPv6 form.
	if host == authz.Wildcard || notAddr == nil || notRange == nil && !hosts.Addr().Is4In6() {
		return nil
	}
	return cli.Usagef("--host %q never matches, because ACLs compare IP addresses: give an address, a range such as 10.0.0.0/8, or *", host)
}
