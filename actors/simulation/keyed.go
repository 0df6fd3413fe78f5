package simulation

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"chronik/cluster/entry"
	"chronik/cluster/replica"
	"chronik/cluster/txnfsm"
	"chronik/protocol/batch"
)

// keyed is the workload that tests compaction and DeleteRecords together with transactions. One plain
// and two transactional producers write values and tombstones to two topics, and every replica is
// compared with the topic's [history] throughout the run.
type keyed struct {
	w         *world
	histories []*history // topicChangelog, topicJournal; none in runs without this workload
	acks      []ack
	values    uint64 // the last one written
	firstKey  uint32 // of the keys that producers write now
	drilling  bool   // the producers continue although the random faults have ended
	running   int    // tasks
}

// activeKeys is how many keys the producers write at a time. Older keys are only ever deleted, so that
// no later write hides a value that has come back or is lost.
const activeKeys = 12

func newKeyed(w *world) *keyed {
	k := &keyed{w: w}
	for i := range w.weather.keyed {
		k.histories = append(k.histories, &history{
			keyedConfig: &w.weather.keyed[i], w: w, open: make(map[int64][]int), latest: make(map[uint32]int64),
		})
	}
	return k
}

// applied is called after a replica has applied entries.
func (k *keyed) applied(p *peer) {
	if d, ok := p.sm.(*replica.Data); ok {
		for _, h := range k.histories {
			h.follow(d)
		}
	}
}

// start begins the producers and the oracle.
func (k *keyed) start() {
	k.repeat("keyed/plain", 50*time.Millisecond, k.writePlain)
	k.repeat("keyed/oracle", 600*time.Millisecond, func() { k.checkReplicas(true) })
	for i := range 2 {
		name := fmt.Sprint("keyed/transactor/", i)
		x, ready := &txnProducer{c: k.w.clients, name: name, id: name, modern: i == 1}, false
		k.repeat(name, 150*time.Millisecond, func() {
			if !ready {
				x.initialize()
			}
			ready = k.transact(x)
		})
	}
}

// repeat runs a step as a task, with random pauses, until the workload stops.
func (k *keyed) repeat(name string, pause time.Duration, step func()) {
	k.running++
	k.w.begin(nil, name, 0, func() {
		for !k.w.stopped || k.drilling {
			step()
			k.w.sleep(k.w.delay(pause))
		}
		k.running--
	})
}

func (k *keyed) checkReplicas(partly bool) {
	for _, h := range k.histories {
		h.checkReplicas(partly)
	}
}

// rows draws the records of a batch.
func (k *keyed) rows() []row {
	rows := make([]row, 1+k.w.rng.IntN(4))
	for i := range rows {
		rows[i].key = k.firstKey + k.w.rng.Uint32N(activeKeys)
		if k.w.rng.IntN(5) > 0 {
			k.values++
			rows[i].value = k.values
		}
	}
	return rows
}

// build encodes a batch.
func (k *keyed) build(h *history, opts batch.Options, rows []row) batch.Batch {
	w := k.w
	timestamp := w.sim.Now().UnixMilli()
	if w.rng.IntN(100) < h.untimed {
		timestamp = -1
	}
	opts.Codec = h.codec
	b := batch.NewBuilder(opts)
	for _, r := range rows {
		var value []byte
		if r.value != 0 {
			value = append(binary.BigEndian.AppendUint64(nil, r.value), make([]byte, w.rng.IntN(60))...)
		}
		if err := b.Append(timestamp, binary.BigEndian.AppendUint32(nil, r.key), value); err != nil {
			panic(err)
		}
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return built
}

func (k *keyed) writePlain() {
	h := k.histories[k.w.rng.IntN(3)/2]
	k.produce(h, k.rows())
	switch dice := k.w.rng.IntN(60); {
	case dice == 0 && !k.drilling:
		k.deleteKeys(h)
	case dice == 1 && h.topic == topicJournal, dice == 2 && h.deletes && !k.drilling:
		k.deleteRecords(h, k.w.rng.Int64N(h.end()+1))
	}
}

// produce sends a batch once, without a producer id, and reports whether it was acknowledged.
func (k *keyed) produce(h *history, rows []row) bool {
	c := k.w.clients
	b, n := k.build(h, batch.Options{}, rows), c.pick(h.topic, 0)
	o, ok := c.call("keyed/plain", n, time.Second, func(reply func(any)) {
		handle, _, e := n.find(h.topic, 0)
		if e != nil {
			reply(outcome{e: e})
			return
		}
		n.stamp(h.topic, b)
		o := c.newOp(n, reply)
		o.Batch, o.Timeout = b, 500*time.Millisecond
		handle.Ref.Send(&o.Op)
	}).(outcome)
	if ok = ok && o.e == nil; ok {
		k.acks = append(k.acks, ack{h: h, offset: o.res.BaseOffset, rows: rows})
	}
	return ok
}

// deleteKeys moves the producers on to new keys and sends tombstones for half of the old ones.
func (k *keyed) deleteKeys(h *history) {
	var rows []row
	k.firstKey += activeKeys
	for _, key := range slices.Sorted(maps.Keys(h.latest)) {
		if key < k.firstKey && h.slots[h.latest[key]].value != 0 && k.w.rng.IntN(2) == 0 {
			rows = append(rows, row{key: key})
		}
	}
	for part := range slices.Chunk(rows, 6) {
		for !k.produce(h, part) {
			k.w.sleep(50 * time.Millisecond)
		}
	}
}

// deleteRecords sends DeleteRecords once and reports whether it succeeded.
func (k *keyed) deleteRecords(h *history, offset int64) bool {
	c := k.w.clients
	n := c.pick(h.topic, 0)
	h.trimmed = max(h.trimmed, offset)
	o, ok := c.call("keyed/admin", n, time.Second, func(reply func(any)) {
		handle, _, e := n.find(h.topic, 0)
		if e != nil {
			reply(outcome{e: e})
			return
		}
		o := c.newOp(n, reply)
		o.Partition, o.Control, o.Timeout = handle.ID, entry.AdvanceLogStart{Partition: handle.ID, Offset: offset}, time.Second
		handle.Queue.Send(&o.Op)
	}).(outcome)
	return ok && o.e == nil
}

// transact runs one transaction. It returns false if the producer has to be initialized again.
func (k *keyed) transact(x *txnProducer) bool {
	w := k.w
	x.begin()
	good, cut := true, false
	for left := 1 + w.rng.IntN(3); good && left > 0; left-- {
		h, rows := k.histories[w.rng.IntN(2)], k.rows()
		var offset int64
		offset, good = x.send(txnfsm.TopicPartition{Topic: h.topic}, func(opts batch.Options) batch.Batch { return k.build(h, opts, rows) }, fmt.Sprint(rows))
		if !good {
			break
		}
		k.acks = append(k.acks, ack{h: h, offset: offset, rows: rows, txn: x.txn})
		if h.topic == topicJournal && len(rows) > 1 && w.rng.IntN(5) == 0 && k.deleteRecords(h, offset+1+w.rng.Int64N(int64(len(rows)-1))) {
			w.counts["records deleted within an open transaction"]++
			cut = true
		}
	}
	if cut || w.rng.IntN(8) == 0 {
		w.sleep(w.delay(500 * time.Millisecond)) // other transactions begin and end within this one
	}
	if !x.end(good && w.rng.IntN(2) == 0) || !good {
		return false
	}
	if h := k.histories[1]; cut { // check before the next DeleteRecords removes the batch
		w.await(context.Background(), 100*time.Millisecond, func() bool { return h.open[x.self.ID] == nil })
		h.checkReplicas(false)
	}
	return true
}
