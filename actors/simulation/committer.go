package simulation

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/handlers"
	"chronik/cluster/groupfsm"
)

// committer is a consumer group whose only client commits increasing offsets of one partition and
// occasionally fetches the committed offset.
type committer struct {
	c              *clients
	name           string
	group          string
	topic          string
	next           int64
	known          int64   // the last one that was acknowledged or seen
	tried          []int64 // later commits with an unknown outcome
	late           []int64 // commits whose request may still be executed
	commits, reads int     // successful ones
}

func (k *committer) turn() {
	if k.c.w.err != nil || k.c.w.stopped {
		return
	}
	if k.c.w.rng.IntN(3) == 0 {
		k.read(k.again)
	} else {
		k.commit(k.again)
	}
}

func (k *committer) again() { k.c.w.sim.After(k.c.w.delay(150*time.Millisecond), k.name, k.turn) }

// pick returns the node that leads the group's partition, mostly.
func (k *committer) pick() *node {
	return k.c.pick(handlers.OffsetsTopic, groupfsm.PartitionFor(k.group, offsetsPartitions))
}

func (k *committer) send(body kmsg.Request, done func(kmsg.Response, bool)) {
	n := k.pick()
	k.c.ask(k.name, n, 1500*time.Millisecond, func(reply func(any)) {
		if !n.serves() {
			return
		}
		life := n.life
		n.Coordinators.Groups.Handle(body, handlers.Client{ID: k.name}, func(r kmsg.Response) {
			if life == n.life {
				reply(r)
			}
		})
	}, func(a any, ok bool) {
		r, _ := a.(kmsg.Response)
		done(r, ok)
	})
}

func (k *committer) commit(then func()) {
	k.next++
	offset := k.next
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.Generation = 8, k.group, -1
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = k.topic
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = offset
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	k.tried = append(k.tried, offset)
	k.send(r, func(resp kmsg.Response, ok bool) {
		if !ok {
			k.late = append(k.late, offset)
			then()
			return
		}
		if code := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode; code == 0 {
			k.known, k.tried = offset, nil
			k.commits++
			k.c.ledger.commits++
		}
		then()
	})
}

func (k *committer) read(then func()) {
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Version, r.Group = 7, k.group
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic, t.Partitions = k.topic, []int32{0}
	r.Topics = append(r.Topics, t)
	k.send(r, func(resp kmsg.Response, ok bool) {
		if ok {
			if f := resp.(*kmsg.OffsetFetchResponse); f.ErrorCode == 0 {
				if p := f.Topics[0].Partitions[0]; p.ErrorCode == 0 {
					k.seen(max(p.Offset, 0))
				}
			}
		}
		then()
	})
}

// seen checks a fetched committed offset.
func (k *committer) seen(offset int64) {
	k.reads++
	allowed := offset == k.known
	for _, list := range [][]int64{k.tried, k.late} {
		for _, t := range list {
			allowed = allowed || t == offset
		}
	}
	if !allowed {
		k.c.w.failf("group %s: committed %d, then fetched %d; tried since %v, late %v", k.group, k.known, offset, k.tried, k.late)
	}
	k.known, k.tried = offset, nil
}
