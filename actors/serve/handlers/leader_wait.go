package handlers

import (
	"context"
	"slices"
	"time"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/protocol"
)

// During a leader election, a response would name no leader or the old one, and the client would
// retry. But clients refresh metadata rarely: franz-go waits 5 s by default after an unhelpful
// response, and does not write to the partition meanwhile. An election takes a fraction of that, so
// such responses wait for the new leader.

// settleLimit bounds the wait for a new leader.
const settleLimit = time.Second

// settling reports whether a partition is between two leaders.
func (h *Handler) settling(image *metafsm.Image, p *metafsm.Partition) bool {
	if h.opts.Settling == nil {
		return false
	}
	node, _ := h.leaderOf(image, p)
	return h.opts.Settling(p.Shard, node)
}

// awaitLeaders returns when unsettled is false, after settleLimit, or when ctx is done.
func (h *Handler) awaitLeaders(ctx context.Context, unsettled func() bool) {
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	for {
		changed := h.opts.Leaders.Changed()
		if !unsettled() {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// unsettled reports whether any of the topics has a partition between two leaders. It checks each
// shard once, because a shard's partitions share a leader.
func (h *Handler) unsettled(topics func(yield func(*metafsm.Topic) bool)) bool {
	image := h.opts.Metadata.Image()
	seen := make(map[uint64]struct{})
	for t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if _, ok := seen[p.Shard]; ok {
				continue
			}
			seen[p.Shard] = struct{}{}
			if h.settling(image, p) {
				return true
			}
		}
	}
	return false
}

// settled calls answer once the leaders are known. It waits on another goroutine, so that the
// connection's later requests are still read.
func (h *Handler) settled(r *conn.Request, unsettled func() bool, answer func()) {
	if !unsettled() {
		answer()
		return
	}
	go func() {
		h.awaitLeaders(r.Conn.Context(), unsettled)
		answer()
	}()
}

// awaitOpening waits for a new partition that this node leads but has not opened yet; other nodes
// name its leader before that. All waits of a request share settleLimit. It reports whether the
// partition is open now.
//
// The connection's later requests wait too. Otherwise an idempotent producer's first batch could be
// rejected and its second accepted, because an unknown producer may start at any sequence
// (KIP-360). The first batch could then never be written.
func (c *produceCall) awaitOpening(ctx context.Context, p *metafsm.Partition) bool {
	if hd := c.h.opts.Partitions.Get(p.ID); hd != nil && hd.IsOpen() {
		return true
	}
	if !slices.Contains(c.h.opts.Leaders.Own(), p.Shard) {
		return false
	}
	if c.openBy.IsZero() {
		c.openBy = time.Now().Add(settleLimit)
	}
	ctx, cancel := context.WithDeadline(ctx, c.openBy)
	defer cancel()
	return c.h.opts.Partitions.WaitOpen(ctx, p.ID)
}

// unsettled reports whether a partition was rejected because it is between two leaders.
func (c *produceCall) unsettled() bool {
	image := c.h.opts.Metadata.Image()
	for i := range c.resp.Topics {
		t := &c.resp.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; wrongLeader(p.ErrorCode) && c.between(image, t, p.Index) {
				return true
			}
		}
	}
	return false
}

func (c *produceCall) between(image *metafsm.Image, rt *protocol.ProduceTopicResponse, index int32) bool {
	t := topicOf(image, rt.Name, rt.ID)
	return t != nil && index >= 0 && int(index) < len(t.Partitions) && c.h.settling(image, &t.Partitions[index])
}
