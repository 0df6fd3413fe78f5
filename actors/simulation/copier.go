package simulation

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/handlers"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
)

// copying is the job of copying each committed record of one input partition exactly once. Several
// copiers may run, but only the newest survives.
type copying struct {
	c      *clients
	index  int32
	newest int
	done   bool
}

// copier reads committed records, writes copies and commits its offset, all in one transaction.
type copier struct {
	txnProducer
	of     *copying
	number int
	in     txnReader
}

func (x *copying) begin() {
	x.newest++
	k := &copier{of: x, number: x.newest, txnProducer: txnProducer{
		c: x.c, name: fmt.Sprintf("copier/%d.%d", x.index, x.newest), id: fmt.Sprintf("c%d", x.index), modern: (int(x.index)+x.newest)%2 == 0,
	}}
	k.in = txnReader{c: x.c, name: k.name, place: place{topicInput, x.index}}
	x.c.w.begin(nil, k.name, 0, k.run)
}

func (k *copier) group() string { return "copiers" }

func (k *copier) run() {
	w := k.c.w
	for k.number == k.of.newest { // until a newer copier takes over
		k.initialize()
		k.in.next = k.position()
		for k.copy() {
			if k.number == k.of.newest && !w.calm && w.rng.IntN(12) == 0 {
				w.counts["copier replaced"]++
				k.of.begin() // this copier keeps running
			}
		}
		if k.of.done {
			return
		}
	}
}

// copy copies the available records. It returns false if the copier must reinitialize or is done.
func (k *copier) copy() bool {
	w := k.c.w
	records := k.in.read()
	if len(records) == 0 {
		if w.stopped && k.number != k.of.newest {
			return false
		}
		if w.stopped && k.c.written() && k.in.atEnd() {
			k.of.done = true
			return false
		}
		w.sleep(5*time.Millisecond + w.delay(60*time.Millisecond))
		return true
	}
	k.begin()
	var values [topicPartitions][]uint64
	for _, r := range records {
		to := int32(r.value % topicPartitions)
		value := k.c.txns.record(k.txn, place{topicCopies, to})
		k.c.txns.copied[value] = r.value
		values[to] = append(values[to], value)
	}
	for to := range values {
		if len(values[to]) > 0 && !k.write(txnfsm.TopicPartition{Topic: topicCopies, Partition: int32(to)}, values[to]) {
			k.end(false)
			return false
		}
	}
	good := k.commitOffset(k.in.next)
	if !k.end(good) || !good {
		return false
	}
	if w.rng.IntN(4) == 0 {
		if at := k.position(); at < k.in.next {
			k.txn.failf("%v: the offset %d was committed, and then it is %d", k.in.place, k.in.next, at)
		}
	}
	return true
}

// written reports whether all writers of the input are done.
func (c *clients) written() bool {
	for _, x := range c.transactors {
		if !x.done {
			return false
		}
	}
	return true
}

// askGroup sends a request to the group coordinator. It returns nil without a response.
func (k *copier) askGroup(handle func(n *node, reply func(kmsg.Response))) kmsg.Response {
	n := k.c.pick(handlers.OffsetsTopic, groupfsm.PartitionFor(k.group(), offsetsPartitions))
	resp, _ := k.c.call(k.name, n, 1500*time.Millisecond, func(reply func(any)) {
		if !n.serves() {
			return
		}
		life := n.life
		handle(n, func(r kmsg.Response) {
			if life == n.life {
				reply(r)
			}
		})
	}).(kmsg.Response)
	return resp
}

// position returns the committed input offset, once no transaction can change it.
func (k *copier) position() int64 {
	for {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Version, req.Group, req.RequireStable = 7, k.group(), true
		t := kmsg.NewOffsetFetchRequestTopic()
		t.Topic, t.Partitions = topicInput, []int32{k.of.index}
		req.Topics = append(req.Topics, t)
		resp, ok := k.askGroup(func(n *node, reply func(kmsg.Response)) {
			n.Coordinators.Groups.Handle(req, handlers.Client{ID: k.name}, reply)
		}).(*kmsg.OffsetFetchResponse)
		if ok && resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0 {
			return max(resp.Topics[0].Partitions[0].Offset, 0)
		}
		k.c.w.sleep(10*time.Millisecond + k.c.w.delay(60*time.Millisecond))
	}
}

// commitOffset commits the input offset as part of the transaction.
func (k *copier) commitOffset(offset int64) bool {
	if !k.modern && !k.addOffsets() {
		return false
	}
	tp := txnfsm.TopicPartition{Topic: handlers.OffsetsTopic, Partition: groupfsm.PartitionFor(k.group(), offsetsPartitions)}
	for range tries {
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.Version, req.TransactionalID, req.Group, req.Generation = 3, k.id, k.group(), -1
		if k.modern {
			req.Version = 5
		}
		req.ProducerID, req.ProducerEpoch = k.self.ID, k.self.Epoch
		t, p := kmsg.NewTxnOffsetCommitRequestTopic(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
		t.Topic, p.Partition, p.Offset = topicInput, k.of.index, offset
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
		code := noAnswer
		resp, ok := k.askGroup(func(n *node, reply func(kmsg.Response)) {
			k.c.w.begin(n, "offsets", 0, func() {
				guard, e := n.verify(k.id, txnfsm.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, k.modern, tp)
				if e != nil {
					reply(groupfsm.ErrorResponse(req, e.Code))
					return
				}
				n.Coordinators.Groups.Handle(req, handlers.Client{ID: k.name, Guard: guard}, reply)
			})
		}).(*kmsg.TxnOffsetCommitResponse)
		if ok {
			code = resp.Topics[0].Partitions[0].ErrorCode
		}
		if code == 0 {
			return true
		}
		if !k.again(code) {
			k.c.w.counts["offsets of transaction: "+kerr.TypedErrorForCode(code).Message]++
			return false
		}
	}
	return false
}

// addOffsets adds the group's partition to the transaction, as older clients must.
func (k *copier) addOffsets() bool {
	for range tries {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = 3, k.id, k.self.ID, k.self.Epoch, k.group()
		code := noAnswer
		if resp, ok := k.coordinate(req).(*kmsg.AddOffsetsToTxnResponse); ok {
			code = resp.ErrorCode
		}
		if code == 0 {
			return true
		}
		if !k.again(code) {
			return false
		}
	}
	return false
}
