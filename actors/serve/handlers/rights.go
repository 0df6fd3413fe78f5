package handlers

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/protocol"
)

// What clients want to do, and with what. A topic, group or transactional id has a name; the
// cluster is one.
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

// Right is an operation on a type of resource.
type Right struct {
	Operation kmsg.ACLOperation
	Type      kmsg.ACLResourceType
}

// String returns the right as Kafka's documents write it.
func (r Right) String() string {
	return strings.ToLower(strings.ReplaceAll(r.Operation.String()+" "+r.Type.String(), "_", " "))
}

// rights are what the sender of a request may do, by the ACLs of one moment. Any goroutine may
// use them. The zero value allows everything.
type rights struct {
	authorizer *authz.Authorizer
	rules      *authz.Rules
	client     authz.Client
	// Who tells of refusals, and of which request.
	h    *Handler
	conn *conn.Conn
	api  protocol.APIKey
}

// hasACLs tells if there are ACLs.
func (h *Handler) hasACLs() bool {
	return h.opts.Authorizer != nil && (h.opts.GuardsLogins == nil || h.opts.GuardsLogins())
}

// guards tells if a client needs rights.
func (h *Handler) guards(c *conn.Conn) bool {
	return h.opts.Authorizer != nil && (h.opts.GuardsLogins == nil || c.AsksForLogin() && h.opts.GuardsLogins())
}

func (h *Handler) rightsOf(r *conn.Request) rights {
	if !h.guards(r.Conn) {
		return rights{}
	}
	return rights{h.opts.Authorizer, h.opts.Metadata.Image().ACLs(), authz.ClientOf(r.Conn.User(), r.Conn.RemoteAddr()), h, r.Conn, r.Header.Key}
}

// sees tells if the client may do something, for answers that leave out what it may not.
func (a *rights) sees(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	return a.authorizer == nil || a.authorizer.Allowed(a.rules, a.client, kind, name).Has(op)
}

// may tells if the client may do what it asks for.
func (a *rights) may(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	if a.sees(op, kind, name) {
		return true
	}
	a.h.opts.Audit.Refused(a.conn, a.api, op, kind, name)
	a.h.denials.Info().Str("user", a.client.User).Stringer("host", a.client.Host).Stringer("operation", op).
		Stringer("type", kind).Str("name", name).Msg("a client was refused by the ACLs; see chronik acl explain")
	return false
}

// mayToCluster is may for the cluster as a whole.
func (a *rights) mayToCluster(op kmsg.ACLOperation) bool {
	return a.may(op, theCluster, authz.ClusterName)
}

// authorized returns all that the client may do, as answers tell it that are asked for it.
func (a *rights) authorized(asked bool, kind kmsg.ACLResourceType, name string) int32 {
	switch {
	case !asked:
		return noAuthorizedOperations
	case kind == theCluster && !a.sees(toDescribe, kind, name):
		return 0
	}
	return int32(a.authorizer.Allowed(a.rules, a.client, kind, name) & authz.Known(kind)) //nolint:gosec // few bits
}

// noAuthorizedOperations is the protocol's "not asked for".
const noAuthorizedOperations = -2147483648

// split parts what a request names into that with which the client may do something and the
// rest. A list that is not nil stays so: nil often means everything.
func split[T any](a *rights, op kmsg.ACLOperation, kind kmsg.ACLResourceType, all []T, name func(*T) string) (allowed, refused []T) {
	if a.authorizer == nil {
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

// topicRights remember what the client of a connection may do with topics. They hold as long as
// the rules are the same.
type topicRights struct {
	rules *authz.Rules
	known map[string]authz.Operations // nil: nothing
}

// rememberedTopics is how many topics a connection's rights are remembered for.
const rememberedTopics = 1024

// mayUse is may for the hot paths, on the connection's goroutine. The topic is t, or else has
// that name and does not exist.
func (h *Handler) mayUse(r *conn.Request, image *metafsm.Image, op kmsg.ACLOperation, t *metafsm.Topic, name []byte) bool {
	if !h.guards(r.Conn) {
		return true
	}
	known := &localOf(r.Conn).topics
	if known.known == nil || known.rules != image.ACLs() || len(known.known) > rememberedTopics {
		*known = topicRights{image.ACLs(), make(map[string]authz.Operations)}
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
	a := h.rightsOf(r)
	if !ok {
		known.known[text] = a.authorizer.Allowed(known.rules, a.client, aTopic, text)
	}
	return a.may(op, aTopic, text)
}
