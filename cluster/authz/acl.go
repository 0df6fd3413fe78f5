package authz

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Wildcard is the literal name that covers all resources, and the host that covers all
	// clients.
	Wildcard = "*"
	// UserType is the prefix of user principals.
	UserType = "User:"
	// ClusterName is the name of the only resource of the type cluster.
	ClusterName = "kafka-cluster"
	// TwoPhaseCommit is an operation on transactional ids that kmsg does not name.
	TwoPhaseCommit kmsg.ACLOperation = 15

	maxTextBytes = 4096
)

// ACL allows or denies an operation for a principal. Its fields are its identity.
type ACL struct {
	Type       kmsg.ACLResourceType
	Pattern    kmsg.ACLResourcePatternType // literal or prefixed
	Name       string                      // resource name or name prefix
	Principal  string                      // such as User:alice; User:* matches all users
	Host       string                      // an address, a range such as 10.0.0.0/8, or *
	Operation  kmsg.ACLOperation
	Permission kmsg.ACLPermissionType
}

// Compare orders ACLs so that those of one resource are adjacent.
func (a *ACL) Compare(b *ACL) int {
	return cmp.Or(
		cmp.Compare(a.Type, b.Type), strings.Compare(a.Name, b.Name), cmp.Compare(a.Pattern, b.Pattern),
		strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission),
	)
}

// Problem returns why the ACL is invalid, or "" if it is valid.
func (a *ACL) Problem() string {
	_, badRange := netip.ParsePrefix(a.Host)
	switch {
	case a.Type < kmsg.ACLResourceTypeTopic || a.Type > kmsg.ACLResourceTypeUser:
		return fmt.Sprintf("Invalid resourceType %v", a.Type)
	case a.Pattern != kmsg.ACLResourcePatternTypeLiteral && a.Pattern != kmsg.ACLResourcePatternTypePrefixed:
		return fmt.Sprintf("Invalid patternType %v", a.Pattern)
	case a.Operation < kmsg.ACLOperationAll || a.Operation > TwoPhaseCommit:
		return fmt.Sprintf("Invalid operation %v", a.Operation)
	case a.Permission != kmsg.ACLPermissionTypeDeny && a.Permission != kmsg.ACLPermissionTypeAllow:
		return fmt.Sprintf("Invalid permissionType %v", a.Permission)
	case a.Name == "":
		return "Resource name should not be empty"
	case a.Type == kmsg.ACLResourceTypeCluster && a.Name != ClusterName:
		return "The only valid name for the CLUSTER resource is " + ClusterName
	case !strings.Contains(a.Principal, ":"):
		return fmt.Sprintf("Could not parse principal from `%s` (no colon is present separating the principal type from the principal name)", a.Principal)
	case a.Host == "":
		return "Host should not be empty"
	case strings.Contains(a.Host, "/") && badRange != nil:
		return fmt.Sprintf("Invalid range of hosts `%s`", a.Host)
	case max(len(a.Name), len(a.Principal), len(a.Host)) > maxTextBytes:
		return fmt.Sprintf("A name, principal or host may have %d bytes at most", maxTextBytes)
	}
	return ""
}

// Filter selects ACLs as DescribeAcls and DeleteAcls do. A nil or "any" field matches everything.
type Filter struct {
	Type       kmsg.ACLResourceType
	Pattern    kmsg.ACLResourcePatternType // match: all patterns that cover the resource of that name
	Name       *string
	Principal  *string
	Host       *string
	Operation  kmsg.ACLOperation
	Permission kmsg.ACLPermissionType
}

// Problem returns why the filter is invalid, or "" if it is valid.
func (f *Filter) Problem() string {
	switch {
	case f.Type < kmsg.ACLResourceTypeAny || f.Type > kmsg.ACLResourceTypeUser,
		f.Pattern < kmsg.ACLResourcePatternTypeAny || f.Pattern > kmsg.ACLResourcePatternTypePrefixed:
		return "Unknown patternFilter."
	case f.Operation < kmsg.ACLOperationAny || f.Operation > TwoPhaseCommit,
		f.Permission < kmsg.ACLPermissionTypeAny || f.Permission > kmsg.ACLPermissionTypeAllow:
		return "Unknown entryFilter."
	}
	return ""
}

// Matches reports whether the filter selects an ACL.
func (f *Filter) Matches(a *ACL) bool {
	fits := func(want *string, have string) bool { return want == nil || *want == have }
	return (f.Type == kmsg.ACLResourceTypeAny || f.Type == a.Type) && f.matchesName(a) &&
		fits(f.Principal, a.Principal) && fits(f.Host, a.Host) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == a.Operation) &&
		(f.Permission == kmsg.ACLPermissionTypeAny || f.Permission == a.Permission)
}

func (f *Filter) matchesName(a *ACL) bool {
	switch {
	case f.Pattern != kmsg.ACLResourcePatternTypeAny && f.Pattern != kmsg.ACLResourcePatternTypeMatch && f.Pattern != a.Pattern:
		return false
	case f.Name == nil:
		return true
	case f.Pattern == kmsg.ACLResourcePatternTypeMatch:
		return a.covers(*f.Name)
	}
	return *f.Name == a.Name
}

// covers reports whether the ACL applies to the named resource.
func (a *ACL) covers(name string) bool {
	if a.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		return strings.HasPrefix(name, a.Name)
	}
	return a.Name == name || a.Name == Wildcard
}
