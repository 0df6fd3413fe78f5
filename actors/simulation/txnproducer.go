package simulation

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/handlers"
	"chronik/cluster/entry"
	"chronik/cluster/groupfsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol/batch"
)

// txnProducer is a client's transactional producer. Its methods are called by tasks.
type txnProducer struct {
	c      *clients
	name   string
	id     string
	modern bool // knows transaction.version 2: its epoch rises, and brokers add partitions (KIP-890)
	self   txnfsm.Producer
	seqs   map[txnfsm.TopicPartition]int32
	added  map[txnfsm.TopicPartition]bool // by a client that has to do it itself
	txn    *txn
}

// txnTimeoutMost is the longest time that a producer lets its transactions stay open.
const txnTimeoutMost = 2 * time.Second

// call sends a request to a node and suspends the running task until the response arrives. It
// returns nil on timeout.
func (c *clients) call(client string, n *node, timeout time.Duration, handle func(reply func(any))) (answer any) {
	t := c.w.running
	c.ask(client, n, timeout, handle, func(a any, _ bool) {
		answer = a
		t.resume()
	})
	if !t.yield(struct{}{}) {
		panic(errAbandoned)
	}
	return answer
}

// coordinate sends a request to the transaction coordinator. It returns nil without a response.
func (x *txnProducer) coordinate(req kmsg.Request) kmsg.Response {
	n := x.c.pick(handlers.TransactionsTopic, groupfsm.PartitionFor(x.id, txnPartitions))
	resp, _ := x.c.call(x.name, n, 1500*time.Millisecond, func(reply func(any)) {
		if !n.serves() {
			return
		}
		life := n.life
		n.Coordinators.Txns.Handle(req, func(r kmsg.Response) {
			if life == n.life {
				reply(r)
			}
		})
	}).(kmsg.Response)
	return resp
}

// again reports whether a client retries after an error and, if so, sleeps for the backoff.
func (x *txnProducer) again(code int16) bool {
	e := kerr.TypedErrorForCode(code)
	if e == nil || !e.Retriable && e != kerr.ConcurrentTransactions {
		return false
	}
	x.c.w.sleep(10*time.Millisecond + x.c.w.delay(60*time.Millisecond))
	return true
}

// noAnswer stands for the code of an answer that did not come.
var noAnswer = kerr.RequestTimedOut.Code

// initialize acquires the transactional ID, which fences its previous owner.
func (x *txnProducer) initialize() {
	for {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 5, &x.id, -1, -1
		req.TransactionTimeoutMillis = int32((txnTimeoutMost/4 + x.c.w.delay(txnTimeoutMost*3/4)).Milliseconds())
		code := noAnswer
		if resp, ok := x.coordinate(req).(*kmsg.InitProducerIDResponse); ok {
			if code = resp.ErrorCode; code == 0 {
				x.self = txnfsm.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
				x.seqs = make(map[txnfsm.TopicPartition]int32)
				return
			}
		}
		if !x.again(code) {
			x.c.w.failf("%s: no producer id: %v", x.name, kerr.ErrorForCode(code))
		}
	}
}

func (x *txnProducer) begin() {
	x.txn, x.added = x.c.txns.begin(x.name), make(map[txnfsm.TopicPartition]bool)
	x.txn.tell("%s begins as producer %d with epoch %d", x.id, x.self.ID, x.self.Epoch)
}

// tries bounds a client's attempts before it abandons a transaction.
const tries = 12

// write sends a batch with unique keys. It returns false if the transaction cannot continue.
func (x *txnProducer) write(tp txnfsm.TopicPartition, values []uint64) bool {
	_, ok := x.send(tp, func(opts batch.Options) batch.Batch {
		b := batch.NewBuilder(opts)
		for _, value := range values {
			unique := binary.BigEndian.AppendUint64(nil, value) // compaction keeps all that is committed
			if err := b.Append(x.c.w.sim.Now().UnixMilli(), unique, unique); err != nil {
				panic(err)
			}
		}
		built, err := b.Build()
		if err != nil {
			panic(err)
		}
		return built
	}, fmt.Sprint(values))
	return ok
}

