package host

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// Router sends requests to a node's coordinators of one kind. It is stateless. Its functions must
// be goroutine-safe and must not block.
type Router struct {
	Protocol *Protocol
	// Partitions returns the number of partitions of the kind's topic.
	Partitions func() int32
	// Lookup returns the coordinator of a partition, or nil if this node has no replica of it.
	Lookup func(partition int32) *runtime.Ref
}

// Send routes a request without blocking and passes its one response to reply. Each key whose
// coordinator is on another node gets NOT_COORDINATOR.
func (r *Router) Send(body kmsg.Request, client Client, reply func(kmsg.Response)) {
	req := r.Protocol.NewRequest(body, client, reply)
	if body.Key() != r.Protocol.List.Int16() {
		req.split(r.route)
		return
	}
	var refs []*runtime.Ref
	for p := range r.Partitions() {
		if ref := r.Lookup(p); ref != nil {
			refs = append(refs, ref)
		}
	}
	req.scatter(slices.Repeat([]kmsg.Request{body}, len(refs)), func(i int, part *Request) { refs[i].Send(part) })
}

func (r *Router) route(req *Request) {
	if key, ok := r.Protocol.Key(req.Body); ok {
		if ref := r.Lookup(groupfsm.PartitionFor(key, r.Partitions())); ref != nil {
			ref.Send(req)
			return
		}
	}
	req.Reject(codeNotCoordinator)
}
