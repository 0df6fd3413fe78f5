package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
)

// The operations that commands need.
const (
	ToRead            = kmsg.ACLOperationRead
	ToWrite           = kmsg.ACLOperationWrite
	ToCreate          = kmsg.ACLOperationCreate
	ToDelete          = kmsg.ACLOperationDelete
	ToAlter           = kmsg.ACLOperationAlter
	ToDescribe        = kmsg.ACLOperationDescribe
	ToDescribeConfigs = kmsg.ACLOperationDescribeConfigs
	ToAlterConfigs    = kmsg.ACLOperationAlterConfigs
)

// need is a permission that a request needs. A broker's response says only which type of
// resource was denied, so the command supplies the rest.
type need struct {
	code  *kerr.Error // the error code of a denial
	op    kmsg.ACLOperation
	kind  kmsg.ACLResourceType
	names []string // empty if the command does not know them
}

// OnTopic is the permission for op on the named topics.
func OnTopic(op kmsg.ACLOperation, names ...string) need {
	return need{kerr.TopicAuthorizationFailed, op, kmsg.ACLResourceTypeTopic, names}
}

// OnGroup is the permission for op on a group.
func OnGroup(op kmsg.ACLOperation, name string) need {
	return need{kerr.GroupAuthorizationFailed, op, kmsg.ACLResourceTypeGroup, []string{name}}
}

// OnTxn is the permission for op on transactional IDs.
func OnTxn(op kmsg.ACLOperation, ids ...string) need {
	return need{kerr.TransactionalIDAuthorizationFailed, op, kmsg.ACLResourceTypeTransactionalId, ids}
}

// OnCluster is the permission for op on the cluster.
func OnCluster(op kmsg.ACLOperation) need {
	return need{kerr.ClusterAuthorizationFailed, op, kmsg.ACLResourceTypeCluster, []string{authz.ClusterName}}
}

// deniedError is an authorization failure with the permission that is missing.
type deniedError struct{ need }

func (e *deniedError) Unwrap() error { return e.code }

func (e *deniedError) Error() string {
	resource := func(name string) string {
		return authz.ResourceText(e.kind, kmsg.ACLResourcePatternTypeLiteral, name)
	}
	all := make([]string, len(e.names))
	for i, name := range e.names {
		all[i] = resource(name)
	}
	what, example := strings.Join(all, " or "), resource("NAME")
	switch len(all) {
	case 0:
		what = "a " + strings.TrimSuffix(resource(""), ":") + " that the command uses"
	case 1:
		example = what
	}
	return fmt.Sprintf("the user lacks %s on %s (%s); see 'chronik acl explain USER %s %s'",
		e.op, what, e.code.Message, authz.OperationText(e.op), example)
}

// Denied names the missing permission if err denies one of needs, and otherwise returns err.
func Denied(err error, needs ...need) error {
	if _, explained := errors.AsType[*deniedError](err); explained {
		return err
	}
	for _, n := range needs {
		if errors.Is(err, n.code) {
			return &deniedError{n}
		}
	}
	return err
}

// RequestError explains the error of a Kafka request that needs these permissions.
func RequestError(err error, needs ...need) error { return KafkaError(Denied(err, needs...), "") }
