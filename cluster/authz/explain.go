package authz

import "github.com/twmb/franz-go/pkg/kmsg"

// Reason is the cause of an authorization decision.
type Reason uint8

// The reasons, in evaluation order.
const (
	NoAuthorizer Reason = iota
	SuperUser
	Denied     // by an ACL
	AllowedBy  // an ACL
	NotCovered // the resource has no ACL for any principal
	NotAllowed // the resource has ACLs, but none allows the operation
)

// Decision is the result of an authorization check, with its reason.
type Decision struct {
	Allowed bool
	Reason  Reason
	ACL     *ACL // of Denied and AllowedBy
}

// Explain decides like [Authorizer.Allowed] and also returns the reason. It scans all ACLs.
func (a *Authorizer) Explain(rules *Rules, c Client, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) Decision {
	switch {
	case a == nil:
		return Decision{Allowed: true, Reason: NoAuthorizer}
	case a.isSuper(c):
		return Decision{Allowed: true, Reason: SuperUser}
	}
	d := Decision{Allowed: a.policy.AllowIfNoACL, Reason: NotCovered}
	for _, r := range rules.All() {
		if r.Type != kind || !r.covers(name) {
			continue
		}
		if d.Reason == NotCovered {
			d = Decision{Reason: NotAllowed}
		}
		switch {
		case !r.concerns(c) || !r.granted().Has(op):
		case r.Permission == kmsg.ACLPermissionTypeDeny:
			return Decision{Reason: Denied, ACL: r}
		case d.ACL == nil:
			d = Decision{Allowed: true, Reason: AllowedBy, ACL: r}
		}
	}
	return d
}
