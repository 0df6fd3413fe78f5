package simulation

import (
	"context"
	"fmt"
	"time"

	"chronik/actors/control/formation"
	"chronik/cluster/metafsm"
)

// form has a new node become part of the cluster.
func (n *node) form() {
	w := n.w
	err := n.Form(formation.Options{
		Expect: n.expect, NewClusterID: func() string { return fmt.Sprint(n.name, ".", n.boots, ".", w.rng.Uint32()) },
		Decided: func(m formation.Membership) { n.after(n.diskDelay(), "placed", func() { n.placed(m) }) },
		Refused: n.fatal, Status: func(string) {},
	}, n.view)
	if err != nil {
		panic(err)
	}
}

// view returns the nodes that gossip shows to this one.
func (n *node) view() (seen []formation.Node) {
	for _, m := range n.w.nodes {
		if m.up && (m == n || n.w.connected(n, m)) {
			other := formation.Node{Name: m.name, Expect: m.expect}
			if m.place != nil {
				other.ClusterID = m.place.ClusterID
			}
			seen = append(seen, other)
		}
	}
	return seen
}

// placed is the moment in which a node's place is on its disk.
func (n *node) placed(m formation.Membership) {
	for _, other := range n.w.nodes {
		if other.place != nil && other.place.ClusterID != m.ClusterID {
			n.w.failf("%s is in cluster %s, %s in %s", n.name, m.ClusterID, other.name, other.place.ClusterID)
		}
	}
	if len(m.Founders) == 0 {
		n.w.counts["node joined"]++
	}
	n.place, n.id = &m, m.NodeID
	n.Place.Store(n.place)
	n.start()
}

// checkStanding has a node start again whose replica of the metadata was removed: it would
// never hear of a leader.
func (n *node) checkStanding(image *metafsm.Image) {
	if !n.up || n.place == nil || n.superseded || image == nil || image.ClusterID() == "" || !image.Shard(metaShard).Forgotten(n.place.MetaReplica) {
		return
	}
	n.w.counts["node superseded"]++
	n.crash()
	n.superseded = true
	n.boot()
}

// rejoin gets a node a new replica of the metadata. It keeps its others.
func (n *node) rejoin() {
	for {
		if m := n.w.clients.admin.node(); m != nil {
			if place, err := n.AskToJoin(m.name); err == nil {
				n.superseded = false
				n.placed(place)
				return
			}
		}
		n.w.sleep(50*time.Millisecond + n.w.delay(100*time.Millisecond))
	}
}

// register makes the cluster's metadata if they are new, and tells them of the node.
func (n *node) register() {
	if cmd := n.Founding(); cmd != nil {
		n.insist(cmd)
	}
	res := n.insist(n.Registration(n.id))
	if res.Code != 0 {
		n.w.failf("%s cannot register: %s", n.name, res.Message)
		return
	}
	n.id = res.BrokerID
	if !n.Replicas.Runs() {
		n.host()
	}
}

// insist proposes a command until it has an outcome.
func (n *node) insist(cmd metafsm.Command) metafsm.Result {
	for {
		ctx, cancel := n.Work.Within(context.Background(), changeTimeout)
		res, err := n.Client().Propose(ctx, cmd)
		cancel()
		if err == nil {
			return res
		}
	}
}

// change has the node propose a metadata command, and has the running task wait for its
// result; a refusal is an error.
func (n *node) change(cmd metafsm.Command) (res metafsm.Result, err error) {
	if !n.serves() {
		return res, errNoAnswer
	}
	ctx, cancel := n.Work.Within(context.Background(), changeTimeout)
	defer cancel()
	return n.Propose(ctx, cmd)
}
