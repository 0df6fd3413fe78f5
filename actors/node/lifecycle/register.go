package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"chronik/actors/control/metadata"
	"chronik/actors/node/changes"
	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// join initializes the metadata of a new cluster and registers the node. It waits for a metadata
// leader indefinitely, because other nodes may not have started yet.
func (l *Manager) join(ctx context.Context) error {
	if cmd := l.Founding(); cmd != nil {
		if _, err := l.proposeUntilApplied(ctx, cmd); err != nil {
			return fmt.Errorf("bootstrap the cluster: %w", err)
		}
	}
	res, err := l.proposeUntilApplied(ctx, l.Registration())
	if err != nil {
		return fmt.Errorf("register with the cluster: %w", err)
	}
	if l.ID() == 0 {
		if err := l.setInitialLevel(ctx); err != nil {
			return err
		}
		if err := l.saveMembership(func(id *datadir.Identity) { id.NodeID = res.BrokerID }); err != nil {
			return err
		}
	}
	l.Peers.Announce(l.ClusterID(), l.ID())
	close(l.present)
	if err := l.recoverPending(ctx); err != nil {
		return err
	}
	l.removeNowOrLater(l.removeStrays)
	if !l.Replicas.Runs() {
		return l.Replicator.Host()
	}
	return nil
}

// proposeUntilApplied proposes a command until it is applied.
func (l *Manager) proposeUntilApplied(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	for {
		attempt, cancel := l.Work.Within(ctx, statusInterval)
		res, err := l.Propose(attempt, cmd)
		cancel()
		switch {
		case ctx.Err() != nil:
			return res, ctx.Err()
		case errors.Is(err, metadata.ErrNotReady), errors.Is(err, metadata.ErrUnknownOutcome):
			if _, err := l.askRemoved(ctx); err != nil {
				return res, err
			}
			if err := l.abandonBootstrap(); err != nil {
				return res, err
			}
			status := "waiting for a metadata leader: a majority of the metadata voters must be running"
			if absent := l.absentVoters(); absent != "" {
				status += absent + "; " + l.RecoveryAdvice(l.Dir.Path)
			}
			l.SetStatus(cmp.Or(l.metaQuorumLost(), status))
			l.logWaiting(l.Status())
		default:
			return res, err
		}
	}
}

// setInitialLevel raises a new cluster to the highest feature level that its founders support. Each
// founder calls it after its first registration, so the last one sees them all.
func (l *Manager) setInitialLevel(ctx context.Context) error {
	image := l.Image.Load()
	to := changes.CommonLevel(image)
	if to <= image.Level() {
		return nil
	}
	if _, err := l.proposeUntilApplied(ctx, &metafsm.SetLevel{Level: to}); err != nil {
		return fmt.Errorf("set the initial feature level to %d: %w", to, err)
	}
	return nil
}

// registerLabel proposes the node's configured name if the metadata has another one and its feature
// level allows it. It is called for each new image and does not block.
func (l *Manager) registerLabel(image *metafsm.Image) {
	if !image.HasLabels() {
		return
	}
	self := image.BrokerByName(l.Name)
	if self == nil || self.Label == l.Label || !l.labeling.CompareAndSwap(false, true) {
		return
	}
	l.Client().Go(&metafsm.LabelBroker{ID: self.ID, Label: l.Label}, func(metadata.Reply) { l.labeling.Store(false) })
}

// awaitShards waits until the cluster has its shards and every local one has a leader. After
// statusInterval it stops waiting for shards that have no quorum or are not being created, so that
// they do not block the others.
func (l *Manager) awaitShards(ctx context.Context) error {
	for told, late := l.Work.Now(), false; !l.shardsReady(late); {
		switch {
		case l.Wait(ctx, l.changed, statusInterval-l.Since(told)):
		case ctx.Err() != nil:
			return fmt.Errorf("shards are not ready: %w", ctx.Err())
		default:
			if _, err := l.askRemoved(ctx); err != nil { // the image may list shards that the node has left
				return err
			}
			told, late = l.Work.Now(), true
			l.SetStatus("waiting for the leaders of shards " + core.IDs(l.Shards.NotReady()))
			l.logWaiting(l.Status())
		}
	}
	l.SetStatus("")
	return nil
}

// shardsReady reports whether the shards exist and the local ones have leaders. If late is set, it
// ignores shards without a quorum. Every node needs a shard to lead, or the first topics would be
// placed on the fastest nodes.
func (l *Manager) shardsReady(late bool) bool {
	image := l.Image.Load()
	least := placement.Params{DataShardsPerNode: 1, CoordinationShards: l.Placement().CoordinationShards}
	if !late && placement.MayGrow(image) && len(placement.MissingShards(image, least)) > 0 {
		return false
	}
	kinds := make(map[metafsm.ShardKind]bool)
	for _, s := range image.Shards() {
		kinds[s.Kind] = true
		if s.Kind == metafsm.Meta {
			continue
		}
		if _, ok := s.Replica(l.ID()); ok && !l.Shards.IsReady(s.ID) && (!late || l.HasMajority(image, s)) {
			return false
		}
	}
	return kinds[metafsm.Coordination] && kinds[metafsm.Data]
}
