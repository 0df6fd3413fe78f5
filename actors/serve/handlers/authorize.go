package handlers

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// Short names for ACL operations and resource types.
const (
	toRead              = kmsg.ACLOperationRead
	toWrite             = kmsg.ACLOperationWrite
	toCreate            = kmsg.ACLOperationCreate
	toDelete            = kmsg.ACLOperationDelete
	toAlter             = kmsg.ACLOperationAlter
	toDescribe          = kmsg.ACLOperationDescribe
	toActForCluster     = kmsg.ACLOperationClusterAction
	toDescribeConfigs   = kmsg.ACLOperationDescribeConfigs
	toAlterConfigs      = kmsg.ACLOperationAlterConfigs
	toWriteIdempotently = kmsg.ACLOperationIdempotentWrite

	aTopic       = kmsg.ACLResourceTypeTopic
	aGroup       = kmsg.ACLResourceTypeGroup
	theCluster   = kmsg.ACLResourceTypeCluster
	aTransaction = kmsg.ACLResourceTypeTransactionalId
)

// Permission is an operation on a type of resource.
type Permission struct {
	Operation kmsg.ACLOperation
	Type      kmsg.ACLResourceType
}

// String returns the operation and resource type in lower case.
func (r Permission) String() string {
	return strings.ToLower(strings.ReplaceAll(r.Operation.String()+" "+r.Type.String(), "_", " "))
}

// permissions are the permissions of a request's sender under one version of the ACLs. They are safe
// for concurrent use. The zero value denies everything.
type permissions struct {
	// unrestricted is set if ACLs do not apply to the client. No other field is set then.
	unrestricted bool

	authorizer *authz.Authorizer
	rules      *authz.Rules
	client     authz.Client
	// For logging and auditing denials.
	h        *Handler
	conn     *conn.Conn
	api      *API
	clientID string
}

// authorizer returns the authorizer of the current policy, or nil if ACLs are not enforced.
func (h *Handler) authorizer() *authz.Authorizer {
	if h.opts.Authorizer == nil {
		return nil
	}
	return h.opts.Authorizer()
}

// authorizerOf returns the authorizer for a connection, or nil if its client needs no ACLs.
func (h *Handler) authorizerOf(c *conn.Conn) *authz.Authorizer {
	a := h.authorizer()
	if a == nil || a.ExemptsPlaintext() && c.IsPlaintext() {
		return nil
	}
	return a
}

// hasACLs reports whether the cluster enforces ACLs.
func (h *Handler) hasACLs() bool { return h.authorizer() != nil }

// needsACLs reports whether the client of a connection needs ACLs.
func (h *Handler) needsACLs(c *conn.Conn) bool { return h.authorizerOf(c) != nil }

func (h *Handler) permissionsOf(r *conn.Request) permissions {
	a := h.producerPermissionsOf(r)
	if !a.unrestricted {
		a.clientID = string(r.Header.ClientID)
	}
	return a
}

// producerPermissionsOf omits the client id, which costs an allocation and only explains the denials
// of consumers.
func (h *Handler) producerPermissionsOf(r *conn.Request) permissions {
	a := h.authorizerOf(r.Conn)
	if a == nil {
		return permissions{unrestricted: true}
	}
	return permissions{
		authorizer: a, rules: h.opts.Metadata.Image().ACLs(), client: authz.ClientOf(r.Conn.User(), r.Conn.RemoteAddr()),
		h: h, conn: r.Conn, api: rows[r.Header.Key],
	}
}

// sees reports whether the client has a permission. It is for filtering responses and records no denial.
func (a *permissions) sees(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	return a.unrestricted || a.authorizer != nil && a.authorizer.Allowed(a.rules, a.client, kind, name).Has(op)
}

// seesAny reports whether the client may have a permission on some resource of a type.
func (a *permissions) seesAny(op kmsg.ACLOperation, kind kmsg.ACLResourceType) bool {
	return a.unrestricted || a.authorizer != nil && a.authorizer.AllowsAny(a.rules, a.client, op, kind)
}

// may reports whether the client has a permission, and logs and audits a denial.
func (a *permissions) may(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	if allowed := a.sees(op, kind, name); allowed || a.h == nil {
		return allowed
	}
	a.h.opts.Audit.Refused(a.conn, a.api.Key, &a.api.audit, op, kind, name)
	a.noteDenial(op, kind, name)
	a.h.denials.Info().Str("user", a.client.User).Stringer("host", a.client.Host).Stringer("operation", op).
		Stringer("type", kind).Str("name", name).Msg("request denied by ACLs; see chronik acl explain")
	return false
}

