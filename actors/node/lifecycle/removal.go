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

// methodRemoved asks whether a broker id or a metadata replica was removed from the cluster.
const methodRemoved = "cluster.removed"

type removedRequest struct {
	NodeID      int32  `msgpack:"node_id"`
	MetaReplica uint64 `msgpack:"meta_replica"`
}

type removedResponse struct {
	Removed    bool `msgpack:"removed"`
	Superseded bool `msgpack:"superseded"` // the node is a member, but its metadata replica was removed
}

// ErrSuperseded is the exit reason of a node whose metadata replica was removed: the node was down
// so long that another one took its vote, or the metadata was recovered from another node. The next
// start gets a new replica.
var ErrSuperseded = errors.New("this node's metadata replica was removed from the cluster; restart the node to get a new one")

// checkMembership rejoins if the Raft state is lost, and requests a new metadata replica if the
// local one was removed. It skips unreachable peers so that startup cannot hang on them.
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

// askRemoved asks the live nodes whether this node or its metadata replica was removed while it was
// down. Such a node would wait for a leader indefinitely, or elect one among other removed nodes.
// It returns core.ErrRemoved or ErrSuperseded with the peer that reported it, or a nil error.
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

// others returns the other live nodes of the cluster.
func (l *Manager) others() []discovery.Entry {
	return slices.DeleteFunc(slices.Clone(l.Peers.View().Nodes), func(e discovery.Entry) bool {
		return e.Self || e.State != discovery.Alive || e.ClusterID != l.ClusterID()
	})
}

// askRemovedAt is askRemoved for one peer.
func (l *Manager) askRemovedAt(ctx context.Context, peer string) error {
	if l.ID() == 0 {
		return nil
	}
	req := &removedRequest{NodeID: l.ID(), MetaReplica: l.MetaReplica()}
	var resp removedResponse
	switch err := l.Call(ctx, peer, methodRemoved, req, &resp); {
	case err != nil:
		return nil //nolint:nilerr // no response is no evidence of removal
	case resp.Removed:
		return core.ErrRemoved
	case resp.Superseded:
		return ErrSuperseded
	}
	return nil
}

// CheckRemoval is called while the local metadata replica has no leader. The replica may have been
// removed, and then receives no Raft messages, so all peers are asked. It does not block.
func (l *Manager) CheckRemoval() {
	if !l.Ready.Load() {
		return // startup does its own check
	}
	l.Work.Go("standing", func() {
		if _, err := l.askRemoved(context.Background()); err != nil {
			l.End(err)
		}
	})
}

// removalPause is the time between the checks of a node that is not a metadata voter.
const removalPause = 2 * time.Second

// WatchRemoval polls the peers in turn while this node is not a metadata voter. A non-voter never
// times out its leader, so it has no other way to notice that it missed its own removal.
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

// exitIfRemoved makes the node exit if peer reports its removal. Its metadata replica would never
// be updated again.
func (l *Manager) exitIfRemoved(peer string) {
	ctx, cancel := l.Work.Within(l.Living, core.AnswerTimeout)
	defer cancel()
	if err := l.askRemovedAt(ctx, peer); err != nil {
		l.End(err)
	}
}

// answerRemoved reports only ids that were assigned and are now gone, not ids that this node has
// yet to learn of. Ids are never reused.
func (l *Manager) answerRemoved(req *removedRequest) (*removedResponse, error) {
	image := l.Image.Load()
	return &removedResponse{
		Removed:    req.NodeID > 0 && req.NodeID < image.NextBrokerID() && image.Broker(req.NodeID) == nil,
		Superseded: req.MetaReplica != 0 && image.Shard(core.MetaShard).Forgotten(req.MetaReplica),
	}, nil
}
