package groups

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// Router brings group requests to the node's coordinators. It holds no state
// of its own and is goroutine-safe.
type Router struct {
	// Partitions returns the number of partitions of __consumer_offsets. It must
	// be goroutine-safe and must not block.
	Partitions func() int32
	// Lookup returns the coordinator actor of a partition, nil if this node has
	// no replica of it. It must be goroutine-safe and must not block.
	Lookup func(partition int32) *runtime.Ref
}

// Send routes a request; its one answer goes to to. Groups whose coordinator
// is elsewhere are answered NOT_COORDINATOR each. Send does not block.
func (r *Router) Send(body kmsg.Request, clientID, clientHost string, to Replier) {
	if _, ok := body.(*kmsg.ListGroupsRequest); ok {
		r.list(body, clientID, clientHost, to)
		return
	}
	merge := func(parts []kmsg.Response) kmsg.Response { return groupfsm.Merge(body, parts) }
	parts := groupfsm.Split(body)
	if len(parts) == 1 {
		r.sendPart(parts[0], clientID, clientHost, to)
		return
	}
	g := NewGather(len(parts), to, merge)
	for i, part := range parts {
		r.sendPart(part, clientID, clientHost, g.Slot(i))
	}
}

func (r *Router) sendPart(body kmsg.Request, clientID, clientHost string, to Replier) {
	r.route(NewRequest(body, clientID, clientHost, to))
}

// SendVerified routes a TxnOffsetCommit whose transaction was verified; see groupfsm.Call.
func (r *Router) SendVerified(body *kmsg.TxnOffsetCommitRequest, clientID, clientHost string, guard uint64, to Replier) {
	req := NewRequest(body, clientID, clientHost, to)
	req.Guard = guard
	r.route(req)
}

func (r *Router) route(req *Request) {
	body := req.Body
	if group, ok := groupfsm.GroupOf(body); ok {
		if ref := r.Lookup(groupfsm.PartitionFor(group, r.Partitions())); ref != nil {
			ref.Send(req)
			return
		}
	}
	req.fail(codeNotCoordinator)
}

// list asks every coordinator of the node; replicas that do not lead answer
// with an empty list.
func (r *Router) list(body kmsg.Request, clientID, clientHost string, to Replier) {
	var refs []*runtime.Ref
	for p := range r.Partitions() {
		if ref := r.Lookup(p); ref != nil {
			refs = append(refs, ref)
		}
	}
	g := NewGather(len(refs), to, func(parts []kmsg.Response) kmsg.Response { return groupfsm.Merge(body, parts) })
	for i, ref := range refs {
		ref.Send(NewRequest(body, clientID, clientHost, g.Slot(i)))
	}
}
