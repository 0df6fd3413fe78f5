package authz

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Client is the sender of a request.
type Client struct {
	User string // without its type; ANONYMOUS if it has not authenticated
	Host netip.Addr
}

// ClientOf returns the client of a connection.
func ClientOf(user string, from net.Addr) Client {
	c := Client{User: user}
	if tcp, ok := from.(*net.TCPAddr); ok {
		c.Host = tcp.AddrPort().Addr().Unmap().WithZone("")
	}
	return c
}

// Authorizer applies [Rules] under a [Policy]. A nil Authorizer allows everything.
type Authorizer struct {
	policy Policy
	super  []string // user names without their type, sorted
}

// New returns an authorizer that enforces ACLs. Super users are principals, such as User:admin.
// allowIfNoACL is Kafka's allow.everyone.if.no.acl.found.
func New(superUsers []string, allowIfNoACL bool) (*Authorizer, error) {
	users, err := SuperUsers(superUsers)
	if err != nil {
		return nil, err
	}
	return (&Policy{Enforced: true, SuperUsers: users, AllowIfNoACL: allowIfNoACL}).Authorizer(), nil
}

// Allowed returns the operations that a client may perform on a resource.
func (a *Authorizer) Allowed(rules *Rules, c Client, kind kmsg.ACLResourceType, name string) Operations {
	if a == nil || a.isSuper(c) {
		return everyOperation
	}
	v := rules.judge(c, kind, name)
	if !v.covered && a.policy.AllowIfNoACL {
		return everyOperation
	}
	return v.allow &^ v.deny
}

func (a *Authorizer) isSuper(c Client) bool {
	_, is := slices.BinarySearch(a.super, c.User)
	return is
}

// AllowsAny reports whether the client may perform op on at least one resource of a type: an ACL
// allows it, and no deny ACL covers everything that this ACL does.
func (a *Authorizer) AllowsAny(rules *Rules, c Client, op kmsg.ACLOperation, kind kmsg.ACLResourceType) bool {
	if a.Allowed(rules, c, kind, "hardcode").Has(op) { // an arbitrary name: handles super users and resources without ACLs
		return true
	}
	own := slices.DeleteFunc(slices.Clone(rules.All()), func(r *ACL) bool {
		return r.Type != kind || !r.concerns(c) || r.Operation != op && r.Operation != kmsg.ACLOperationAll
	})
	allowed := func(r *ACL) bool {
		return r.Permission == kmsg.ACLPermissionTypeAllow && !slices.ContainsFunc(own, func(d *ACL) bool {
			return d.Permission == kmsg.ACLPermissionTypeDeny && d.includes(r)
		})
	}
	return slices.ContainsFunc(own, allowed)
}

// concerns reports whether the ACL applies to a client.
func (a *ACL) concerns(c Client) bool {
	hosts, _ := hostsOf(a.Host)
	return (a.Principal == UserType+c.User || a.Principal == UserType+Wildcard) && (a.Host == Wildcard || hosts.Contains(c.Host))
}

// includes reports whether an ACL covers all resources that another one does.
func (a *ACL) includes(b *ACL) bool {
	if a.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		return strings.HasPrefix(b.Name, a.Name) && (b.Pattern == a.Pattern || b.Name != Wildcard)
	}
	return a.Name == Wildcard || a.Name == b.Name && a.Pattern == b.Pattern
}
