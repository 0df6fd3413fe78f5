// Package authz authorizes client requests with the semantics of Kafka's StandardAuthorizer.
//
// An [ACL] allows or denies a principal an operation on resources. [Rules] is a snapshot of all
// ACLs of a cluster, stored in the metadata. An [Authorizer] evaluates them under the cluster's
// [Policy], which lists the super users and sets the default for resources without an ACL. Pass it
// the rules of the latest image:
//
//	authorizer.Allowed(image.ACLs(), client, kmsg.ACLResourceTypeTopic, "orders").Has(kmsg.ACLOperationRead)
//
// A nil Authorizer allows everything: ACLs are not enforced.
//
// The package is pure. Its values are immutable and safe for concurrent use. An authorization check
// must not allocate.
package authz
