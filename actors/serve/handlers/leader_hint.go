package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/metafsm"
	"chronik/protocol"
)

// leaderHints names the current leaders to a client that contacted the wrong node (KIP-951). This
// saves the client a Metadata request.
type leaderHints struct {
	h        *Handler
	image    *metafsm.Image
	listener string
	nodes    []protocol.NodeEndpoint // of the leaders named so far
}

// wrongLeader reports whether an error comes with a leader hint.
func wrongLeader(code int16) bool {
	return code == kerr.NotLeaderForPartition.Code || code == kerr.FencedLeaderEpoch.Code
}

// newLeaderHints starts the hints of one response.
func (h *Handler) newLeaderHints(listener string) *leaderHints {
	h.misdirected.Add(1)
	return &leaderHints{h: h, image: h.opts.Metadata.Image(), listener: listener}
}

// Misdirected returns how many requests reached a node that does not lead their partitions. It is
// safe for concurrent use.
func (h *Handler) Misdirected() int64 { return h.misdirected.Load() }

// of returns the leader of a partition, or nil if it is unknown, and records the leader's address.
func (x *leaderHints) of(t *metafsm.Topic, index int32) *protocol.LeaderIDAndEpoch {
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return nil
	}
	node, epoch := x.h.leaderOf(x.image, &t.Partitions[index])
	if node < 0 {
		return nil
	}
	if !slices.ContainsFunc(x.nodes, func(n protocol.NodeEndpoint) bool { return n.NodeID == node }) {
		b := x.image.Broker(node)
		if b == nil {
			return nil
		}
		host, port, ok := listenerOf(b, x.listener)
		if !ok {
			return nil
		}
		x.nodes = append(x.nodes, protocol.NodeEndpoint{NodeID: node, Host: host, Port: port, Rack: b.Rack})
	}
	return &protocol.LeaderIDAndEpoch{LeaderID: node, LeaderEpoch: epoch}
}

// misdirected reports whether another node leads one of the partitions.
func (c *produceCall) misdirected() bool {
	for i := range c.responses {
		if wrongLeader(c.responses[i].ErrorCode) {
			return true
		}
	}
	return false
}

// nameLeaders completes a produce response.
func (c *produceCall) nameLeaders() {
	c.resp.NodeEndpoints = nil
	if !c.misdirected() {
		return
	}
	x := c.h.newLeaderHints(c.r.Conn.Listener())
	for i := range c.resp.Topics {
		t := &c.resp.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; wrongLeader(p.ErrorCode) {
				p.CurrentLeader = x.of(topicOf(x.image, t.Name, t.ID), p.Index)
			}
		}
	}
	c.resp.NodeEndpoints = x.nodes
}

// nameLeaders completes a fetch response.
func (c *fetchCall) nameLeaders(listener string) {
	wrong := false
	for i := range c.responses {
		wrong = wrong || wrongLeader(c.responses[i].ErrorCode)
	}
	if !wrong {
		return
	}
	x := c.h.newLeaderHints(listener)
	for i := range c.resp.Topics {
		t := &c.resp.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; wrongLeader(p.ErrorCode) {
				p.CurrentLeader = x.of(topicOf(x.image, t.Name, t.ID), p.Index)
			}
		}
	}
	c.resp.NodeEndpoints = x.nodes
}
