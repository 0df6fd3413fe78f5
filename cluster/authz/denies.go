package authz

import "github.com/twmb/franz-go/pkg/kmsg"

// Denies reports whether a deny ACL forbids a client an operation on a resource. It is false if the
// client merely lacks an allow ACL, and for super users.
func (a *Authorizer) Denies(rules *Rules, c Client, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	return a != nil && !a.isSuper(c) && rules.judge(c, kind, name).deny.Has(op)
}
