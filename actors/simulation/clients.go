package simulation

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/serve/handlers"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/topicconfig"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// clients holds all simulated clients.
type clients struct {
	w           *world
	streams     []*stream
	consumers   []*consumer
	committers  []*committer
	transactors []*transactor
	copies      []*copying
	admin       *admin
	ledger      *ledger
	txns        *txnLedger
	keyed       *keyed
	subscribers *subscribers
	configurer  *configurer
	ops         []*clientOp
	conns       map[connKey]*conn
	last        bool // the fault phase is over: waits have no timer
}

type connKey struct {
	client string
	node   int
}

func newClients(w *world) *clients {
	c := &clients{w: w, conns: make(map[connKey]*conn), ledger: newLedger(w), txns: newTxnLedger(w), keyed: newKeyed(w), subscribers: newSubscribers(w)}
	c.admin, c.configurer = newAdmin(c), &configurer{c: c}
	return c
}

// conn is a client's connection to a node: requests arrive in their order.
type conn struct {
	queue []*request
}

// request is an in-flight request.
type request struct {
	done   func(answer any, ok bool)
	ended  bool
	handle func(reply func(any))
}

// ask sends a request to a node. done is called once: with the answer, or with
// false when none came in time, after which the request may still be carried out.
func (c *clients) ask(client string, n *node, timeout time.Duration, handle func(reply func(any)), done func(any, bool)) {
	w := c.w
	key := connKey{client, n.index}
	k := c.conns[key]
	if k == nil {
		k = &conn{}
		c.conns[key] = k
	}
	r := &request{done: done, handle: handle}
	k.queue = append(k.queue, r)
	w.sim.After(w.delay(w.weather.netDelay), client, func() { c.deliver(client, k, n) })
	w.sim.After(timeout, client, func() {
		if r.ended {
			return
		}
		r.ended = true
		w.counts["client timeout"]++
		done(nil, false)
	})
}

func (c *clients) deliver(client string, k *conn, n *node) {
	if len(k.queue) == 0 || c.w.err != nil {
		return
	}
	r := k.queue[0]
	k.queue = k.queue[1:]
	if !n.serves() || r.ended {
		return
	}
	reply := func(answer any) {
		c.w.sim.After(c.w.delay(c.w.weather.netDelay), client, func() {
			if !r.ended {
				r.ended = true
				r.done(answer, true)
			}
		})
	}
	c.w.guarded(n, func() { r.handle(reply) })
}

// clientOp is an operation that a node is processing.
type clientOp struct {
	commit.Op
	c       *clients
	n       *node
	life    int
	answers int
	held    bool // held by the simulated request handler
	reply   func(any)
}

// OpDone implements commit.Completer.
func (o *clientOp) OpDone(*commit.Op) {
	if o.life != o.n.life {
		return
	}
	o.answers++
	if o.answers > 1 {
		o.c.w.failf("%s: an operation on partition %d is answered %d times", o.n.name, o.Partition, o.answers)
	}
	o.reply(outcome{e: handlers.ErrorOf(&o.Result), res: o.Result})
}

// outcome is a client's response for an operation.
type outcome struct {
	e   *kerr.Error
	res commit.Result
}

func (c *clients) newOp(n *node, reply func(any)) *clientOp {
	o := &clientOp{c: c, n: n, life: n.life, reply: reply}
	o.Done = o
	c.ops = append(c.ops, o)
	return o
}

// crashed drops the operations of a crashed node.
func (c *clients) crashed(n *node) {
	kept := c.ops[:0]
	for _, o := range c.ops {
		if o.n != n && o.answers == 0 {
			kept = append(kept, o)
		}
	}
	clear(c.ops[len(kept):])
	c.ops = kept
}

// open returns how many operations live nodes have not answered.
func (c *clients) open() int {
	n := 0
	for _, o := range c.ops {
		if o.answers == 0 {
			n++
		}
	}
	return n
}

