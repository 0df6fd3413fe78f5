package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/discovery"
)

// methodRemoved asks if a broker id was given and is taken by nobody now, and
// the same of a replica of the metadata.
const methodRemoved = "cluster.removed"

type removedRequest struct {
	NodeID      int32  `msgpack:"node_id"`
	MetaReplica uint64 `msgpack:"meta_replica"`
}

type removedResponse struct {
	Removed    bool `msgpack:"removed"`
	Superseded bool `msgpack:"superseded"` // the node is a member, its replica of the metadata is not
}

// ErrSuperseded ends a node whose copy of the metadata is not one any more: it was
// away for so long that another one votes in its place, or the metadata were
// recovered from another node. The next start gets a new copy.
var ErrSuperseded = errors.New("this node's metadata replica was removed from the cluster; restart the node to get a new one")

// checkMembership gets a new replica of the metadata if the cluster goes on without this
// node's. Who cannot be asked is not: a start must not hang on it.
func (l *Manager) checkMembership(ctx context.Context) error {
	if l.ClusterID() == "" {
		return nil
	}
	peer, err := l.askRemoved(ctx)
	if errors.Is(err, core.ErrRemoved) {
		return err
	}
	if l.lost.Load() != nil {
		return l.rejoinAsNew(ctx)
	}
	if err == nil {
		return nil
	}
	resp, err := l.AskToJoin(peer)
	if err != nil {
		return fmt.Errorf("request a new metadata replica: %w", err)
	}
	err = l.saveMembership(func(id *datadir.Identity) {
		id.NodeID, id.MetaReplica, id.Founders = resp.NodeID, resp.MetaReplica, nil
	})
	if err != nil {
		return err
	}
	l.Logger.Warn().Uint64("replica", resp.MetaReplica).Msg("local metadata replica was removed; replicating a new one")
	return nil
}

// askRemoved asks the live nodes whether this one was removed while it was away, or
// its replica of the metadata was: it would wait for a leader for ever, or find one
// among others of which that is true. It returns core.ErrRemoved or ErrSuperseded and
// who told, and nil if nobody says so.
func (l *Manager) askRemoved(ctx context.Context) (peer string, err error) {
	ctx, cancel := l.Work.Within(ctx, core.AnswerTimeout)
	defer cancel()
	others := l.others()
	answers := make([]error, len(others))
	l.Each("standing", len(others), func(i int) { answers[i] = l.askRemovedAt(ctx, others[i].Name) })
	for i, answer := range answers {
		if answer != nil && !errors.Is(err, core.ErrRemoved) {
			peer, err = others[i].Name, answer
		}
	}
	return peer, err
}

// others returns the live nodes of the cluster but this one.
func (l *Manager) others() []discovery.Entry {
	return slices.DeleteFunc(slices.Clone(l.Peers.View().Nodes), func(e discovery.Entry) bool {
		return e.Self || e.State != discovery.Alive || e.ClusterID != l.ClusterID()
	})
}

// askRemovedAt is standing as one node sees it.
func (l *Manager) askRemovedAt(ctx context.Context, peer string) error {
	if l.ID() == 0 {
		return nil
	}
	req := &removedRequest{NodeID: l.ID(), MetaReplica: l.MetaReplica()}
	var resp removedResponse
	switch err := l.Call(ctx, peer, methodRemoved, req, &resp); {
	case err != nil:
		return nil //nolint:nilerr // who does not tell says nothing against it
	case resp.Removed:
		return core.ErrRemoved
	case resp.Superseded:
		return ErrSuperseded
	}
	return nil
}

// CheckRemoval asks all nodes while the metadata have no leader as this one sees
// it: its replica may have been removed under its feet, and nobody speaks to such a
// one any more. It does not wait for the answers.
func (l *Manager) CheckRemoval() {
	if !l.Ready.Load() {
		return // a start asks by itself
	}
	l.Work.Go("standing", func() {
		if _, err := l.askRemoved(context.Background()); err != nil {
			l.End(err)
		}
	})
}

// removalPause is the time between two questions of a node that has no vote in the metadata.
const removalPause = 2 * time.Second

// WatchRemoval has the other nodes asked in turn as long as this one has no vote in the metadata.
// Raft lets such a replica keep its leader however long that is silent: if it has missed its own
// removal, nothing else would tell.
func (l *Manager) WatchRemoval() {
	votes := func() bool { return l.Raft.Voters(core.MetaShard)[l.MetaReplica()] != "" }
	if votes() {
		return
	}
	l.Go("standing", func() {
		for turn := 0; l.Pause(l.Living, removalPause) == nil && !votes(); turn++ {
			if others := l.others(); len(others) > 0 {
				l.exitIfRemoved(others[turn%len(others)].Name)
			}
		}
	})
}

// exitIfRemoved ends the node if a peer knows that the cluster has gone on without it: its
// copy of the metadata never changes then.
func (l *Manager) exitIfRemoved(peer string) {
	ctx, cancel := l.Work.Within(l.Living, core.AnswerTimeout)
	defer cancel()
	if err := l.askRemovedAt(ctx, peer); err != nil {
		l.End(err)
	}
}

// answerRemoved says nothing against a node that this one has not heard of yet: ids are not
// given twice.
func (l *Manager) answerRemoved(req *removedRequest) (*removedResponse, error) {
	image := l.Image.Load()
	return &removedResponse{
		Removed:    req.NodeID > 0 && req.NodeID < image.NextBrokerID() && image.Broker(req.NodeID) == nil,
		Superseded: req.MetaReplica != 0 && image.Shard(core.MetaShard).Forgotten(req.MetaReplica),
	}, nil
}
