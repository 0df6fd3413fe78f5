package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"chronik/actors/node/core"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

const (
	// catchUpPauseMin and catchUpPauseMax bound the pause between two catch-up checks.
	catchUpPauseMin = 20 * time.Millisecond
	catchUpPauseMax = 500 * time.Millisecond
	// readIndexTimeout bounds the wait for a replica to apply its leader's commit index.
	readIndexTimeout = 4 * time.Second
)

// startCatchUp makes the node not ready until it has caught up. The job ends then, so later
// failures of other nodes do not affect the result. It does nothing if the job is running.
func (x *Monitor) startCatchUp() {
	if len(x.Image.Load().Brokers()) == 1 {
		return // there is no node to catch up with
	}
	if !x.lagging.CompareAndSwap(nil, &[]string{"checking whether the replicas on this node have caught up"}) {
		return
	}
	x.Go("catch-up", func() {
		began := x.Work.Now()
		for pause := catchUpPauseMin; ; pause = min(2*pause, catchUpPauseMax) {
			reasons := x.checkCatchUp(x.Living)
			if len(reasons) == 0 {
				x.lagging.Store(nil)
				x.Logger.Info().Dur("took", x.Since(began)).Msg("this node has caught up and is ready")
				return
			}
			x.lagging.Store(&reasons)
			if x.Pause(x.Living, pause) != nil {
				return
			}
		}
	})
}

// checkCatchUp returns why the node does not yet count fully in the quorums of its shards, empty
// if it does.
func (x *Monitor) checkCatchUp(ctx context.Context) []string {
	image, err := x.PresentImage(ctx)
	if err != nil {
		return []string{"the metadata shard has no leader, or its replica on this node is behind; 'chronik doctor check' shows which"}
	}
	if self := image.Broker(x.ID()); self == nil || self.Fenced {
		return []string{"the controller considers this node unreachable"}
	}
	var reasons []string
	if old := x.Predecessor(image); old != nil {
		reasons = append(reasons, x.takingOver(ctx, image, old))
	}
	joining, voting := duties(image, x.ID(), x.Placement())
	if joining = x.withQuorum(ctx, image, joining); len(joining) > 0 {
		reasons = append(reasons, "this node is still receiving the data of shards "+core.IDs(joining)+" and does not vote in them yet")
	}
	if len(reasons) > 0 {
		return reasons
	}
	if behind := x.behind(ctx, image, x.withQuorum(ctx, image, voting)); len(behind) > 0 {
		return []string{"this node is still catching up in shards " + core.IDs(behind)}
	}
	return nil
}

// takingOver describes the state of the replacement of the node's previous incarnation.
func (x *Monitor) takingOver(ctx context.Context, image *metafsm.Image, old *metafsm.Broker) string {
	reason := fmt.Sprintf("this node is still taking over the replicas of its previous incarnation, %s", image.NodeName(old.ID))
	known, _ := x.GatherProgress(ctx, image)
	if waiting, refused := known.Without(image, old.ID); waiting+refused != "" {
		reason += ": " + waiting + refused
	}
	return reason
}

// duties returns the shards in which a node is meant to vote: those in which it has yet to become
// a voter, and those in which it is one. A replica that is leaving votes until it is removed.
func duties(image *metafsm.Image, node int32, p placement.Params) (joining, voting []uint64) {
	for _, s := range image.Shards() {
		switch r, member := s.Replica(node); {
		case !member:
		case r.Role != metafsm.NonVoter:
			voting = append(voting, s.ID)
		case placement.AwaitsPromotion(image, s, r, p):
			joining = append(joining, s.ID)
		}
	}
	if placement.MayGrow(image) {
		for _, add := range placement.MissingReplicas(image) {
			if add.Node == node {
				joining = append(joining, add.Shard)
			}
		}
	}
	slices.Sort(joining)
	return joining, voting
}

// withQuorum drops the data and coordination shards that have lost their quorum. No replica can
// catch up in them, and they must not keep the node from serving the others. Raft's local
// membership and the metadata can each be outdated, so a shard that has a leader always stays.
func (x *Monitor) withQuorum(ctx context.Context, image *metafsm.Image, shards []uint64) []uint64 {
	doubtful := func(id uint64) bool {
		s := image.Shard(id)
		return id != core.MetaShard && (!x.HasMajority(image, s) || !mostVotersLive(image, s))
	}
	if !slices.ContainsFunc(shards, doubtful) {
		return shards
	}
	known, _ := x.GatherProgress(ctx, image)
	return slices.DeleteFunc(shards, func(id uint64) bool {
		_, led := known.Shards[id]
		return !led && doubtful(id)
	})
}

// mostVotersLive reports whether the metadata list a majority of a shard's voters as not fenced.
func mostVotersLive(image *metafsm.Image, s *metafsm.Shard) bool {
	voters, live := 0, 0
	for _, r := range s.Replicas {
		if r.Role == metafsm.NonVoter {
			continue
		}
		voters++
		if b := image.Broker(r.NodeID); b != nil && !b.Fenced {
			live++
		}
	}
	return live > voters/2
}

// behind returns the shards whose local replica has not applied everything that was committed
// before the call, or does not know yet that it votes. The leader's in-sync flag is not enough: it
// allows a lag of [raft.LevelWithin] entries, which can be hundreds of megabytes or a snapshot.
func (x *Monitor) behind(ctx context.Context, image *metafsm.Image, shards []uint64) (behind []uint64) {
	ctx, cancel := x.Work.Within(ctx, readIndexTimeout)
	defer cancel()
	current := make([]bool, len(shards))
	x.Each("catch-up", len(shards), func(i int) {
		own, _ := image.Shard(shards[i]).Replica(x.ID())
		current[i] = x.Raft.ReadIndex(ctx, shards[i]) == nil &&
			(own.Role == metafsm.Leaving || x.Raft.Voters(shards[i])[own.ReplicaID] != "")
	})
	for i, id := range shards {
		if !current[i] {
			behind = append(behind, id)
		}
	}
	return behind
}
