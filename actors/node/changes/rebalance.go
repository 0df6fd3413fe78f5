package changes

import (
	"context"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// rebalance evens out preferred leaders and transfers leadership to them. Then it spreads replicas
// over racks and nodes, evens out bytes by moving partitions, and last spreads the metadata voters.
func (x *change) rebalance(ctx context.Context, dryRun bool) error {
	if err := x.balanceLeaders(ctx, dryRun); err != nil {
		return err
	}
	if !x.out.Done && !dryRun {
		return nil // continue once leadership has moved
	}
	even, err := x.balanceReplicas(ctx, dryRun)
	x.out.Done = x.out.Done && even
	if err == nil && even {
		err = x.balancePartitions(ctx, dryRun)
	}
	if err != nil || !x.out.Done && !dryRun {
		return err
	}
	return x.spreadVoters(ctx, dryRun)
}

// maxReplacements is the number of shards in which a replica is replaced concurrently.
const maxReplacements = 4

// balanceReplicas starts the next replica replacements once those in flight have finished. It
// reports whether none are left.
func (x *change) balanceReplicas(ctx context.Context, dryRun bool) (even bool, err error) {
	settled := x.membersSettled()
	if !settled && !dryRun {
		return false, nil
	}
	plan := placement.EvenReplicas(x.image)
	if dryRun {
		for i := range plan {
			x.step("%s", plan[i].Describe(x.image))
		}
		if len(plan) > 0 {
			x.step("then partitions move until bytes and leaders are even")
		}
		return settled && len(plan) == 0, nil
	}
	for _, r := range plan[:min(len(plan), maxReplacements)] {
		for _, cmd := range r.Commands {
			if err := x.propose(ctx, cmd); err != nil {
				return false, err
			}
		}
		x.step("%s", r.Describe(x.image))
	}
	return len(plan) == 0, nil
}

// membersSettled reports whether no replica on a live node is being added or removed, and lists
// those that are.
func (x *change) membersSettled() bool {
	settled := true
	for _, s := range x.image.Shards() {
		wanted := placement.WantedVoters(x.image, s, x.n.Placement())
		for _, r := range s.Replicas {
			n := x.image.Broker(r.NodeID)
			switch {
			case s.Kind == metafsm.Meta || n == nil || n.Fenced:
				continue
			case r.Role == metafsm.Leaving:
				x.wait("shard %d: the replica on %s is removed once its replacement has caught up", s.ID, x.image.NodeName(r.NodeID))
			case r.Role == metafsm.NonVoter && s.Voters() < wanted:
				x.wait("shard %d: the replica on %s is catching up", s.ID, x.image.NodeName(r.NodeID))
			default:
				continue
			}
			settled = false
		}
	}
	return settled
}

// maxMoves is the number of concurrent partition moves of a rebalance. Tied moves start together
// even if they exceed it.
const maxMoves = 8

// balancePartitions starts the next moves once those in flight have finished.
func (x *change) balancePartitions(ctx context.Context, dryRun bool) error {
	for _, m := range x.image.Moves() {
		if t := x.image.TopicByID(m.Topic); t != nil {
			x.wait("partition %d of %s moves from shard %d to shard %d", m.Index, t.Name, m.From, m.To)
		}
	}
	if len(x.out.Waiting) > 0 && !dryRun {
		x.out.Done = false
		return nil
	}
	sizes, err := x.n.Sizes(ctx, x.image)
	if err != nil {
		x.wait("%v", err)
		x.out.Done = false
		return nil
	}
	moves := placement.EvenPartitions(x.image, sizes, x.n.Placement())
	x.out.Done = x.out.Done && len(moves) == 0
	for i := range moves {
		if dryRun {
			x.step("%s", moves[i].String())
			continue
		}
		if i >= maxMoves && !moves[i].Tied {
			break
		}
		if err := x.propose(ctx, &moves[i].Command); err != nil {
			return err
		}
		x.step("%s", moves[i].String())
	}
	return nil
}

// balanceLeaders balances the preferred leaders and transfers leadership to them.
func (x *change) balanceLeaders(ctx context.Context, dryRun bool) error {
	prefer := placement.EvenLeaders(x.image)
	first := make(map[uint64]uint64) // new preferred replica by shard
	for i := range prefer {
		p := &prefer[i]
		first[p.Command.Shard] = p.Command.ReplicaID
		if !dryRun {
			if err := x.propose(ctx, &p.Command); err != nil {
				return err
			}
		}
		x.step("%s", p.Describe(x.image))
	}
	x.out.Done = true
	for _, s := range x.image.Shards() {
		r := s.Replicas[0]
		for _, m := range s.Replicas {
			if m.ReplicaID == first[s.ID] {
				r = m
			}
		}
		to := x.image.Broker(r.NodeID)
		leader, err := x.n.LeaderOf(s.ID)
		if s.Kind == metafsm.Meta || r.Role != metafsm.Voter || to == nil || to.Fenced || err == nil && leader.ID == to.ID {
			continue
		}
		switch {
		case err != nil:
			x.wait("shard %d: %v", s.ID, err)
			x.out.Done = false
		case dryRun:
			x.step("shard %d: %s leads instead of %s", s.ID, x.image.NodeName(to.ID), x.image.NodeName(leader.ID))
		default:
			x.out.Done = x.lead(ctx, s, r) && x.out.Done
		}
	}
	return nil
}
