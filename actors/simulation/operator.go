package simulation

import (
	"time"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// operator is who adds, drains and removes nodes and evens out what they carry, by the
// plans that 'chronik cluster' follows.
type operator struct {
	w    *world
	busy bool
}

// operatorNodesMax bounds how many nodes a cluster grows to.
const operatorNodesMax = 7

func (o *operator) begin(w *world) {
	o.w, o.busy = w, true
	w.begin(nil, "operator", w.delay(500*time.Millisecond), func() {
		for !w.calm {
			o.act()
			w.sleep(w.delay(500 * time.Millisecond))
		}
		o.rebalance()
		o.busy = false
	})
}

func (o *operator) act() {
	w := o.w
	all, n := w.members(), w.victim()
	switch dice := w.rng.IntN(6); {
	case dice == 0 && len(w.nodes) < operatorNodesMax:
		o.add()
	case dice == 1 && len(all) > 3:
		o.drain(n)
	case dice == 2 && len(all) > 3:
		o.remove(n)
	case dice == 3:
		o.rebalance()
	case dice > 3:
		o.move()
	}
}

// add has a new node start, which joins by itself.
func (o *operator) add() {
	n := newNode(o.w, len(o.w.nodes), o.w.rng.Uint64())
	n.member = true
	o.w.nodes = append(o.w.nodes, n)
	n.boot()
	o.w.sleep(o.w.delay(time.Second))
}

// present returns the metadata as their leader has them, and that node: another one may
// have yet to hear of what a plan goes by.
func (o *operator) present() (*metafsm.Image, *node) {
	for {
		if n := o.w.leaderOf(metaShard); n != nil && n.serves() && n.peer(metaShard).readIndex() == nil {
			return n.Image.Load(), n
		}
		o.w.sleep(50 * time.Millisecond)
	}
}

// evacuate takes a node out of its shards; false if that is refused.
func (o *operator) evacuate(id int32, metadata, replace bool) bool {
	for {
		image, at := o.present()
		e := placement.Evacuate(image, id, metadata, replace, params)
		if e.Refused != "" {
			return false
		}
		if e.Done() {
			return true
		}
		o.propose(at, e.Commands...)
	}
}

// propose has a node propose commands, up to the first that fails.
func (o *operator) propose(at *node, commands ...metafsm.Command) {
	for _, cmd := range commands {
		if _, err := at.change(cmd); err != nil {
			break
		}
	}
	o.w.sleep(100 * time.Millisecond)
}

// drain takes from a node what it carries, and gives it back to it to use.
func (o *operator) drain(n *node) {
	if n.id == 0 {
		return
	}
	_, at := o.present()
	o.w.meets("drain", n)
	o.propose(at, &metafsm.CordonBroker{ID: n.id, Cordoned: true})
	if o.evacuate(n.id, false, true) {
		o.w.counts["node drained"]++
	}
	for {
		image, at := o.present()
		if b := image.Broker(n.id); b == nil || !b.Cordoned {
			return
		}
		o.propose(at, &metafsm.CordonBroker{ID: n.id})
	}
}

// remove has a node die for good and takes it out of the cluster.
func (o *operator) remove(n *node) {
	if n.id == 0 || !n.up {
		return
	}
	o.w.meets("removal", n)
	n.crash()
	n.member = false
	for {
		image, at := o.present()
		b := image.Broker(n.id)
		switch {
		case b == nil:
			o.w.counts["node removed"]++
			return
		case !b.Fenced || !o.evacuate(n.id, true, false):
			o.w.sleep(200 * time.Millisecond)
		default:
			o.propose(at, &metafsm.RemoveBroker{ID: n.id})
		}
	}
}

// move has a partition begin to move to another shard.
func (o *operator) move() {
	image, at := o.present()
	topics := image.SortedTopics()
	t := topics[o.w.rng.IntN(len(topics))]
	p := &t.Partitions[o.w.rng.IntN(len(t.Partitions))]
	var to []uint64
	for _, s := range image.Shards() {
		if s.Kind == image.Shard(p.Shard).Kind && s.ID != p.Shard {
			to = append(to, s.ID)
		}
	}
	if len(to) > 0 {
		o.w.counts["partition moves"]++
		o.propose(at, &metafsm.BeginMove{Partition: p.ID, To: to[o.w.rng.IntN(len(to))], EpochBase: p.EpochBase})
	}
}

// rebalance evens out preferred leaders and replicas.
func (o *operator) rebalance() {
	image, at := o.present()
	for _, p := range placement.EvenLeaders(image) {
		o.propose(at, &p.Command)
	}
	if plan := placement.EvenReplicas(image); len(plan) > 0 {
		o.w.counts["replica replaced"]++
		o.propose(at, plan[0].Commands...)
	}
}
