package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/link"
	"chronik/cluster/raft"
)

// An outdated data directory, such as a restored backup, is consistent in itself. Only peers can
// detect it: the metadata records each node's last start, and nodes remember the log positions that
// peers acknowledged. A starting node therefore exchanges no Raft messages with a peer until that
// peer has answered this check. It never joins a quorum with a peer that knows better, and the
// peer's positions date from before this start.

// methodStaleCheck asks a peer whether it knows of a later state of the caller.
const methodStaleCheck = "cluster.recall"

type staleRequest struct {
	LastBoot  uint64          `msgpack:"last_boot"` // boot epoch of the previous start
	BootEpoch uint64          `msgpack:"boot_epoch"`
	Positions []raft.Position `msgpack:"positions"`
}

type staleResponse struct {
	Later     bool            `msgpack:"later"`  // the peer has not loaded its state yet; retry
	Booted    uint64          `msgpack:"booted"` // boot epoch of a later start, or 0
	Forgotten []raft.Position `msgpack:"forgotten"`
}

// staleCheck is the state of the check for an outdated data directory.
type staleCheck struct {
	mu      sync.Mutex    // guards request, and that a peer is asked once
	request *staleRequest // nil until the log is open
	heard   sync.Map      // name of each peer asked, to whether it has answered
	over    atomic.Bool

	parted  chan struct{} // capacity 1: a peer disconnected
	keeping sync.Mutex    // guards kept
	kept    []raft.Promise
}

// Cleared reports whether Raft messages may be exchanged with peer: the peer has answered the
// check, and no peer has found this node outdated. After such a finding all peers are blocked,
// because with the unaware ones this node could form a majority that lacks acknowledged entries.
func (l *Manager) Cleared(peer string) bool {
	r := &l.stale
	answered, _ := r.heard.Load(peer)
	return answered == true && !r.over.Load()
}

// lostStateError is the exit reason of a node that runs on outdated data. Its next start rejoins as
// a new member.
type lostStateError struct{ what string }

func (e *lostStateError) Error() string {
	return "local Raft state is lost: " + e.what + "; restart the node to rejoin as a new member"
}

// Is matches [ErrSuperseded], so that the node is restarted.
func (e *lostStateError) Is(target error) bool { return target == ErrSuperseded }

func isLostState(err error) bool {
	_, ok := errors.AsType[*lostStateError](err)
	return ok
}

// ReplicaLostEntries is called on a link's goroutine when a heartbeat shows that a replica lacks
// entries it had acknowledged. All replicas share the log, so none can be trusted.
func (l *Manager) ReplicaLostEntries(shardID uint64) {
	l.Work.Go("forgot", func() {
		l.markStateLost(fmt.Sprintf("the local replica of shard %d lacks entries that it had acknowledged to its leader", shardID))
	})
}

// startStaleCheck starts asking the peers. The log is open and no replica is running yet.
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

// checkWithPeer starts the check with a connected peer, at most once, and retries until the peer
// answers or disconnects. It does not block.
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

// dropIfUnlinked reports whether a peer is disconnected. The peer may never return; if it does, it
// is asked again.
func (l *Manager) dropIfUnlinked(peer string) bool {
	l.stale.mu.Lock()
	defer l.stale.mu.Unlock()
	gone := !l.IsLinked(peer)
	if gone {
		l.stale.heard.Delete(peer) // before it can reconnect
	}
	return gone
}

const staleCheckPause = 100 * time.Millisecond

// checkOnce asks a peer once and reports whether it answered.
func (l *Manager) checkOnce(peer string) bool {
	var resp staleResponse
	err := l.CallWithin(l.Living, core.CallTimeout, peer, methodStaleCheck, l.stale.request, &resp)
	switch {
	case errors.Is(err, link.ErrUnreachable), errors.Is(err, link.ErrUnknownOutcome), resp.Later:
		return false
	case err != nil: // an older version, which keeps no positions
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

// markStateLost durably records that Raft state is lost and makes the node exit.
func (l *Manager) markStateLost(what string) {
	l.exitToRejoin(what, func(id *datadir.Identity) { id.Lost = what })
}

// exitToRejoin records what the next start must know and makes the node exit.
func (l *Manager) exitToRejoin(what string, note func(*datadir.Identity)) {
	l.stale.over.Store(true)
	l.EndAfter(&lostStateError{what}, func() {
		l.Logger.Error().Str("lost", what).Msg("local Raft state is lost; leaving all shards to rejoin as a new member")
		if err := l.Dir.Update(note); err != nil {
			l.Logger.Error().Err(err).Msg("cannot record the loss of Raft state; the next start must detect it again")
		}
	})
}

// answerStaleCheck returns what this node knows about a starting peer.
func (l *Manager) answerStaleCheck(_ context.Context, peer string, req *staleRequest) (*staleResponse, error) {
	if l.lost.Load() != nil {
		return &staleResponse{}, nil // this node has lost its own state
	}
	l.lostState.Delete(peer) // its lost state was restored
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

// positionsInterval is how often peers' acknowledged positions are saved while no peer disconnects.
const positionsInterval = 10 * time.Minute

// SavePositions saves the log positions acknowledged by peers. A failure, such as a full disk, is
// only logged.
func (l *Manager) SavePositions() {
	if err := l.writePositions(); err != nil {
		l.Logger.Info().Err(err).Msg("cannot save the log positions acknowledged by peers")
	}
}

// writePositions writes the positions if they have changed. It omits removed replicas.
func (l *Manager) writePositions() error {
	r := &l.stale
	r.keeping.Lock()
	defer r.keeping.Unlock()
	image := l.Image.Load()
	if image == nil || l.Failed() {
		return nil
	}
	now := slices.DeleteFunc(l.Raft.Promises(), func(p raft.Promise) bool {
		return l.isStray(image, raft.Stored{ShardID: p.ShardID, ReplicaID: p.ReplicaID})
	})
	if slices.Equal(now, r.kept) {
		return nil
	}
	err := l.Dir.SavePositions(l.Name, now)
	if err == nil {
		r.kept = now
	}
	return err
}

// savePositionsLoop saves the positions until the node stops.
func (l *Manager) savePositionsLoop() {
	for {
		if !l.Wait(l.Living, l.stale.parted, positionsInterval) && l.Living.Err() != nil {
			return
		}
		l.SavePositions()
	}
}
