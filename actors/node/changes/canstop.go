package changes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/peers/discovery"
	"chronik/actors/shards/progress"
	"chronik/cluster/gossip"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/protocol/adminapi"
)

const (
	// stopCheckWindow is how long followers have to acknowledge what their leaders held when a
	// check began, and stopCheckPause is the time between two samples of their progress.
	stopCheckWindow = 2 * time.Second
	stopCheckPause  = 150 * time.Millisecond
)

var errNoMetadataLeader = errors.New("cannot tell whether the node can be stopped: no leader of the metadata shard responds; see 'chronik doctor check'")

// CanStop reports whether every shard keeps its quorum if a node is stopped now. It changes nothing.
//
// The leader's in-sync flag does not prove that: it tolerates a lag of hundreds of entries and a
// follower that failed a moment ago. So progress is sampled at least twice, and a follower counts
// only if it has responded since the first sample and holds all that the leader held then.
func (n *Runner) CanStop(ctx context.Context, q adminapi.StopQuery) (*adminapi.StopCheck, error) {
	if _, err := n.Served(); err != nil {
		return nil, err
	}
	ctx, cancel := n.Work.Within(ctx, Timeout)
	defer cancel()
	image, err := n.PresentImage(ctx)
	if err != nil {
		return nil, errNoMetadataLeader
	}
	if q.Node == "" {
		q.Node = n.Name
	}
	target, err := (&change{image: image}).broker(q.Node)
	if err != nil {
		return nil, err
	}
	first, _ := n.GatherProgress(ctx, image)
	for began := n.Work.Now(); ; {
		if err := n.Pause(ctx, stopCheckPause); err != nil {
			return nil, err
		}
		last, _ := n.GatherProgress(ctx, image)
		if image, err = n.PresentImage(ctx); err != nil {
			return nil, errNoMetadataLeader
		}
		check := (&stopFacts{
			image: image, params: n.Placement(), node: target.ID, allowSingle: q.AllowSingleReplica,
			first: first.Shards, last: last.Shards,
			usable: func(shard uint64, node int32) bool { return n.serves(image.Broker(node)) && !n.IsOffline(shard, node) },
		}).judge()
		if check.CanStop || n.Since(began) >= stopCheckWindow {
			return check, nil
		}
	}
}

// serves reports whether a node has finished its start and has not begun to stop.
func (n *Runner) serves(b *metafsm.Broker) bool {
	if b == nil || b.Fenced {
		return false
	}
	if b.ID == n.ID() {
		return n.Ready.Load()
	}
	e, met := n.Peers.View().Find(b.Name)
	return met && e.State == discovery.Alive && e.Health == gossip.HealthReady
}

// stopFacts are what is known about the shards of a node that is to be stopped.
type stopFacts struct {
	image       *metafsm.Image
	params      placement.Params
	node        int32
	allowSingle bool
	first, last map[uint64]progress.Shard // two samples, by shard
	// usable reports whether a node serves and its replica of a shard is intact.
	usable func(shard uint64, node int32) bool
}

