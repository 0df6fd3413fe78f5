package metafsm

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/authz"
)

// aclsLevel is the level from which on there are ACLs.
const aclsLevel = 2

// Limits of ACLs.
const (
	maxACLs     = 100_000
	maxACLBytes = 4096 // of each text
)

// HasACLs reports whether the cluster's level allows [AlterACLs].
func (i *Image) HasACLs() bool { return i.level >= aclsLevel }

// ACLs returns all ACLs. Images between which none has changed return the same.
func (i *Image) ACLs() *authz.Rules { return i.acls }

// AlterACLs adds ACLs and removes others, the latter last. Adding what is there and removing
// what is not there changes nothing.
type AlterACLs struct{ Add, Remove []authz.ACL }

func (c *AlterACLs) kind() Kind { return KindAlterACLs }

func (c *AlterACLs) level() uint32 { return aclsLevel }

func (c *AlterACLs) fields(x *codec) {
	one := func(x *codec, a *authz.ACL) { x.record((*acl)(a)) }
	list(x, &c.Add, one)
	list(x, &c.Remove, one)
}

// acl lists the fields of an ACL.
type acl authz.ACL

func (a *acl) fields(x *codec) {
	small(x, &a.Type)
	small(x, &a.Pattern)
	x.str(&a.Name)
	x.str(&a.Principal)
	x.str(&a.Host)
	small(x, &a.Operation)
	small(x, &a.Permission)
}

func pointerToACL(x *codec, a **authz.ACL) {
	if x.mode == reading {
		*a = new(authz.ACL)
	}
	x.record((*acl)(*a))
}

func (c *AlterACLs) apply(d *draft) Result {
	for i := range c.Add {
		if !validACL(&c.Add[i]) {
			return refuse(kerr.InvalidRequest, "the ACL of principal %q for resource %q is malformed", c.Add[i].Principal, c.Add[i].Name)
		}
	}
	after := d.image.acls.With(c.Add, c.Remove)
	if len(after.All()) > maxACLs {
		return refuse(kerr.PolicyViolation, "a cluster can have at most %d ACLs", maxACLs)
	}
	d.image.acls = after
	return Result{}
}

// validACL reports whether an ACL can be stored. The proposer checks whether it is meaningful; see
// [authz.ACL.Problem].
func validACL(a *authz.ACL) bool {
	return a.Type >= 2 && a.Type <= 7 && a.Pattern >= 3 && a.Pattern <= 4 && a.Operation >= 2 && a.Operation <= 15 &&
		a.Permission >= 2 && a.Permission <= 3 && a.Name != "" && max(len(a.Name), len(a.Principal), len(a.Host)) <= maxACLBytes
}
