package handlers

import (
	"context"
	"slices"
	"time"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/protocol"
)

// While a shard is between two leaders, a client that is told so, or is told the
// old leader, asks again. But clients ask for metadata rarely: franz-go waits 5 s
// by default after an answer that did not help, and the partition is not written
// to meanwhile. An election takes a fraction of that. So answers that would name
// no leader, or one that is gone, wait for the next one.

// settleLimit is how long such an answer waits at most.
const settleLimit = time.Second

// settling tells if a partition is between two leaders.
func (h *Handler) settling(image *metafsm.Image, p *metafsm.Partition) bool {
	if h.opts.Settling == nil {
		return false
	}
	node, _ := h.leaderOf(image, p)
	return h.opts.Settling(p.Shard, node)
}

// awaitLeaders returns when unsettled is false, after settleLimit, or when ctx
// ends.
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

// unsettled tells if any of the topics that a Metadata request asks for is
// between two leaders. A shard is looked at once: its partitions share a leader.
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

// settled answers a request once leaders are known, beside the connection's
// reader if that takes time: requests behind it are not held up.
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

// awaitOpening waits for a partition that this node leads and has not opened yet, since it
// is new here: other nodes name its leader before that. All waits of a request end within
// settleLimit. It returns true if the partition is open now, perhaps only since it was refused.
//
// What comes behind on the connection waits as well. If it did not, an idempotent producer's
// first batch would be refused and its second one taken, because any sequence may come first
// from an unknown producer (KIP-360). Then the first could never be written.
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

// unsettled tells if a partition was refused because it is between two leaders.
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
