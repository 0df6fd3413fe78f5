package lifecycle

import (
	"context"
	"maps"
	"slices"
	"time"

	"chronik/actors/control/membership"
	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/discovery"
	"chronik/cluster/gossip"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/wal/vfs"
)

// TransferLeaders moves the leadership of this node's shards to other nodes.
func (l *Manager) TransferLeaders(ctx context.Context) error {
	if l.stale.over.Load() { // it no longer exchanges Raft messages
		return nil
	}
	if l.Replicator.TransferLeaders(ctx) != nil {
		l.Logger.Info().Msg("leadership transfer timed out; the remaining shards will elect new leaders")
	}
	return nil
}

// In a two-node cluster, neither node has a quorum alone. A node that shuts down gracefully
// therefore first releases its votes: it asks the other node to remove its replicas from Raft (see
// placement.Releases). Both must commit that change, so the remaining node has all data. The
// metadata then lists new replicas for the stopped node, through which it regains its votes when it
// returns.

// methodRelease asks a node to continue without the caller.
const methodRelease = "cluster.release"

type releaseRequest struct {
	Node      int32  `msgpack:"node"`
	BootEpoch uint64 `msgpack:"boot_epoch"`
}

type releaseResponse struct {
	Votes []uint64 `msgpack:"votes"` // shards in which the caller still votes
}

const (
	// releaseShare is the share of the shutdown timeout for releasing votes, in eighths.
	releaseShare = 5
	releasePause = 20 * time.Millisecond
)

// ReleaseVotes lets the other node of a two-node cluster continue alone. If that node is down or
// also stopping, nothing changes and both are needed for a quorum.
func (l *Manager) ReleaseVotes(ctx context.Context) error {
	image := l.Image.Load()
	if l.Failed() || l.stale.over.Load() || image == nil || !placement.Releases(image) {
		return nil
	}
	at := slices.IndexFunc(image.Brokers(), func(n *metafsm.Broker) bool { return n.ID != l.ID() })
	other := image.Brokers()[at]
	e, met := l.Peers.View().Find(other.Name)
	if other.Fenced || !met || e.State != discovery.Alive || e.Health != gossip.HealthReady {
		return nil
	}
	l.returns.Store(true)
	ctx, cancel := l.Work.Within(ctx, l.opts.ShutdownTimeout*releaseShare/8)
	defer cancel()
	for {
		var resp releaseResponse
		err := l.Call(ctx, other.Name, methodRelease, &releaseRequest{Node: l.ID(), BootEpoch: l.BootEpoch}, &resp)
		switch {
		case err != nil:
			l.Logger.Warn().Err(err).Int32("node", other.ID).Str("name", core.LabelOf(other)).
				Msg("cannot release votes; the other node has no quorum until this node restarts")
			return nil
		case len(resp.Votes) == 0:
			l.Logger.Info().Int32("node", other.ID).Str("name", core.LabelOf(other)).Msg("votes released; the other node continues alone")
			err := l.Dir.Update(func(id *datadir.Identity) { id.Released = true })
			if err != nil && !vfs.IsFull(err) {
				return err
			}
			return nil
		}
		l.transferShards(ctx, image, resp.Votes, other.ID)
		_ = l.Pause(ctx, releasePause) // the next call fails if ctx is done
	}
}

// transferShards transfers the leadership of those shards that this node still, or again, leads.
func (l *Manager) transferShards(ctx context.Context, image *metafsm.Image, shards []uint64, to int32) {
	for _, id := range shards {
		s := image.Shard(id)
		if leader, err := l.LeaderOf(id); s == nil || err != nil || leader.ID != l.ID() {
			continue
		}
		if r, ok := s.Replica(to); ok {
			_ = l.Raft.TransferLeadership(ctx, id, r.ReplicaID) // the next response shows the result
		}
	}
}

// release responds to a node that is about to stop. The membership actor removes its replicas from
// the shards that this node leads.
func (l *Manager) release(req *releaseRequest) (*releaseResponse, error) {
	resp := &releaseResponse{}
	image := l.Image.Load()
	n := image.Broker(req.Node)
	if n == nil || !placement.Releases(image) {
		return resp, nil
	}
	l.parting.Store(&parting{node: req.Node, bootEpoch: req.BootEpoch})
	for _, s := range image.Shards() {
		if slices.Contains(slices.Collect(maps.Values(l.Raft.Voters(s.ID))), n.Name) {
			resp.Votes = append(resp.Votes, s.ID)
			l.Membership.Send(membership.Look{ShardID: s.ID})
		}
	}
	return resp, nil
}

// parting is a node that has asked to release its votes and has not restarted since.
type parting struct {
	node      int32
	bootEpoch uint64
}

// IsParting reports whether a node is releasing its votes. It consults gossip, which sees a
// restarted process before that process takes part in Raft. If the node stopped before its votes
// were released, the shards regain a leader only this way.
func (l *Manager) IsParting(node int32) bool {
	p, n := l.parting.Load(), l.Image.Load().Broker(node)
	if p == nil || p.node != node || n == nil {
		return false
	}
	e, _ := l.Peers.View().Find(n.Name)
	return e.BootEpoch <= p.bootEpoch
}
