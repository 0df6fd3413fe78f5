package node

import (
	"context"
	"fmt"

	"chronik/actors/node/core"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
)

// Peer methods of partition moves.
const (
	// methodPull requests records from a replica of the partition's source shard.
	methodPull = "moves.pull"
	// methodSeal asks the leader of the source shard to stop accepting writes.
	methodSeal = "moves.seal"
)

// moveRequest names a move.
type moveRequest struct {
	Partition uint64 `msgpack:"partition"`
	NewID     uint64 `msgpack:"new_id"`
}

type pullRequest struct {
	Partition uint64 `msgpack:"partition"`
	Shard     uint64 `msgpack:"shard"`
	From      int64  `msgpack:"from"`
	MaxBytes  int    `msgpack:"max_bytes"`
}

type pullResponse struct {
	replica.Chunk
	Leads bool `msgpack:"leads"`
}

type sealResponse struct{ replica.Moved }

// source reads the source shard of a move, locally or from a peer.
type source struct{ n *Node }

// Pull implements mover.Source. It reads a follower on this node as long as that has more, which
// saves the network. A compacted topic is read from the leader alone: a change of the source may
// make the copy start over (R24).
func (s source) Pull(ctx context.Context, m *metafsm.Move, from int64, maxBytes int) (c replica.Chunk, byLeader bool, err error) {
	req := pullRequest{Partition: m.Partition, Shard: m.From, From: from, MaxBytes: maxBytes}
	leader, err := s.n.LeaderOf(m.From)
	leads := err == nil && leader.ID == s.n.ID()
	if t := s.n.Image.Load().TopicByID(m.Topic); leads || t == nil || !t.Config.Compacts() {
		if own, err := s.n.pull(&req); err == nil && (own.Leads || from >= 0 && own.End > from) {
			return own.Chunk, own.Leads, nil
		}
	}
	if err != nil {
		return c, false, err
	}
	if leads {
		return c, false, fmt.Errorf("shard %d is not ready", m.From)
	}
	var resp pullResponse
	err = s.n.CallBulk(ctx, leader.Name, methodPull, &req, &resp)
	resp.Origin = core.OriginAt(leader, resp.Origin)
	return resp.Chunk, resp.Leads, err
}

// Seal implements mover.Source.
func (s source) Seal(ctx context.Context, m *metafsm.Move) (replica.Moved, error) {
	leader, err := s.n.LeaderOf(m.From)
	if err != nil {
		return replica.Moved{}, err
	}
	if leader.ID == s.n.ID() {
		return s.n.Moving.Seal(ctx, m.Partition, m.NewID)
	}
	var resp sealResponse
	err = s.n.CallBulk(ctx, leader.Name, methodSeal, &moveRequest{Partition: m.Partition, NewID: m.NewID}, &resp)
	return resp.Moved, err
}

// pull returns records of a partition from the local replica.
func (n *Node) pull(req *pullRequest) (*pullResponse, error) {
	c, leads, err := n.Moving.Pull(req.Shard, req.Partition, req.From, req.MaxBytes)
	if err != nil {
		return nil, err
	}
	c.Origin.Node, c.Origin.Boot = n.Name, n.BootEpoch
	return &pullResponse{Chunk: c, Leads: leads}, nil
}

// seal seals a partition whose shard this node leads.
func (n *Node) seal(ctx context.Context, _ string, req *moveRequest) (*sealResponse, error) {
	moved, err := n.Moving.Seal(ctx, req.Partition, req.NewID)
	if err != nil {
		return nil, err
	}
	return &sealResponse{moved}, nil
}
