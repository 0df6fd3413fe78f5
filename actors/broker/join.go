package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"chronik/actors/control/metadata"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// startNode starts what every node does, on this process.
func (b *Broker) startNode() error {
	id := b.identity
	if err := b.node.Start(b.options()); err != nil {
		return err
	}
	// A new copy of the metadata begins with their history, by which nothing is to be hosted.
	known := b.storage.log.LastIndex(MetaShard, id.MetaReplica) > 0
	if known && id.NodeID != 0 && len(b.pending.Shards) == 0 {
		return b.host()
	}
	return nil
}

// giveAwayLeaders hands the leadership of this node's shards to others.
func (b *Broker) giveAwayLeaders(ctx context.Context) error {
	if b.recall.over.Load() { // its Raft speaks to nobody any more
		return nil
	}
	if b.node.GiveAwayLeaders(ctx) != nil {
		b.log.Info().Msg("not all shards could be handed to other nodes in time: they elect new leaders")
	}
	return nil
}

// host starts hosting what the metadata says this node hosts.
func (b *Broker) host() error {
	b.node.ID = b.identity.NodeID
	b.registerDamage()
	b.registry.MustRegister(newReplication(b), newLoadMetrics(b))
	if err := b.startRepair(); err != nil {
		return err
	}
	if err := b.startComparer(); err != nil {
		return err
	}
	return b.node.Host()
}

// join makes the cluster's metadata, if they are new, and registers the node. It
// waits as long as the metadata shard has no leader: the other nodes may have
// yet to start.
func (b *Broker) join(ctx context.Context) error {
	if cmd := b.node.Founding(); cmd != nil {
		if _, err := b.insist(ctx, cmd); err != nil {
			return fmt.Errorf("form the cluster: %w", err)
		}
	}
	res, err := b.insist(ctx, b.node.Registration(b.identity.NodeID))
	if err != nil {
		return fmt.Errorf("register with the cluster: %w", err)
	}
	if b.identity.NodeID == 0 {
		if err := b.beginLevel(ctx); err != nil {
			return err
		}
		b.identity.NodeID = res.BrokerID
		if _, err := b.keep(func(id *identity) { id.NodeID = res.BrokerID }); err != nil {
			return err
		}
	}
	b.net.announce(b.identity)
	close(b.present)
	if err := b.recoverPending(ctx); err != nil {
		return err
	}
	b.removeNowOrLater(b.removeStrays)
	if !b.node.Replicas.Runs() {
		return b.host()
	}
	return nil
}

// insist proposes a command until it is applied.
func (b *Broker) insist(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, statusInterval)
		res, err := b.node.Propose(attempt, cmd)
		cancel()
		switch {
		case ctx.Err() != nil:
			return res, ctx.Err()
		case errors.Is(err, metadata.ErrNotReady), errors.Is(err, metadata.ErrUnknownOutcome):
			if _, err := b.standing(ctx); err != nil {
				return res, err
			}
			if err := b.leaveStillborn(); err != nil {
				return res, err
			}
			status := "waiting for a leader of the cluster's metadata: a majority of its nodes must run"
			if absent := b.absentVoters(); absent != "" {
				status += absent + "; " + b.withoutThem()
			}
			b.setStatus(cmp.Or(b.outvoted(), status))
			b.log.Info().Msg(b.getStatus())
		default:
			return res, err
		}
	}
}

func (b *Broker) placementParams() placement.Params {
	return placement.Params{DataShardsPerNode: b.cfg.DataShardsPerNode}
}

// awaitShards waits until the cluster has its shards and every local one has a
// leader. It does not wait for long for those that can have none, or that nobody makes:
// what has lost its majority must not take the rest along.
func (b *Broker) awaitShards(ctx context.Context) error {
	tick := time.NewTicker(statusInterval)
	defer tick.Stop()
	late := false
	for {
		if b.shardsReady(late) {
			b.setStatus("")
			return nil
		}
		select {
		case <-b.changed:
		case <-tick.C:
			late = true
			b.setStatus("waiting for the leaders of shards " + ids(b.node.Shards.NotReady()))
			b.log.Info().Msg(b.getStatus())
		case <-ctx.Done():
			return fmt.Errorf("shards are not ready: %w", ctx.Err())
		}
	}
}

// shardsReady tells if the shards are there and the local ones have leaders; late
// leaves out those whose majority is away. Until each node has one to lead, the first
// topics would lie on the nodes that were quickest.
func (b *Broker) shardsReady(late bool) bool {
	image := b.node.Image.Load()
	if !late && placement.MayGrow(image) && len(placement.MissingShards(image, placement.Params{DataShardsPerNode: 1})) > 0 {
		return false
	}
	kinds := make(map[metafsm.ShardKind]bool)
	for _, s := range image.Shards() {
		kinds[s.Kind] = true
		if s.Kind == metafsm.Meta {
			continue
		}
		if _, ok := s.Replica(b.identity.NodeID); ok && !b.node.Shards.IsReady(s.ID) && (!late || b.hasMajority(image, s)) {
			return false
		}
	}
	return kinds[metafsm.Coordination] && kinds[metafsm.Data]
}

// leaderless returns the local shards without a ready leader: those that elect one, and
// those that have lost their majority, which is no reason to keep clients from the rest. One
// whose replica here is being filled is served by others.
func (b *Broker) leaderless() (electing, lost []uint64) {
	image := b.node.Image.Load()
	for _, id := range b.node.Shards.NotReady() {
		if image != nil && image.Shard(id) != nil {
			if r, _ := image.Shard(id).Replica(b.identity.NodeID); r.Role == metafsm.NonVoter {
				continue
			}
		}
		if image != nil && image.Shard(id) != nil && !b.hasMajority(image, image.Shard(id)) {
			lost = append(lost, id)
		} else {
			electing = append(electing, id)
		}
	}
	return electing, lost
}

// ids lists shards or nodes for people.
func ids[T int32 | uint64](list []T) string { return strings.Trim(fmt.Sprint(list), "[]") }

// hasMajority tells if most of a shard's voters are on nodes that are not away, and still have
// their replicas. Whose votes count the local replica knows better than the metadata, which
// follow it.
func (b *Broker) hasMajority(image *metafsm.Image, s *metafsm.Shard) bool {
	voters := b.storage.raft.Voters(s.ID)
	if len(voters) == 0 {
		voters = make(map[uint64]string)
		for _, r := range s.Replicas {
			if n := image.Broker(r.NodeID); r.Role != metafsm.NonVoter && n != nil {
				voters[r.ReplicaID] = n.Name
			}
		}
	}
	live := 0
	for id, name := range voters {
		if n := image.BrokerByName(name); n != nil && !n.Fenced && !s.Forgotten(id) {
			live++
		}
	}
	return live > len(voters)/2
}
