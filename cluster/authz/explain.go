package authz

import "github.com/twmb/franz-go/pkg/kmsg"

// Reason is what decides about an operation.
type Reason uint8

// The reasons, in the order in which they are looked for.
const (
	NoAuthorizer Reason = iota
	SuperUser
	Denied     // by an ACL
	AllowedBy  // an ACL
	NotCovered // there is no ACL for the resource, also none for others
	NotAllowed // none of those that there are allows it
)

// Decision is what comes of an operation, and why.
type Decision struct {
	Allowed bool
	Reason  Reason
	ACL     *ACL // of Denied and AllowedBy
}

// Explain decides as [Authorizer.Allowed] does, and says why. It looks at each ACL.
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
