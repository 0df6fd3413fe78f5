package simulation

import (
	"context"
	"slices"
	"time"

	"chronik/cluster/metafsm"
)

// topicReborn is repeatedly deleted and recreated.
const topicReborn = "reborn"

// rebirths repeatedly commits a group offset for a topic, deletes the topic and recreates it. The
// new topic must inherit neither the group's offset nor a leader epoch, which a connected consumer
// uses to detect that it must start over.
func (c *clients) rebirths() {
	w, a := c.w, c.admin
	k := &committer{c: c, name: "group/" + topicReborn, group: topicReborn, topic: topicReborn}
	wait := func(call func(then func())) {
		done := make(chan struct{})
		call(func() { close(done) })
		w.awaitSignal(context.Background(), done)
	}
	var gone []metafsm.TopicID
	for before := int32(-1); !w.stopped; w.sleep(w.delay(300 * time.Millisecond)) {
		wait(func(then func()) { a.create(topicReborn, 1, nil, then) })
		_, t := c.present(topicReborn)
		if t == nil || slices.Contains(gone, t.ID) {
			continue
		}
		if l := w.leaderOf(t.Partitions[0].Shard); l != nil {
			if h, _, e := l.find(topicReborn, 0); e == nil && h.ID == t.Partitions[0].ID {
				epoch := h.LeaderEpoch(h.Role.Load())
				if epoch <= before {
					w.failf("topic %s is new and has the leader epoch %d; the one before it had %d", topicReborn, epoch, before)
				}
				before = epoch
			}
		}
		// An unanswered commit may still be applied, and then to the new topic.
		k.known, k.tried, k.late = 0, nil, append(k.late, k.tried...)
		// A coordinator uses its node's metadata, which may not include the deletion yet.
		behind := func(n *node) bool { return n.serves() && n.Image.Load().TopicByID(t.ID) == nil }
		if w.await(context.Background(), time.Second, func() bool { return !slices.ContainsFunc(w.nodes, behind) }) {
			wait(k.read)
		}
		wait(k.commit)
		for n, t := c.present(topicReborn); t != nil && !w.stopped; n, t = c.present(topicReborn) {
			gone = append(gone, t.ID)
			wait(func(then func()) {
				a.change(n, &metafsm.DeleteTopic{Name: t.Name, ID: t.ID, Terms: metafsm.TermsOf(n.Image.Load(), n.Leaders.Terms())}, then)
			})
		}
		w.counts["topic made again"]++
	}
}

// present returns the current state of a topic, or nil, and a node whose metadata is up to date.
func (c *clients) present(topic string) (*node, *metafsm.Topic) {
	for {
		if n := c.w.leaderOf(metaShard); n != nil && n.serves() && n.peer(metaShard).readIndex() == nil {
			return n, n.Image.Load().Topic(topic)
		}
		c.w.sleep(50 * time.Millisecond)
	}
}
