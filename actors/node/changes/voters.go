package changes

import (
	"context"
	"fmt"
	"slices"

	"chronik/actors/node/core"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// rackAwareLevel is the lowest feature level of the binaries that promote metadata voters by rack.
// An older leader would give the vote back to the same rack.
const rackAwareLevel = 3

// spreadVoters takes the vote in the metadata shard from a node whose rack has too many. Raft cannot
// demote a voter, so the replica is removed, and the node restarts itself to get a non-voting one.
// That happens to one node at a time, and only while every other replica is in sync.
func (x *change) spreadVoters(ctx context.Context, dryRun bool) error {
	if placement.Racks(x.image) < placement.SafeRacks {
		return nil
	}
	meta := x.image.Shard(core.MetaShard)
	crowded := placement.CrowdedVoters(x.image, meta, x.n.Placement())
	if at := slices.IndexFunc(x.image.Brokers(), func(b *metafsm.Broker) bool { return b.MaxLevel < rackAwareLevel }); at >= 0 {
		if len(crowded) > 0 {
			x.step("the metadata voters are not spread over the racks: upgrade %s, then rebalance again", x.image.NodeName(x.image.Brokers()[at].ID))
		}
		return nil
	}
	known, _ := x.n.GatherProgress(ctx, x.image)
	if reason := x.votersUnsettled(&known, len(crowded) > 0); reason != "" {
		x.wait("the metadata voters: %s", reason)
		x.out.Done = false
		if !dryRun {
			return nil
		}
	}
	if len(crowded) == 0 {
		return nil
	}
	x.out.Done = false
	r, _ := meta.Replica(x.pickRestart(crowded))
	if !dryRun {
		if err := x.propose(ctx, &metafsm.SetReplicaRole{Shard: meta.ID, ReplicaID: r.ReplicaID, Role: metafsm.Leaving}); err != nil {
			return err
		}
	}
	x.step("%s gives up its vote in the metadata shard and restarts itself: rack %s has too many voters", x.image.NodeName(r.NodeID), x.image.Broker(r.NodeID).Rack)
	return nil
}

// pickRestart picks the node to restart: not the one that serves this request, and if possible not
// the leader of the metadata shard.
func (x *change) pickRestart(nodes []int32) int32 {
	leader, err := x.n.LeaderOf(core.MetaShard)
	best := nodes[0]
	for _, n := range nodes[1:] {
		if n != x.n.ID() && (best == x.n.ID() || err != nil || n != leader.ID) {
			best = n
		}
	}
	return best
}

// votersUnsettled returns what the last change of voters still waits for or, if another one
// follows, why no node may restart now. It returns "" if there is nothing.
func (x *change) votersUnsettled(known *core.Known, more bool) string {
	meta := x.image.Shard(core.MetaShard)
	for _, b := range x.image.Brokers() {
		r, member := meta.Replica(b.ID)
		switch {
		case b.Fenced && more:
			return fmt.Sprintf("%s is unreachable; start it or remove it", x.image.NodeName(b.ID))
		case b.Fenced:
		case !member || r.Role == metafsm.Leaving || !inSync(known, meta, r):
			return fmt.Sprintf("%s has no in-sync metadata replica yet", x.image.NodeName(b.ID))
		}
	}
	if !more {
		return ""
	}
	if meta.Voters() < placement.WantedVoters(x.image, meta, x.n.Placement()) {
		return "a replacement voter is being promoted"
	}
	for _, s := range x.image.Shards() {
		for _, r := range s.Replicas {
			if r.Role == metafsm.Voter && !inSync(known, s, r) {
				return fmt.Sprintf("the replica of shard %d on %s is not in sync", s.ID, x.image.NodeName(r.NodeID))
			}
		}
	}
	return ""
}

func inSync(known *core.Known, s *metafsm.Shard, r metafsm.Replica) bool {
	led := known.Shards[s.ID]
	p, ok := led.Replica(r.ReplicaID)
	return ok && p.InSync
}
