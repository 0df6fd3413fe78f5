package simulation

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"chronik/actors/node/changes"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

// operator adds, drains, removes and rebalances nodes with the requests that 'chronik cluster'
// sends. It also replaces disks and restores outdated copies.
type operator struct {
	w    *world
	busy bool
	// At most one of these is in progress.
	removing, mending *node
}

// operatorNodesMax bounds how many nodes a cluster grows to.
const operatorNodesMax = 7

func (o *operator) begin(w *world) {
	o.w, o.busy = w, true
	w.begin(nil, "operator", w.delay(500*time.Millisecond), func() {
		if w.weather.rot {
			w.sleep(w.opts.Chaos / 4) // until there are files
		}
		o.prepare(w.weather.ambush)
		for !w.calm {
			o.act()
			w.sleep(w.delay(500 * time.Millisecond))
		}
		for i := 0; w.weather.rot && i < 3; i++ {
			w.await(context.Background(), time.Second, w.redundant)
			o.mend(w.victim())
		}
		if w.weather.operate {
			o.carryOut(adminapi.Change{Action: adminapi.ActionRebalance}, nil)
		}
		o.busy = false
	})
}

// prepare creates the state that the run's ambush needs. If the ambush's event is an operator
// action, it waits to apply it.
func (o *operator) prepare(a ambush) {
	w := o.w
	if a.state == "replica filling" || a.state == "replica opening" {
		w.add() // its replicas enter that state immediately
	} else if a.state == "node drained" || a.state == "node new" || a.event == "drain" || a.event == "removal" {
		o.add()
	}
	act := map[string]func(*node){"drain": o.drain, "removal": o.remove, "loss of memory": o.mend}[a.event]
	for !w.calm && a.state != "" {
		switch life, _, _ := strings.Cut(a.state, " "); {
		case life == "move":
			o.move()
		case a.state == "node drained":
			o.drain(w.victim())
		case a.state == "node without its memory":
			o.mend(w.victim())
		}
		if act == nil {
			return
		}
		for range 150 {
			if w.pounce(act) {
				return
			}
			w.sleep(2 * time.Millisecond)
		}
	}
}

func (o *operator) act() {
	w := o.w
	all, n := w.members(), w.victim()
	switch dice := w.rng.IntN(7); {
	case w.weather.memory && (dice == 6 || !w.weather.operate || w.weather.rot):
		o.mend(n)
	case dice == 0 && len(w.nodes) < operatorNodesMax:
		o.add()
	case dice == 1 && len(all) > 3:
		o.drain(n)
	case dice == 2 && len(all) > 3:
		o.remove(n)
	case dice == 3:
		w.happens("rebalance", nil, "")
		_, _ = o.ask(adminapi.Change{Action: adminapi.ActionRebalance}, nil) // one step of it
	case dice > 3:
		o.move()
	}
}

// add starts a new node, which joins on its own.
func (w *world) add() {
	n := newNode(w, len(w.nodes), w.rng.Uint64())
	w.nodes = append(w.nodes, n)
	w.happens("node added", n, "")
	n.boot()
}

func (o *operator) add() {
	o.w.add()
	o.w.sleep(o.w.delay(time.Second))
}

// at runs do on a ready node other than but, and waits until it returns or the node exits.
func (o *operator) at(but *node, do func(ctx context.Context, n *node)) {
	w := o.w
	n := w.clients.admin.node()
	if n == nil || n == but {
		return
	}
	life, done := n.life, false
	w.begin(n, "request", 0, func() {
		ctx, cancel := n.Work.Within(context.Background(), changes.Timeout)
		defer cancel()
		do(ctx, n)
		done = true
	})
	if !w.await(context.Background(), 2*changes.Timeout, func() bool { return done || n.life != life }) {
		w.failf("%s does not answer an operator", n.name)
	}
}

// ask sends one request for a change and reports whether the change is done or was rejected.
func (o *operator) ask(c adminapi.Change, but *node) (done bool, refusal error) {
	o.at(but, func(ctx context.Context, n *node) {
		p, err := n.Change(ctx, c)
		if _, refused := errors.AsType[*adminapi.Refusal](err); refused {
			refusal = err
		}
		done, o.w.waiting = err == nil && p.Done, fmt.Sprintf("%s: %v %v", c.Action, p, err)
	})
	return done, refusal
}

// carryOut repeats the request until the change is done. It returns false if it is rejected.
func (o *operator) carryOut(c adminapi.Change, but *node) bool {
	for {
		if done, refusal := o.ask(c, but); done || refusal != nil {
			return done
		}
		o.w.sleep(200 * time.Millisecond)
	}
}

// registered returns the decimal broker ID of a running member.
func registered(n *node) (id string, ok bool) {
	if !n.up || n.ID() == 0 {
		return "", false
	}
	return strconv.Itoa(int(n.ID())), true
}

// drain drains a node and then undrains it.
func (o *operator) drain(n *node) {
	id, ok := registered(n)
	if !ok {
		return
	}
	o.w.meets("drain", n)
	if o.carryOut(adminapi.Change{Action: adminapi.ActionDrain, Node: id}, nil) {
		o.w.happens("node drained", n, "")
		if o.w.weather.crash && n.up && o.w.rng.IntN(2) == 0 {
			o.w.powerCut(n) // before it has persisted the drain
		}
	}
	for !o.carryOut(adminapi.Change{Action: adminapi.ActionUndrain, Node: id}, nil) {
		o.w.sleep(200 * time.Millisecond)
	}
}

// remove removes a permanently lost or a running node from the cluster.
func (o *operator) remove(n *node) {
	id, ok := registered(n)
	if !ok || o.w.opts.Nodes < 3 && (len(o.w.members()) <= 3 || !o.w.redundant()) { // the cluster is still too small to survive a loss
		return
	}
	o.w.meets("removal", n)
	o.removing = n
	force := o.w.rng.IntN(2) == 0
	if !force {
		n.crash()
		n.member = false
	}
	for !o.carryOut(adminapi.Change{Action: adminapi.ActionRemove, Node: id, Force: force}, n) {
		o.w.sleep(200 * time.Millisecond) // it is not fenced yet
	}
	o.w.happens("node removed", n, "")
	n.boot() // if it was down, it must discover its removal
	o.w.await(context.Background(), time.Hour, func() bool { return !n.member && !n.up })
	o.removing = nil
}

// move starts moving a partition to another shard, as a reassignment does.
func (o *operator) move() {
	o.at(nil, func(ctx context.Context, n *node) {
		image := n.Image.Load()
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
			o.w.happens("partition moves", nil, fmt.Sprintf("%s/%d", t.Name, p.Index))
			_, _ = n.Propose(ctx, &metafsm.BeginMove{Partition: p.ID, To: to[o.w.rng.IntN(len(to))], EpochBase: p.EpochBase}) // may be rejected
		}
	})
}
