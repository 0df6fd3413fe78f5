package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/link"
	"chronik/cluster/raft"
)

// A data directory that is older as a whole, as one from a backup, fits together. Only the
// others can tell: the metadata know the last start of each node, and nodes remember what
// the replicas of others have told them. So a node that starts exchanges nothing of Raft with
// a peer before that one has said what it knows: it takes part in nothing with one that knows
// better, and what a peer remembers is from before this start.

// methodStaleCheck asks another node if it knows more of the caller than the caller does.
const methodStaleCheck = "cluster.recall"

type staleRequest struct {
	LastBoot  uint64          `msgpack:"last_boot"` // boot epoch of the start before the present one
	BootEpoch uint64          `msgpack:"boot_epoch"`
	Positions []raft.Position `msgpack:"positions"`
}

type staleResponse struct {
	Later     bool            `msgpack:"later"`  // it has yet to read what it knows
	Booted    uint64          `msgpack:"booted"` // a later start that it knows of, 0 for none
	Forgotten []raft.Position `msgpack:"forgotten"`
}

// staleCheck is what a node asks the others when it starts.
type staleCheck struct {
	mu      sync.Mutex    // guards request, and that a peer is asked once
	request *staleRequest // nil until the log is open
	heard   sync.Map      // peers that were asked: name to whether it has answered
	over    atomic.Bool

	parted  chan struct{} // of 1: a node was lost
	keeping sync.Mutex    // guards kept
	kept    []raft.Promise
}

// Cleared tells if a peer has said what it knows, and nobody anything against this node. Once
// somebody has, this node does not help those either who do not know it: together they could
// be a majority that lacks what was acknowledged. Raft speaks only with those.
func (l *Manager) Cleared(peer string) bool {
	r := &l.stale
	answered, _ := r.heard.Load(peer)
	return answered == true && !r.over.Load()
}

// lostStateError ends a node that runs on an older copy of its data. Its next start joins
// the cluster anew.
type lostStateError struct{ what string }

func (e *lostStateError) Error() string {
	return "local Raft state is lost: " + e.what + "; restart the node to rejoin as a new member"
}

// Is makes it one of the errors after which a node is started again.
func (e *lostStateError) Is(target error) bool { return target == ErrSuperseded }

func isLostState(err error) bool {
	_, ok := errors.AsType[*lostStateError](err)
	return ok
}

// ReplicaLostEntries is called on a link's goroutine when a heartbeat shows it. The log is that
// of all replicas, so none of them can be trusted.
func (l *Manager) ReplicaLostEntries(shardID uint64) {
	l.Work.Go("forgot", func() {
		l.markStateLost(fmt.Sprintf("the local replica of shard %d lacks entries that it had acknowledged to its leader", shardID))
	})
}

// startStaleCheck begins to ask the others. The log is open and no replica runs yet.
func (l *Manager) startStaleCheck() error {
	states, err := l.Log.States()
	if err != nil {
		return err
	}
	req := &staleRequest{LastBoot: l.Dir.LastBoot, BootEpoch: l.BootEpoch}
	for _, s := range states {
		req.Positions = append(req.Positions, raft.Position{ShardID: s.ShardID, ReplicaID: s.ReplicaID, Term: s.Term, LastIndex: s.LastIndex})
	}
	l.Go("promises", l.savePositionsLoop)
	l.stale.mu.Lock()
	l.stale.request = req
	l.stale.mu.Unlock()
	for _, peer := range l.Linked() {
		l.checkWithPeer(peer)
	}
	return nil
}

// checkWithPeer asks a peer, once, until it answers or is not reached any more. It is called when a
// peer is reached, and does not wait.
func (l *Manager) checkWithPeer(peer string) {
	l.stale.mu.Lock()
	defer l.stale.mu.Unlock()
	if l.stale.request == nil {
		return
	}
	if _, asked := l.stale.heard.LoadOrStore(peer, false); asked {
		return
	}
	l.Work.Go("recall", func() {
		for !l.checkOnce(peer) {
			if l.Pause(l.Living, staleCheckPause) != nil || l.dropIfUnlinked(peer) {
				return
			}
		}
	})
}

// dropIfUnlinked tells if a peer is not reached: it may never come back, and is asked anew if it does.
func (l *Manager) dropIfUnlinked(peer string) bool {
	l.stale.mu.Lock()
	defer l.stale.mu.Unlock()
	gone := !l.IsLinked(peer)
	if gone {
		l.stale.heard.Delete(peer) // before it can be reached again
	}
	return gone
}

const staleCheckPause = 100 * time.Millisecond

// checkOnce asks a peer once and tells if it has answered.
func (l *Manager) checkOnce(peer string) bool {
	var resp staleResponse
	err := l.CallWithin(l.Living, core.CallTimeout, peer, methodStaleCheck, l.stale.request, &resp)
	switch {
	case errors.Is(err, link.ErrUnreachable), errors.Is(err, link.ErrUnknownOutcome), resp.Later:
		return false
	case err != nil: // of an older version, which knows nothing
	case resp.Booted != 0:
		l.markStateLost(fmt.Sprintf("the data directory is an older copy: the cluster knows of a later start of this node, at %s UTC", time.UnixMilli(int64(resp.Booted)).UTC().Format(time.DateTime)))
		return true
	case len(resp.Forgotten) > 0:
		p := resp.Forgotten[0]
		l.markStateLost(fmt.Sprintf("the data directory is an older copy: its replica of shard %d had acknowledged more to %s than term %d, index %d",
			p.ShardID, core.PeerName(l.Image.Load(), peer), p.Term, p.LastIndex))
		return true
	}
	l.stale.heard.Store(peer, true)
	return true
}

// markStateLost notes for good that the node has lost some of what it must remember, and ends it.
func (l *Manager) markStateLost(what string) {
	l.exitToRejoin(what, func(id *datadir.Identity) { id.Lost = what })
}

// exitToRejoin ends a node that has lost something, once it has noted what its next start must know.
func (l *Manager) exitToRejoin(what string, note func(*datadir.Identity)) {
	l.stale.over.Store(true)
	l.EndAfter(&lostStateError{what}, func() {
		l.Logger.Error().Str("lost", what).Msg("local Raft state is lost; leaving all shards to rejoin as a new member")
		if err := l.Dir.Update(note); err != nil {
			l.Logger.Error().Err(err).Msg("cannot record the loss of Raft state; the next start must detect it again")
		}
	})
}

// answerStaleCheck tells a node that starts what this one knows of it.
func (l *Manager) answerStaleCheck(_ context.Context, peer string, req *staleRequest) (*staleResponse, error) {
	if l.lost.Load() != nil {
		return &staleResponse{}, nil // it knows nothing any more
	}
	l.lostState.Delete(peer) // what it had lost was put back
	image := l.Image.Load()
	if image == nil {
		return &staleResponse{Later: true}, nil
	}
	resp := &staleResponse{Forgotten: raft.Forgotten(l.Raft.Promises(), peer, req.Positions)}
	if n := image.BrokerByName(peer); n != nil && n.BootEpoch > req.LastBoot && n.BootEpoch != req.BootEpoch {
		resp.Booted = n.BootEpoch
	}
	return resp, nil
}
