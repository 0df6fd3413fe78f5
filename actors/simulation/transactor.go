package simulation

import (
	"context"
	"fmt"
	"time"

	"chronik/cluster/metafsm"
	"chronik/cluster/txnfsm"
)

// The transactional topics. Transactors write to topicInput, and copiers copy it to topicCopies.
const (
	topicInput  = "input"
	topicCopies = "copies"
	// topicPassing is the name prefix of topics that are deleted during a transaction.
	topicPassing = "passing"
)

// transactor writes transactions across several partitions. It aborts some and lets some time out.
type transactor struct {
	txnProducer
	done bool
}

func (x *transactor) run() {
	w := x.c.w
	x.initialize()
	for {
		last := w.stopped // then one more must succeed
		x.begin()
		good := true
		for range 1 + w.rng.IntN(3) {
			p := place{topicInput, int32(w.rng.IntN(topicPartitions))}
			var values []uint64
			for range 1 + w.rng.IntN(3) {
				values = append(values, x.c.txns.record(x.txn, p))
			}
			good = good && x.write(txnfsm.TopicPartition{Topic: p.topic, Partition: p.index}, values)
		}
		if good && !last && w.rng.IntN(12) == 0 {
			good = x.pass()
		}
		if good && !last && w.rng.IntN(10) == 0 {
			w.counts["transaction forgotten"]++
			w.sleep(w.delay(2 * txnTimeoutMost))
			good = w.rng.IntN(2) == 0
		}
		commit := good && (last || w.rng.IntN(4) > 0)
		switch ended := x.end(commit) && good; {
		case !ended:
			x.initialize()
		case commit && last:
			x.done = true
			return
		}
		w.sleep(w.delay(60 * time.Millisecond))
	}
}

// pass writes to a topic that is deleted before the transaction ends.
func (x *transactor) pass() bool {
	w, a := x.c.w, x.c.admin
	name, created := fmt.Sprintf("%s%d", topicPassing, len(x.c.txns.txns)), false
	a.create(name, 1, nil, func() { created = true })
	if !w.await(context.Background(), txnTimeoutMost, func() bool { return created }) {
		return true
	}
	good := x.write(txnfsm.TopicPartition{Topic: name}, []uint64{0})
	if n := a.node(); n != nil && n.Image.Load().Topic(name) != nil {
		w.counts["topic deleted in a transaction"]++
		a.change(n, &metafsm.DeleteTopic{Name: name, ID: n.Image.Load().Topic(name).ID}, func() {})
		w.sleep(w.delay(100 * time.Millisecond))
	}
	return good
}

// txnReader reads the committed records of one partition from its beginning, again and again.
type txnReader struct {
	c    *clients
	name string
	place
	next int64
}

func (k *txnReader) run() {
	for !k.c.w.stopped {
		k.read()
		k.c.w.sleep(k.c.w.delay(60 * time.Millisecond))
	}
}

// read fetches some committed records.
func (k *txnReader) read() []record {
	n := k.c.pick(k.topic, k.index)
	from, most := k.next, 1+k.c.w.rng.IntN(1000)
	got, ok := k.c.call(k.name, n, time.Second, func(reply func(any)) {
		_, l, e := n.find(k.topic, k.index)
		if e != nil {
			return
		}
		records, next, err := readCommitted(l.View(), from, from+1, most)
		if err != nil {
			n.unreadable(k.place, from, err)
			return
		}
		reply(&fetched{records: records, end: next})
	}).(*fetched)
	if !ok {
		return nil
	}
	k.next = got.end
	k.c.txns.delivered(k.name, k.place, got.records)
	return got.records
}

// atEnd reports whether the reader has reached the leader's high watermark.
func (k *txnReader) atEnd() bool {
	for _, n := range k.c.w.members() {
		if _, l, e := n.find(k.topic, k.index); e == nil {
			return k.next == l.View().HighWatermark()
		}
	}
	return false
}

// startTransactions begins the workload of transactions.
func (c *clients) startTransactions() {
	for i := range 3 {
		x := &transactor{txnProducer: txnProducer{c: c, name: fmt.Sprintf("transactor/%d", i), id: fmt.Sprintf("t%d", i), modern: i == 1}}
		c.transactors = append(c.transactors, x)
		c.w.begin(nil, x.name, 0, x.run)
	}
	for index := range int32(topicPartitions) {
		k := &txnReader{c: c, name: fmt.Sprintf("reader/%d", index), place: place{topicCopies, index}}
		c.w.begin(nil, k.name, 0, k.run)
		x := &copying{c: c, index: index}
		c.copies = append(c.copies, x)
		x.begin()
	}
}

// transacted reports whether all transactors have committed their last transaction and all
// committed records were copied.
func (c *clients) transacted() bool {
	for _, x := range c.transactors {
		if !x.done {
			return false
		}
	}
	for _, x := range c.copies {
		if !x.done {
			return false
		}
	}
	return true
}