// judge checks every shard that has a replica on the node.
func (f *stopFacts) judge() *adminapi.StopCheck {
	out := &adminapi.StopCheck{Node: f.node, Reasons: []string{}, Warnings: []string{}}
	if b := f.image.Broker(f.node); b != nil {
		out.Label = b.Label
	}
	var single, unknown, short []uint64
	var lacking []int32
	for _, s := range f.image.Shards() {
		own, member := s.Replica(f.node)
		switch {
		case !member, own.Role == metafsm.NonVoter && !f.mayVote(s, own):
		case len(s.Replicas) == 1 && placement.WantedVoters(f.image, s, f.params) == 1:
			if s.Kind == metafsm.Meta || s.NumPartitions() > 0 {
				single = append(single, s.ID)
			}
		case !f.steadilyLed(s.ID):
			unknown = append(unknown, s.ID)
		default:
			if kept, missing := f.keepsQuorum(s); !kept {
				short, lacking = append(short, s.ID), append(lacking, missing...)
			}
		}
	}
	if len(unknown) > 0 {
		out.Reasons = append(out.Reasons, fmt.Sprintf("the state of shards %s is unknown: they have no leader, or it changed or did not respond", core.IDs(unknown)))
	}
	if len(short) > 0 {
		out.Reasons = append(out.Reasons, f.withoutQuorum(short, lacking))
	}
	if offline := fmt.Sprintf("shards %s have their only replica on %s and are offline while it is stopped", core.IDs(single), f.image.NodeName(f.node)); len(single) > 0 {
		if f.allowSingle {
			out.Warnings = append(out.Warnings, offline)
		} else {
			out.Reasons = append(out.Reasons, offline+"; drain the node, or accept that with --allow-single-replica")
		}
	}
	if out.CanStop = len(out.Reasons) == 0; out.CanStop && placement.Releases(f.image) {
		out.Warnings = append(out.Warnings, "the cluster has two nodes: only a graceful stop (SIGTERM) lets the other one continue alone")
	}
	return out
}

func (f *stopFacts) withoutQuorum(shards []uint64, lacking []int32) string {
	reason := fmt.Sprintf("shards %s would have no quorum", core.IDs(shards))
	if len(lacking) == 0 {
		return reason + ": they have too few other voters"
	}
	slices.Sort(lacking)
	return fmt.Sprintf("%s: their replicas on nodes %s are down, behind, corrupt, or being added or removed", reason, f.image.NodeNames(slices.Compact(lacking)...))
}

// steadilyLed reports whether both samples of a shard come from the same leader and term.
func (f *stopFacts) steadilyLed(shard uint64) bool {
	first, led := f.first[shard]
	return led && first.Term == f.last[shard].Term && first.Leader == f.last[shard].Leader
}

// mayVote reports whether Raft may already have promoted a replica that the metadata, which follow
// Raft, still list as a non-voter.
func (f *stopFacts) mayVote(s *metafsm.Shard, r metafsm.Replica) bool {
	last, led := f.last[s.ID]
	p, _ := last.Replica(r.ReplicaID)
	return placement.AwaitsPromotion(f.image, s, r, f.params) && (!led || p.InSync)
}

// keepsQuorum reports whether a shard has a quorum without the node, and names the other nodes
// whose replicas do not count. A replica that is being promoted or removed may or may not vote, so
// it counts as a voter only where that makes the result worse.
func (f *stopFacts) keepsQuorum(s *metafsm.Shard) (kept bool, lacking []int32) {
	voters, good := 0, 0
	for _, r := range s.Replicas {
		current := r.NodeID != f.node && f.isCurrent(s.ID, r)
		if current && r.Role == metafsm.Voter {
			voters, good = voters+1, good+1
			continue
		}
		if !current && (r.Role != metafsm.NonVoter || f.mayVote(s, r)) {
			voters++
		}
		if r.NodeID != f.node && (r.Role != metafsm.NonVoter || placement.AwaitsPromotion(f.image, s, r, f.params)) {
			lacking = append(lacking, r.NodeID)
		}
	}
	if placement.Releases(f.image) {
		return good == 1, lacking // a graceful stop gives up the node's vote first
	}
	return good > voters/2, lacking
}

// isCurrent reports whether a replica is usable, has responded since the first sample, and holds
// all that its leader held then.
func (f *stopFacts) isCurrent(shard uint64, r metafsm.Replica) bool {
	first, last := f.first[shard], f.last[shard]
	leader, _ := first.Replica(first.Leader) // its contact is the time of the sample, by the leader's clock
	p, known := last.Replica(r.ReplicaID)
	return known && p.InSync && p.Match >= first.Last && p.ContactMs > leader.ContactMs && f.usable(shard, r.NodeID)
}
