// Package authz decides what clients may do, as Kafka's StandardAuthorizer.
//
// An [ACL] allows or denies a principal an operation on resources. [Rules] are
// all ACLs of a cluster at one moment, which the metadata hold. An [Authorizer]
// applies them under the cluster's [Policy]: its super users, and what holds
// where there is no ACL. Call it with the rules of the newest image:
//
//	authorizer.Allowed(image.ACLs(), client, kmsg.ACLResourceTypeTopic, "orders").Has(kmsg.ACLOperationRead)
//
// A nil Authorizer allows everything: ACLs are not enforced.
//
// It is pure, and everything in it is immutable and safe for concurrent use.
// It must never allocate while it decides.
package authz
