package handlers

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/protocol"
)

// API is one row of the API table: everything that the broker knows about a Kafka API.
type API struct {
	Key protocol.APIKey
	// Min and Max are the supported versions.
	Min, Max int16
	// advertiseV0 makes ApiVersions advertise version 0 as the minimum instead of Min.
	advertiseV0 bool
	// badVersion, if set, responds to an unsupported version. By default the connection is closed.
	badVersion func(h *Handler, r *conn.Request) error

	// Level is the feature level that the API requires, 0 for none. Below it, a request fails with
	// levelError, or the handler rejects the affected items if levelPerItem is set.
	Level        uint32
	levelError   *kerr.Error
	levelPerItem bool

	// Needs lists the permissions that a request may require, depending on its content. An API
	// either has some or is Public.
	Needs  []Permission
	Public bool
	// Whole means that any one of Needs, all on the cluster, authorizes the whole request before the
	// handler runs. Otherwise authorize or the handler checks each item.
	Whole bool

	// weight is the peak memory of a request per byte of its frame.
	weight int64
	// records marks requests that carry records. They have their own memory budget.
	records bool
	audit   audit.Policy

	// onTimeout says what the client receives when the handler's wait times out.
	onTimeout timeoutResponse
	// fail returns the response that fails a whole request, with the code wherever that version
	// has a field for it. Whole, levelError and forward require it.
	fail func(req kmsg.Request, code int16) kmsg.Response

	// Exactly one of the four handlers is set. All are called on the connection's goroutine.
	raw     func(h *Handler, r *conn.Request) error                           // decodes the request itself; for the hot path
	sync    func(h *Handler, r *conn.Request, req kmsg.Request) kmsg.Response // returns the response
	async   func(h *Handler, r *conn.Request, req kmsg.Request)               // calls respond, now or later
	forward func(c *coordinated, r *conn.Request)                             // hands the request to a coordinator

	// prepare, if set, runs before authorize. It ends the request if it returns a response.
	prepare func(h *Handler, r *conn.Request, req kmsg.Request) kmsg.Response
	// authorize removes the denied items from a request. It is required with forward.
	authorize func(h *Handler, a *permissions, req kmsg.Request) restricted
	// timeLimit, if set, replaces requestTimeout as the time that the coordinator has to respond.
	timeLimit func(req kmsg.Request) time.Duration

	// Unsupported and Note are for docs/reference/compatibility.md.
	Unsupported, Note string
}

// timeoutResponse says how an API reports a timeout. TestTimeoutIsNeverASuccess verifies it.
type timeoutResponse int

const (
	// neverWaits: the handler reads only this node's state.
	neverWaits timeoutResponse = iota + 1
	// handlerReports: the handler waits with a deadline and sets an error on the affected items.
	handlerReports
	// failResponse: the client receives fail(req, COORDINATOR_NOT_AVAILABLE).
	failResponse
	// unknownValues: the handler changes nothing, and returns -1 for what it could not find out.
	unknownValues
	// localState: the handler changes nothing, and returns this node's state, which may be stale.
	localState
)

// Values of API.weight.
const (
	weightRecords = 1  // the records stay in the frame
	weightOpaque  = 3  // mostly opaque bytes, or structures little larger than their encoding
	weightDefault = 8  // structures with short names
	weightFetch   = 24 // a partition takes 16 to 33 bytes in the frame and 400 in a fetchCall
)

// Weigh estimates the peak memory of a long request and reports whether the request carries
// records. It implements conn.Options.Weigh.
func Weigh(key protocol.APIKey, frame int64) (bytes int64, records bool) {
	if key < 0 || int(key) >= len(rows) || rows[key] == nil {
		return weightDefault * frame, false
	}
	return rows[key].weight * frame, rows[key].records
}

// validate returns an error if the row is incomplete or inconsistent. Requests of such an API
// close the connection, and TestEveryRowIsComplete fails.
func (a *API) validate() error {
	handlers := slices.DeleteFunc([]bool{a.raw != nil, a.sync != nil, a.async != nil, a.forward != nil}, func(set bool) bool { return !set })
	usesFail := a.Whole || a.levelError != nil || a.forward != nil
	var problem string
	switch req := kmsg.RequestForKey(int16(a.Key)); {
	case req == nil || a.Min < 0 || a.Min > a.Max || a.Max > req.MaxVersion():
		problem = "versions that kmsg can decode"
	case len(handlers) != 1:
		problem = "exactly one handler"
	case a.Public == (len(a.Needs) > 0):
		problem = "either Needs or Public"
	case (a.forward != nil) != (a.authorize != nil):
		problem = "both forward and authorize, or neither"
	case (a.Level > 0) != (a.levelError != nil || a.levelPerItem):
		problem = "levelError or levelPerItem if, and only if, it has a Level"
	case a.weight <= 0:
		problem = "a weight"
	case a.audit.Coverage == audit.Undeclared:
		problem = "an audit policy"
	case a.onTimeout == 0 || (a.onTimeout == failResponse) != (a.forward != nil):
		problem = "onTimeout, with failResponse if, and only if, it has forward"
	case usesFail && (a.raw != nil || a.fail == nil || a.fail(req, kerr.UnknownServerError.Code) == nil):
		problem = "a fail function for its request type, and a handler other than raw"
	default:
		return nil
	}
	return fmt.Errorf("the API table row of %v must have %s", a.Key, problem)
}

// auditDenials and auditCreatedTopics are the audit policies that need no description of items.
var (
	auditDenials       = audit.Policy{Coverage: audit.OnlyDenials}
	auditCreatedTopics = audit.Policy{Coverage: audit.CreatedTopics}
)

// auditAll records every item of every request.
func auditAll[Q kmsg.Request, R kmsg.Response](describe func(*audit.Details, Q, R)) audit.Policy {
	return audit.Policy{Coverage: audit.AllChanges, Describe: func(d *audit.Details, q kmsg.Request, r kmsg.Response) { describe(d, q.(Q), r.(R)) }}
}

// auditSome records the requests for which describe adds items. skip may be nil.
func auditSome[Q kmsg.Request, R kmsg.Response](describe func(*audit.Details, Q, R), skip func(version int16, body []byte) bool) audit.Policy {
	return audit.Policy{Coverage: audit.SomeRequests, Describe: auditAll(describe).Describe, Skip: skip}
}

// authorizeWith adapts a function of one request type to API.authorize.
func authorizeWith[Q kmsg.Request](f func(*Handler, *permissions, Q) restricted) func(*Handler, *permissions, kmsg.Request) restricted {
	return func(h *Handler, a *permissions, req kmsg.Request) restricted { return f(h, a, req.(Q)) }
}

// failWith adapts a function of one request type to API.fail.
func failWith[Q kmsg.Request](f func(Q, int16) kmsg.Response) func(kmsg.Request, int16) kmsg.Response {
	return func(req kmsg.Request, code int16) kmsg.Response { return f(req.(Q), code) }
}
