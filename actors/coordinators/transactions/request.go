package transactions

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/groups"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
)

// Kafka's error codes that this package itself gives.
const (
	codeNone                    int16 = 0
	codeUnknownServerError      int16 = -1
	codeCoordinatorLoading      int16 = 14
	codeCoordinatorNotAvailable int16 = 15
	codeNotCoordinator          int16 = 16
)

// request is about one transactional id, or a question about all of the partition. It
// belongs to the actor until it is answered.
type request struct {
	body kmsg.Request
	to   groups.Replier
	done atomic.Bool
}

// Fail implements runtime.Failer: clients find the coordinator again.
func (r *request) Fail(error) { r.fail(codeCoordinatorNotAvailable) }

// fail answers with an error. Who coordinates no transactions has none to list.
func (r *request) fail(code int16) {
	if _, ok := r.body.(*kmsg.ListTransactionsRequest); ok && code == codeNotCoordinator {
		code = codeNone
	}
	r.reply(txnfsm.ErrorResponse(r.body, code))
}

// reply passes the answer on, once: the runtime may fail a message that was just answered.
func (r *request) reply(resp kmsg.Response) {
	if r.done.CompareAndSwap(false, true) {
		r.to.Reply(resp)
	}
}

// Router brings requests to the node's coordinators. It is goroutine-safe.
type Router struct {
	// Partitions returns the number of partitions of __transaction_state.
	Partitions func() int32
	// Lookup returns the coordinator of a partition, nil if this node has no replica of it.
	Lookup func(partition int32) *runtime.Ref
}

// Send routes a request; its one answer goes to to. Ids whose coordinator is elsewhere are
// answered NOT_COORDINATOR each. Send does not block.
func (r *Router) Send(body kmsg.Request, to groups.Replier) {
	merge := func(parts []kmsg.Response) kmsg.Response { return txnfsm.Merge(body, parts) }
	if _, ok := body.(*kmsg.ListTransactionsRequest); ok {
		var refs []*runtime.Ref
		for p := range r.Partitions() {
			if ref := r.Lookup(p); ref != nil {
				refs = append(refs, ref)
			}
		}
		g := groups.NewGather(len(refs), to, merge)
		for i, ref := range refs {
			ref.Send(&request{body: body, to: g.Slot(i)})
		}
		return
	}
	parts := txnfsm.Split(body)
	g := groups.NewGather(len(parts), to, merge)
	for i, part := range parts {
		req := &request{body: part, to: g.Slot(i)}
		id, _ := txnfsm.IDOf(part)
		if ref := r.Lookup(groupfsm.PartitionFor(id, r.Partitions())); ref != nil {
			ref.Send(req)
			continue
		}
		req.fail(codeNotCoordinator)
	}
}
