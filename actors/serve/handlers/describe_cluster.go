package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// Types of endpoints in DescribeCluster (KIP-919).
const (
	endpointBroker     = 1
	endpointController = 2
)

// describeCluster serves DescribeCluster.
func (h *Handler) describeCluster(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeClusterRequest)
	resp := q.ResponseKind().(*kmsg.DescribeClusterResponse)
	image := h.opts.Metadata.Image()
	resp.EndpointType = endpointBroker
	if q.Version >= 1 && q.EndpointType != endpointBroker {
		// Controllers have no listener of their own: every broker can be the controller.
		e := kerr.UnsupportedEndpointType
		if q.EndpointType == endpointController {
			e = kerr.MismatchedEndpointType
		}
		resp.ErrorCode = h.count(e)
		resp.ErrorMessage = new("Controllers have no separate endpoints. Request the broker endpoints.")
		return resp
	}
	resp.ClusterID, resp.ControllerID = image.ClusterID(), h.controller()
	a := h.permissionsOf(r)
	resp.ClusterAuthorizedOperations = a.authorized(q.IncludeClusterAuthorizedOperations, theCluster, authz.ClusterName)
	for _, b := range image.Brokers() {
		host, port, ok := listenerOf(b, r.Conn.Listener())
		away := h.isUnavailable(b)
		if !ok || b.Fenced && !q.IncludeFencedBrokers {
			continue
		}
		cb := kmsg.NewDescribeClusterResponseBroker()
		cb.NodeID, cb.Host, cb.Port, cb.IsFenced = b.ID, host, port, away
		if b.Rack != "" {
			cb.Rack = new(b.Rack)
		}
		resp.Brokers = append(resp.Brokers, cb)
	}
	return resp
}

// isUnavailable reports whether a broker is fenced, or is unreachable from this node while there is
// no controller to fence it.
func (h *Handler) isUnavailable(b *metafsm.Broker) bool {
	self := h.opts.Config.BrokerID
	return b.Fenced || b.ID != self && h.opts.Controller() < 0 && !h.opts.Leaders.Reaches(self, b.ID)
}
