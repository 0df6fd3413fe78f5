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

// join makes the cluster's metadata, if they are new, and registers the node. It
// waits as long as the metadata shard has no leader: the other nodes may have
// yet to start.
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
		return l.opts.Host()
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

// setInitialLevel has a new cluster begin at the highest level that its founders support. Each
// of them calls it when it has registered for the first time: the last one knows all.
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

// registerLabel tells the metadata what the node is called, if they do not know and can. It is
// called with each new image and does not wait.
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

// awaitShards waits until the cluster has its shards and every local one has a
// leader. It does not wait for long for those that can have none, or that nobody makes:
// what has lost its majority must not take the rest along.
func (l *Manager) awaitShards(ctx context.Context) error {
	for told, late := l.Work.Now(), false; !l.shardsReady(late); {
		switch {
		case l.Wait(ctx, l.changed, statusInterval-l.Since(told)):
		case ctx.Err() != nil:
			return fmt.Errorf("shards are not ready: %w", ctx.Err())
		default:
			if _, err := l.askRemoved(ctx); err != nil { // then the image names shards that it has left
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

// shardsReady tells if the shards are there and the local ones have leaders; late
// leaves out those whose majority is away. Until each node has one to lead, the first
// topics would lie on the nodes that were quickest.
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
