package authz

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TypeWords are what people call the types of resources, from Kafka's lowest number on.
var TypeWords = [...]string{"topic", "group", "cluster", "transaction", "token", "user"}

// ResourceText returns a resource as people write it: "topic:orders", with an asterisk for all
// that begins so.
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

// OperationText returns the word for an operation.
func OperationText(op kmsg.ACLOperation) string {
	if op == TwoPhaseCommit {
		return "two-phase-commit"
	}
	return strings.ReplaceAll(strings.ToLower(op.String()), "_", "-")
}

// Text returns the ACL as a sentence's part.
func (a *ACL) Text() string {
	s := fmt.Sprintf("%s %s %s %s", strings.ToLower(a.Permission.String()), a.Principal, OperationText(a.Operation), ResourceText(a.Type, a.Pattern, a.Name))
	if a.Host != Wildcard {
		s += " from " + a.Host
	}
	return s
}