// mayToCluster is may for the cluster as a whole.
func (a *permissions) mayToCluster(op kmsg.ACLOperation) bool {
	return a.may(op, theCluster, authz.ClusterName)
}

// authorized returns the authorized_operations field of a response.
func (a *permissions) authorized(asked bool, kind kmsg.ACLResourceType, name string) int32 {
	switch {
	case !asked:
		return noAuthorizedOperations
	case a.unrestricted:
		return int32(authz.Known(kind)) //nolint:gosec // few bits
	case a.authorizer == nil, kind == theCluster && !a.sees(toDescribe, kind, name):
		return 0
	}
	return int32(a.authorizer.Allowed(a.rules, a.client, kind, name) & authz.Known(kind)) //nolint:gosec // few bits
}

// noAuthorizedOperations is the protocol's value for "not requested".
const noAuthorizedOperations = -2147483648

// split divides the items of a request into allowed and denied ones. A non-nil list stays
// non-nil, because nil often means all items.
func split[T any](a *permissions, op kmsg.ACLOperation, kind kmsg.ACLResourceType, all []T, name func(*T) string) (allowed, refused []T) {
	if a.unrestricted {
		return all, nil
	}
	return splitIf(all, func(t *T) bool { return a.may(op, kind, name(t)) })
}

func splitIf[T any](all []T, is func(*T) bool) (yes, no []T) {
	if all == nil {
		return nil, nil
	}
	yes = make([]T, 0, len(all))
	for i := range all {
		if is(&all[i]) {
			yes = append(yes, all[i])
		} else {
			no = append(no, all[i])
		}
	}
	return yes, no
}

// topicPermissions caches the topic permissions of a connection's client. They are valid while the
// ACLs and the authorizer are the same.
type topicPermissions struct {
	rules      *authz.Rules
	authorizer *authz.Authorizer
	known      map[string]authz.Operations // nil before the first use
}

// rememberedTopics bounds the topics in a connection's cache.
const rememberedTopics = 1024

// mayUse is a cached may for the hot paths. Call it on the connection's goroutine. t is the topic,
// or nil if no topic of that name exists.
func (h *Handler) mayUse(r *conn.Request, image *metafsm.Image, op kmsg.ACLOperation, t *metafsm.Topic, name []byte) bool {
	authorizer := h.authorizerOf(r.Conn)
	if authorizer == nil {
		return true
	}
	known := &localOf(r.Conn).topics
	if known.authorizer != authorizer || known.rules != image.ACLs() || len(known.known) > rememberedTopics {
		*known = topicPermissions{image.ACLs(), authorizer, make(map[string]authz.Operations)}
	}
	var allowed authz.Operations
	var ok bool
	if t != nil {
		allowed, ok = known.known[t.Name]
	} else {
		allowed, ok = known.known[string(name)]
	}
	if ok && allowed.Has(op) {
		return true
	}
	text := string(name)
	if t != nil {
		text = t.Name
	}
	a := h.permissionsOf(r)
	if !ok {
		known.known[text] = authorizer.Allowed(known.rules, authz.ClientOf(r.Conn.User(), r.Conn.RemoteAddr()), aTopic, text)
	}
	return a.may(op, aTopic, text)
}

// deniesWhole reports whether the client lacks all cluster permissions of an API that is
// authorized as a whole. One of them is enough.
func (h *Handler) deniesWhole(r *conn.Request, api *API) bool {
	if !api.Whole || !h.needsACLs(r.Conn) {
		return false
	}
	a := h.permissionsOf(r)
	for _, need := range api.Needs[1:] {
		if a.sees(need.Operation, need.Type, authz.ClusterName) {
			return false
		}
	}
	return !a.mayToCluster(api.Needs[0].Operation)
}

// Kafka's error messages.
const (
	clusterDenied = "Cluster authorization failed."
	topicDenied   = "Topic authorization failed."
	// Tools request ACLs even where none are enforced, and continue after this error. MirrorMaker
	// does so every ten minutes.
	noAuthorizer = "No Authorizer is configured."
)
