package authz

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TypeWords are the display names of the resource types, in the order of Kafka's codes.
var TypeWords = [...]string{"topic", "group", "cluster", "transaction", "token", "user"}

// ResourceText formats a resource as in "topic:orders", with a trailing asterisk for a prefixed
// pattern.
func ResourceText(kind kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name string) string {
	at := int(kind - kmsg.ACLResourceTypeTopic)
	switch {
	case at < 0 || at >= len(TypeWords):
		return fmt.Sprintf("%v:%s", kind, name)
	case kind == kmsg.ACLResourceTypeCluster:
		return TypeWords[at]
	case pattern == kmsg.ACLResourcePatternTypePrefixed:
		name += Wildcard
	}
	return TypeWords[at] + ":" + name
}

// OperationText returns the display name of an operation.
func OperationText(op kmsg.ACLOperation) string {
	if op == TwoPhaseCommit {
		return "two-phase-commit"
	}
	return strings.ReplaceAll(strings.ToLower(op.String()), "_", "-")
}

// Text formats the ACL for use in a message.
func (a *ACL) Text() string {
	s := fmt.Sprintf("%s %s %s %s", strings.ToLower(a.Permission.String()), a.Principal, OperationText(a.Operation), ResourceText(a.Type, a.Pattern, a.Name))
	if a.Host != Wildcard {
		s += " from " + a.Host
	}
	return s
}
