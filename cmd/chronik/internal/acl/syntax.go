package acl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// This file parses and prints the command line's ACL syntax: "alice read,write topic:orders-*".

// resource is the resource pattern of an ACL.
type resource struct {
	kind    kmsg.ACLResourceType
	pattern kmsg.ACLResourcePatternType
	name    string
}

// parseResource parses TYPE:NAME. A trailing asterisk makes the name a prefix; alone it matches all
// names.
func parseResource(s string) (r resource, err error) {
	word, name, named := strings.Cut(s, ":")
	if at := slices.Index(authz.TypeWords[:], strings.ToLower(word)); at >= 0 {
		r.kind = kmsg.ACLResourceTypeTopic + kmsg.ACLResourceType(at)
	}
	r.pattern = kmsg.ACLResourcePatternTypeLiteral
	switch {
	case r.kind == 0 && named:
		return r, cli.Usagef("resource %q: unknown type %q; use one of %s", s, word, strings.Join(authz.TypeWords[:], ", "))
	case r.kind == kmsg.ACLResourceTypeCluster && (name == "" || name == authz.ClusterName):
		r.name = authz.ClusterName
	case r.kind == kmsg.ACLResourceTypeCluster:
		return r, cli.Usagef("resource %q: the cluster takes no name; write cluster", s)
	case name == "":
		return r, cli.Usagef("resource %q is not TYPE:NAME, such as topic:orders", s)
	case name != authz.Wildcard && strings.HasSuffix(name, authz.Wildcard):
		r.pattern, r.name = kmsg.ACLResourcePatternTypePrefixed, strings.TrimSuffix(name, authz.Wildcard)
	default:
		r.name = name
	}
	return r, nil
}

// String returns the resource as parseResource reads it.
func (r resource) String() string { return authz.ResourceText(r.kind, r.pattern, r.name) }

// principalOf adds the User: prefix to a name that lacks it.
func principalOf(user string) string {
	if strings.HasPrefix(user, authz.UserType) {
		return user
	}
	return authz.UserType + user
}

// operationNames returns the names of all operations.
func operationNames() (all []string) {
	for op := kmsg.ACLOperationAll; op <= authz.TwoPhaseCommit; op++ {
		all = append(all, authz.OperationText(op))
	}
	return all
}

// parseOperation parses an operation and checks that it applies to the resource type.
func parseOperation(s string, kind kmsg.ACLResourceType) (kmsg.ACLOperation, error) {
	word := strings.ReplaceAll(strings.ToLower(s), "_", "-")
	at := slices.Index(operationNames(), word)
	if at < 0 {
		err := fmt.Errorf("unknown operation %q", s)
		if near := text.Nearest(word, operationNames()); near != "" {
			err = fmt.Errorf("%w, did you mean %q?", err, near)
		}
		return 0, &cli.UsageError{Err: err}
	}
	op := kmsg.ACLOperationAll + kmsg.ACLOperation(at)
	if op != kmsg.ACLOperationAll && !authz.Known(kind).Has(op) {
		var known []string
		for op := kmsg.ACLOperationRead; op <= authz.TwoPhaseCommit; op++ {
			if authz.Known(kind).Has(op) {
				known = append(known, authz.OperationText(op))
			}
		}
		return 0, cli.Usagef("%s does not apply to %s; use one of %s, all", word, resource{kind: kind, name: "NAME"}, strings.Join(known, ", "))
	}
	return op, nil
}

// Info is an ACL in JSON output.
type Info struct {
	Principal  string `json:"principal"`
	Permission string `json:"permission"` // allow or deny
	Operation  string `json:"operation"`
	Resource   string `json:"resource"`
	Host       string `json:"host"`
}

func infoOf(a *authz.ACL) Info {
	return Info{a.Principal, strings.ToLower(a.Permission.String()), authz.OperationText(a.Operation), resource{a.Type, a.Pattern, a.Name}.String(), a.Host}
}

func infosOf(acls []*authz.ACL) []Info {
	all := []Info{}
	for _, a := range acls {
		all = append(all, infoOf(a))
	}
	return all
}

// String returns the ACL in one line.
func (a Info) String() string {
	s := fmt.Sprintf("%s %s %s %s", a.Permission, a.Principal, a.Operation, a.Resource)
	if a.Host != authz.Wildcard {
		s += " from " + a.Host
	}
	return s
}
