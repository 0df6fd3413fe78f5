package node

import (
	"slices"
	"time"

	"chronik/actors/control/leaders"
	"chronik/actors/node/core"
)

// Each node publishes its condition, and leadership moves to healthy nodes (see leaders.Condition
// and membership.Nodes).

// SetDelay records and publishes the delay that this node adds to the shards it leads.
func (n *Node) SetDelay(d time.Duration) {
	n.delay.Store(int64(d))
	n.PublishCondition()
}

// PublishCondition publishes this node's condition to its peers. It may be called at any time, from
// any goroutine.
func (n *Node) PublishCondition() {
	image := n.Image.Load()
	if !n.Ready.Load() || image == nil {
		return
	}
	var nodes, unreached []int32
	for _, b := range image.Brokers() {
		nodes = append(nodes, b.ID)
	}
	for _, b := range n.Unreached() {
		unreached = append(unreached, b.ID)
	}
	slices.Sort(unreached)
	n.Leaders.SetCondition(n.ID(), leaders.Condition{Delay: time.Duration(n.delay.Load()), Unreached: unreached}, nodes, n.Work.Now())
}

// PublishMetaLeader publishes whether this node leads the metadata shard.
func (n *Node) PublishMetaLeader() {
	term := uint64(0)
	if info := n.Raft.Leader(core.MetaShard, n.MetaReplica()); info.IsLocal() {
		term = info.Term
	}
	n.Leaders.SetMeta(core.MetaShard, term)
}

// fitness implements membership.Nodes.
type fitness struct{ n *Node }

func (f fitness) Healthier(a, b int32, members []int32) bool {
	return f.n.Leaders.Healthier(a, b, members, f.n.Work.Now())
}

// Recovered implements membership.Nodes. Leadership must not return to a stopping node, even if it
// is healthier than the remaining ones.
func (f fitness) Recovered(node int32) bool {
	return !f.n.IsStopping(node) && f.n.Leaders.Recovered(node, f.n.Work.Now())
}

func (f fitness) DegradedFor(node int32) time.Duration {
	return f.n.Leaders.DegradedFor(node, f.n.Work.Now())
}

// Stops implements membership.Nodes.
func (f fitness) Stops(node int32) bool { return f.n.IsStopping(node) }

// leaderID implements membership.Options.Leader.
func (n *Node) leaderID(shard uint64) int32 {
	if leader, err := n.LeaderOf(shard); err == nil {
		return leader.ID
	}
	return 0
}
