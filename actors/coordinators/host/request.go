package host

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka error codes that the host itself returns.
const (
	codeUnknownServerError      int16 = -1
	codeNone                    int16 = 0
	codeCoordinatorLoading      int16 = 14
	codeCoordinatorNotAvailable int16 = 15
	codeNotCoordinator          int16 = 16
)

// Protocol describes the requests of a kind. Its functions are pure.
type Protocol struct {
	// List is the API that goes to all coordinators of a node, such as ListGroups.
	List kmsg.Key
	// Key returns the key that a request names, or false unless it names exactly one.
	Key func(kmsg.Request) (string, bool)
	// Split divides a request into one request per key. Merge combines their responses.
	Split func(kmsg.Request) []kmsg.Request
	Merge func(kmsg.Request, []kmsg.Response) kmsg.Response
	// ErrorResponse returns the response that fails a whole request.
	ErrorResponse func(req kmsg.Request, code int16) kmsg.Response
}

// Client describes the sender of a request.
type Client struct {
	ID, Host string
	// Guard is set for a TxnOffsetCommit whose transaction was verified; see groupfsm.Call.
	Guard uint64
	// MayDescribe is the client's permission on topics; see groupfsm.Call.
	MayDescribe func(topic string) bool
}

// Request is a Kafka request for one coordinator, which owns it until it has responded. All keys
// that it names must belong to that coordinator's partition.
type Request struct {
	Body   kmsg.Request
	Client Client

	protocol *Protocol
	to       func(kmsg.Response)
	done     atomic.Bool
}

// NewRequest returns a request to be sent once. reply is called exactly once, from any goroutine,
// and must not block.
func (p *Protocol) NewRequest(body kmsg.Request, client Client, reply func(kmsg.Response)) *Request {
	return &Request{Body: body, Client: client, protocol: p, to: reply}
}

// Fail implements runtime.Failer. The error code makes clients look up the coordinator again.
func (r *Request) Fail(error) { r.Reject(codeCoordinatorNotAvailable) }

// Reject responds with an error. For a list request, NOT_COORDINATOR becomes an empty list: a
// follower has nothing to list.
func (r *Request) Reject(code int16) {
	if r.Body.Key() == r.protocol.List.Int16() && code == codeNotCoordinator {
		code = codeNone
	}
	r.reply(r.protocol.ErrorResponse(r.Body, code))
}

// reply sends the first response and drops later ones. The flag is atomic because the runtime may
// fail a message that the actor has just responded to.
func (r *Request) reply(resp kmsg.Response) {
	if r.done.CompareAndSwap(false, true) {
		r.to(resp)
	}
}

// split passes r to send, as one request per key if it names several.
func (r *Request) split(send func(*Request)) {
	parts := r.protocol.Split(r.Body)
	if len(parts) == 1 {
		r.Body = parts[0] // without duplicate keys
		send(r)
		return
	}
	r.scatter(parts, func(_ int, part *Request) { send(part) })
}

// scatter sends one request per part and responds to r with their merged responses. The parts may
// complete on any goroutine: each has its own slot, and the last one merges.
func (r *Request) scatter(parts []kmsg.Request, send func(i int, part *Request)) {
	if len(parts) == 0 {
		r.reply(r.protocol.Merge(r.Body, nil))
	}
	responses := make([]kmsg.Response, len(parts))
	var left atomic.Int64
	left.Store(int64(len(parts)))
	for i, part := range parts {
		send(i, r.protocol.NewRequest(part, r.Client, func(resp kmsg.Response) {
			responses[i] = resp
			if left.Add(-1) == 0 {
				r.reply(r.protocol.Merge(r.Body, responses))
			}
		}))
	}
}