// find returns what a request handler finds of a partition that the node leads.
func (n *node) find(topic string, index int32) (*partition.Handle, *partlog.Log, *kerr.Error) {
	if !n.serves() {
		return nil, nil, kerr.NotLeaderForPartition
	}
	t := n.Image.Load().Topic(topic)
	if t == nil || int(index) >= len(t.Partitions) {
		return nil, nil, kerr.UnknownTopicOrPartition
	}
	h := n.Table.Get(t.Partitions[index].ID)
	if h == nil {
		return nil, nil, kerr.NotLeaderForPartition
	}
	role := h.Role.Load()
	l := h.Log()
	if !role.Local || !role.Ready || l == nil {
		return h, nil, kerr.NotLeaderForPartition
	}
	return h, l, nil
}

// stamp does what the Produce handler does for a topic with message.timestamp.type=LogAppendTime.
func (n *node) stamp(topic string, b batch.Batch) {
	if n.Image.Load().Topic(topic).Config.Timestamp == topicconfig.LogAppendTime {
		b.SetLogAppendTime(n.Clock.Latest().UnixMilli())
	}
}

// pick returns the node to send a partition's request to, usually its leader.
func (c *clients) pick(topic string, index int32) *node {
	w := c.w
	if w.rng.IntN(8) > 0 {
		for _, n := range w.nodes {
			if !n.up || n.Image.Load() == nil || n.Image.Load().Topic(topic) == nil {
				continue
			}
			if l := w.leaderOf(n.Image.Load().Topic(topic).Partitions[index].Shard); l != nil {
				return l
			}
			break
		}
	}
	all := w.members()
	return all[w.rng.IntN(len(all))]
}

// leaderOf returns the node that leads a shard in its last term, nil if none does.
func (w *world) leaderOf(shard uint64) *node {
	g := w.groups[shard]
	if g == nil {
		return nil
	}
	for _, p := range g.replicas {
		if p.leading() && p.disk.term == g.term {
			return p.n
		}
	}
	return nil
}

// start begins the workload, once its topics exist.
func (c *clients) start() {
	id := int64(1) << 40 // above the producer IDs that the cluster assigns
	for _, topic := range []string{topicPlain, topicTrimmed} {
		for index := range int32(topicPartitions) {
			for k := range 2 {
				s := &stream{c: c, name: fmt.Sprintf("producer/%s/%d/%d", topic, index, k), topic: topic, index: index, id: -1}
				if k == 0 {
					s.id = id
					id++
				}
				c.streams = append(c.streams, s)
				c.w.sim.Go(s.name, s.turn)
			}
			k := &consumer{c: c, name: fmt.Sprintf("consumer/%s/%d", topic, index), topic: topic, index: index}
			c.consumers = append(c.consumers, k)
			c.w.sim.Go(k.name, k.turn)
		}
	}
	if c.w.weather.compact {
		s := &stream{c: c, name: "producer/" + topicTable, topic: topicTable, id: id}
		c.streams = append(c.streams, s)
		c.w.sim.Go(s.name, s.turn)
	}
	for i := int32(0); c.w.weather.rot && i < idlePartitions; i++ {
		s := &stream{c: c, name: fmt.Sprintf("producer/%s/%d", topicIdle, i), topic: topicIdle, index: i, id: id + 1 + int64(i)}
		c.streams = append(c.streams, s)
		c.w.sim.Go(s.name, s.turn)
	}
	for i := range 2 {
		k := &committer{c: c, name: fmt.Sprintf("group/%d", i), group: fmt.Sprintf("g%d", i), topic: topicPlain}
		c.committers = append(c.committers, k)
		c.w.sim.Go(k.name, k.turn)
	}
	if c.w.weather.subscribers.members > 0 {
		c.subscribers.start()
		c.configurer.start()
	}
	if c.w.weather.keyed != nil {
		c.keyed.start()
	} else if c.w.weather.transactions {
		c.startTransactions()
		c.w.begin(nil, topicReborn, 0, c.rebirths)
	}
	c.w.sim.After(time.Second, c.admin.name, c.admin.turn)
}
