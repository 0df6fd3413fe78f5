package handlers

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
)

// Coordinators do not authorize. Denied items are removed from a request before a coordinator sees
// it, and their errors are added to the response. A request times out even if its coordinator
// hangs.

// respondAuthorized sends a response to an authorized request, with its denied items. resp is
// nil for a request type that the coordinator does not know: the connection is then closed,
// because an empty response would report success.
func (h *Handler) respondAuthorized(r *conn.Request, rest restricted, resp kmsg.Response) {
	if resp == nil {
		r.Abort(&conn.ProtocolError{Err: fmt.Errorf("no coordinator handles %v", r.Header.Key)})
		return
	}
	if rest.complete != nil {
		rest.complete(resp)
	}
	anyErrorCode(resp, h.countCode)
	h.respond(r, resp)
}

// restricted is the outcome of authorizing a request to a coordinator.
type restricted struct {
	// answer is the whole response, if nothing is left for the coordinator.
	answer kmsg.Response
	// complete adds the denied items to a response and removes what the client may not see; nil
	// if there is nothing to do. It may run concurrently for the response and for a timeout.
	complete func(kmsg.Response)
	// mayDescribe limits the topics that a group coordinator assigns to the client; nil allows all.
	mayDescribe func(topic string) bool
}

// addTo returns the denied items as the whole response, or the function that adds them to the
// coordinator's.
func addTo[T kmsg.Response](refused T, whole bool, add func(T)) restricted {
	if whole {
		return restricted{answer: refused}
	}
	return restricted{complete: func(resp kmsg.Response) { add(resp.(T)) }}
}

// countCode counts an error code. It always returns false, so that anyErrorCode visits all codes.
func (h *Handler) countCode(code int16) bool {
	if code != 0 {
		h.count(kerr.TypedErrorForCode(code))
	}
	return false
}

// authorize runs the authorize function of an API, unless ACLs do not apply to the client.
func (h *Handler) authorize(r *conn.Request, api *API, req kmsg.Request) restricted {
	if api.authorize == nil || !h.needsACLs(r.Conn) {
		return restricted{}
	}
	return api.authorize(h, new(h.permissionsOf(r)), req)
}

// requireGroup denies the whole request unless the client has a permission on the group.
func (a *permissions) requireGroup(op kmsg.ACLOperation, group string, req kmsg.Request) restricted {
	if a.may(op, aGroup, group) {
		return restricted{}
	}
	return restricted{answer: groupfsm.ErrorResponse(req, kerr.GroupAuthorizationFailed.Code)}
}

// requireTransaction denies the whole request unless the client may write with the transactional id.
func (a *permissions) requireTransaction(id string, req kmsg.Request) restricted {
	if a.may(toWrite, aTransaction, id) {
		return restricted{}
	}
	return restricted{answer: txnfsm.ErrorResponse(req, kerr.TransactionalIDAuthorizationFailed.Code)}
}

// coordinated is an authorized request that a coordinator on this node responds to.
type coordinated struct {
	h    *Handler
	api  *API
	req  kmsg.Request
	rest restricted
}

func (c *coordinated) toGroups(r *conn.Request) {
	client := clientOf(r)
	client.MayDescribe = c.rest.mayDescribe
	c.h.opts.Coordinators.Handle(c.req, client, c.start(r))
}

func (c *coordinated) toTransactions(r *conn.Request) {
	c.h.opts.Transactions.Handle(c.req, c.start(r))
}

// start starts the request's timeout and returns the coordinator's reply function.
func (c *coordinated) start(r *conn.Request) func(kmsg.Response) {
	limit := requestTimeout // a working coordinator times out earlier
	if c.api.timeLimit != nil {
		limit = c.api.timeLimit(c.req)
	}
	r.RespondWithin(limit, c)
	return func(resp kmsg.Response) { c.h.respondAuthorized(r, c.rest, resp) }
}

// Hold implements conn.TimeoutHandler.
func (c *coordinated) Hold() bool { return true }

// RespondTimeout implements conn.TimeoutHandler. As in Kafka, the error makes the client find the coordinator again.
func (c *coordinated) RespondTimeout(r *conn.Request) {
	c.h.respondAuthorized(r, c.rest, c.api.fail(c.req, kerr.CoordinatorNotAvailable.Code))
}