// send sends the batch that build returns; what names its records in the transaction's story. It
// returns the base offset, or false if the transaction cannot continue.
func (x *txnProducer) send(tp txnfsm.TopicPartition, build func(batch.Options) batch.Batch, what string) (int64, bool) {
	if !x.modern && !x.add(tp) {
		return 0, false
	}
	w := x.c.w
	built := build(batch.Options{
		Transactional: true, Producer: &batch.Producer{ID: x.self.ID, Epoch: x.self.Epoch, BaseSequence: x.seqs[tp]},
	})
	x.seqs[tp] += built.NumRecords()
	for range tries {
		n := x.c.pick(tp.Topic, tp.Partition)
		o, ok := x.c.call(x.name, n, time.Second+w.delay(time.Second), func(reply func(any)) {
			if n.serves() {
				w.begin(n, "produce", 0, func() { x.produce(n, tp, append(batch.Batch(nil), built...), reply) })
			}
		}).(outcome)
		switch {
		case !ok && w.rng.IntN(2) == 0:
			x.txn.tell("%v-%d: records %s are not answered", tp.Topic, tp.Partition, what)
			return 0, false
		case !ok:
		case o.e == nil:
			x.txn.tell("%v-%d: records %s are at offset %d", tp.Topic, tp.Partition, what, o.res.BaseOffset)
			return o.res.BaseOffset, true
		case !x.again(o.e.Code):
			w.counts["transaction: "+o.e.Message]++
			x.txn.tell("%v-%d: records %s are refused: %s", tp.Topic, tp.Partition, what, o.e.Message)
			return 0, false
		}
	}
	return 0, false
}

// produce does what a request handler does for a transactional batch.
func (x *txnProducer) produce(n *node, tp txnfsm.TopicPartition, b batch.Batch, reply func(any)) {
	guard, e := n.verify(x.id, txnfsm.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}, x.modern, tp)
	if e != nil {
		reply(outcome{e: e})
		return
	}
	h, _, e := n.find(tp.Topic, tp.Partition)
	if e != nil {
		reply(outcome{e: e})
		return
	}
	n.stamp(tp.Topic, b)
	o := x.c.newOp(n, reply)
	o.Batch, o.Timeout, o.Flags, o.Guard = b, time.Second, entry.FlagGuard, guard
	if x.modern {
		o.Flags |= entry.FlagStrictSequence
	}
	if w := x.c.w; w.late("batch late", 4) {
		o.held = true
		n.after(w.delay(txnTimeoutMost), "late", func() {
			o.held = false
			h.Ref.Send(&o.Op)
		})
		return
	}
	h.Ref.Send(&o.Op)
}

// add adds a partition to the transaction, as older clients must.
func (x *txnProducer) add(tp txnfsm.TopicPartition) bool {
	for range tries {
		if x.added[tp] {
			return true
		}
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 3, x.id, x.self.ID, x.self.Epoch
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: tp.Topic, Partitions: []int32{tp.Partition}}}
		code := noAnswer
		if resp, ok := x.coordinate(req).(*kmsg.AddPartitionsToTxnResponse); ok {
			code = resp.Topics[0].Partitions[0].ErrorCode
		}
		x.added[tp] = code == 0
		if code != 0 && !x.again(code) {
			return false
		}
	}
	return false
}

// end ends the transaction. It returns false if the producer must reinitialize.
func (x *txnProducer) end(commit bool) bool {
	x.txn.asked = commit
	x.txn.tell("to be committed: %t", commit)
	for first := true; ; first = false {
		req := kmsg.NewPtrEndTxnRequest()
		req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = 3, x.id, x.self.ID, x.self.Epoch, commit
		if x.modern {
			req.Version = 5
		}
		code := noAnswer
		resp, ok := x.coordinate(req).(*kmsg.EndTxnResponse)
		if ok {
			code = resp.ErrorCode
		}
		x.txn.tell("answer: %v", kerr.TypedErrorForCode(code))
		switch {
		case code == 0:
			x.c.txns.ended(x.txn, endingOf(commit))
			if x.modern {
				x.self = txnfsm.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
				x.seqs = make(map[txnfsm.TopicPartition]int32)
			}
			return true
		case x.again(code):
			continue
		case first: // no request in flight can commit it
			x.c.txns.ended(x.txn, aborted)
		}
		x.c.w.counts["end of transaction: "+kerr.TypedErrorForCode(code).Message]++
		return false
	}
}

func endingOf(commit bool) ending {
	if commit {
		return committed
	}
	return aborted
}
