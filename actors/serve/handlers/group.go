package handlers

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// group serves the group APIs: the coordinator that owns the group answers. Members wait for
// each other, so their requests keep nothing but what they bring.
func (h *Handler) group(r *conn.Request, req kmsg.Request) {
	switch q := req.(type) {
	case *kmsg.JoinGroupRequest:
		for i := range q.Protocols {
			q.Protocols[i].Metadata = bytes.Clone(q.Protocols[i].Metadata)
		}
		r.DropFrame()
	case *kmsg.SyncGroupRequest:
		if q.Version >= 5 && (q.ProtocolType == nil || q.Protocol == nil) { // KIP-559
			resp := q.ResponseKind().(*kmsg.SyncGroupResponse)
			resp.ErrorCode = h.count(kerr.InconsistentGroupProtocol)
			h.respond(r, resp)
			return
		}
		for i := range q.GroupAssignment {
			q.GroupAssignment[i].MemberAssignment = bytes.Clone(q.GroupAssignment[i].MemberAssignment)
		}
		r.DropFrame()
	}
	a := h.permissionsOf(r)
	rest := h.restrictGroup(&a, req)
	if h.finished(r, rest) {
		return
	}
	h.opts.Coordinators.Handle(req, clientOf(r), h.byCoordinator(r, req, rest))
}
