package authz

import "github.com/twmb/franz-go/pkg/kmsg"

// Operations is a set of operations, with Kafka's numbers as bits.
type Operations uint32

const everyOperation = ^Operations(0)

func setOf(all ...kmsg.ACLOperation) (set Operations) {
	for _, op := range all {
		set |= 1 << op
	}
	return set
}

// Has reports whether an operation is in the set.
func (o Operations) Has(op kmsg.ACLOperation) bool { return o>>op&1 != 0 }

var (
	impliesDescribe = setOf(kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter)
	impliesConfigs  = setOf(kmsg.ACLOperationAlterConfigs)
)

// known lists the valid operations for each resource type.
var known = [...]Operations{
	kmsg.ACLResourceTypeTopic: setOf(kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDelete,
		kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs),
	kmsg.ACLResourceTypeGroup: setOf(kmsg.ACLOperationRead, kmsg.ACLOperationDelete, kmsg.ACLOperationDescribe,
		kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs),
	kmsg.ACLResourceTypeCluster: setOf(kmsg.ACLOperationCreate, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe,
		kmsg.ACLOperationClusterAction, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationIdempotentWrite),
	kmsg.ACLResourceTypeTransactionalId: setOf(kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe, TwoPhaseCommit),
	kmsg.ACLResourceTypeDelegationToken: setOf(kmsg.ACLOperationDescribe),
	kmsg.ACLResourceTypeUser:            setOf(kmsg.ACLOperationCreateTokens, kmsg.ACLOperationDescribeTokens),
}

// Known returns the valid operations for a resource type.
func Known(kind kmsg.ACLResourceType) Operations { return known[kind] }

// granted returns the operations that an ACL allows or denies. Allowing an operation may imply
// Describe or DescribeConfigs; denying one implies nothing.
func (a *ACL) granted() Operations {
	if a.Operation == kmsg.ACLOperationAll {
		return everyOperation
	}
	set := setOf(a.Operation)
	if a.Permission == kmsg.ACLPermissionTypeAllow {
		if set&impliesDescribe != 0 {
			set |= setOf(kmsg.ACLOperationDescribe)
		}
		if set&impliesConfigs != 0 {
			set |= setOf(kmsg.ACLOperationDescribeConfigs)
		}
	}
	return set
}
