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

// methodRecall asks another node if it knows more of the caller than the caller does.
const methodRecall = "cluster.recall"

type recallRequest struct {
	LastBoot  uint64          `msgpack:"last_boot"` // boot epoch of the start before the present one
	BootEpoch uint64          `msgpack:"boot_epoch"`
	Positions []raft.Position `msgpack:"positions"`
}

type recallResponse struct {
	Later     bool            `msgpack:"later"`  // it has yet to read what it knows
	Booted    uint64          `msgpack:"booted"` // a later start that it knows of, 0 for none
	Forgotten []raft.Position `msgpack:"forgotten"`
}

// recall is what a node asks the others when it starts.
type recall struct {
	mu      sync.Mutex     // guards request, and that a peer is asked once
	request *recallRequest // nil until the log is open
	heard   sync.Map       // peers that were asked: name to whether it has answered
	over    atomic.Bool

	parted  chan struct{} // of 1: a node was lost
	keeping sync.Mutex    // guards kept
	kept    []raft.Promise
}

// Knows tells if a peer has said what it knows, and nobody anything against this node. Once
// somebody has, this node does not help those either who do not know it: together they could
// be a majority that lacks what was acknowledged. Raft speaks only with those.
func (l *Life) Knows(peer string) bool {
	r := &l.recall
	answered, _ := r.heard.Load(peer)
	return answered == true && !r.over.Load()
}

// forgottenError ends a node that runs on an older copy of its data. Its next start joins
// the cluster anew.
type forgottenError struct{ what string }

func (e *forgottenError) Error() string {
	return "this node has lost what it must remember: " + e.what + "; start it again, it gets a new copy"
}

// Is makes it one of the errors after which a node is started again.
func (e *forgottenError) Is(target error) bool { return target == ErrSuperseded }

func isForgotten(err error) bool {
	_, ok := errors.AsType[*forgottenError](err)
	return ok
}

// ReplicaForgot is called on a link's goroutine when a heartbeat shows it. The log is that
// of all replicas, so none of them can be trusted.
func (l *Life) ReplicaForgot(shardID uint64) {
	l.Work.Go("forgot", func() {
		l.forgot(fmt.Sprintf("the leader of shard %d knows of entries that the replica here had acknowledged and does not have", shardID))
	})
}

// startRecall begins to ask the others. The log is open and no replica runs yet.
func (l *Life) startRecall() error {
	states, err := l.Log.States()
	if err != nil {
		return err
	}
	req := &recallRequest{LastBoot: l.Dir.LastBoot, BootEpoch: l.BootEpoch}
	for _, s := range states {
		req.Positions = append(req.Positions, raft.Position{ShardID: s.ShardID, ReplicaID: s.ReplicaID, Term: s.Term, LastIndex: s.LastIndex})
	}
	l.Go("promises", l.keepPromises)
	l.recall.mu.Lock()
	l.recall.request = req
	l.recall.mu.Unlock()
	for _, peer := range l.Linked() {
		l.askRecall(peer)
	}
	return nil
}

// askRecall asks a peer, once, until it answers or is not reached any more. It is called when a
// peer is reached, and does not wait.
func (l *Life) askRecall(peer string) {
	l.recall.mu.Lock()
	defer l.recall.mu.Unlock()
	if l.recall.request == nil {
		return
	}
	if _, asked := l.recall.heard.LoadOrStore(peer, false); asked {
		return
	}
	l.Work.Go("recall", func() {
		for !l.recalled(peer) {
			if l.Pause(l.Living, recallPause) != nil || l.recallLater(peer) {
				return
			}
		}
	})
}

// recallLater tells if a peer is not reached: it may never come back, and is asked anew if it does.
func (l *Life) recallLater(peer string) bool {
	l.recall.mu.Lock()
	defer l.recall.mu.Unlock()
	gone := !l.IsLinked(peer)
	if gone {
		l.recall.heard.Delete(peer) // before it can be reached again
	}
	return gone
}

const recallPause = 100 * time.Millisecond

// recalled asks a peer once and tells if it has answered.
func (l *Life) recalled(peer string) bool {
	var resp recallResponse
	err := l.CallWithin(l.Living, core.CallTimeout, peer, methodRecall, l.recall.request, &resp)
	switch {
	case errors.Is(err, link.ErrUnreachable), errors.Is(err, link.ErrUnknownOutcome), resp.Later:
		return false
	case err != nil: // of an older version, which knows nothing
	case resp.Booted != 0:
		l.forgot(fmt.Sprintf("its data directory is an older copy, since it has run again after that, at %s", time.UnixMilli(int64(resp.Booted)).UTC().Format(time.DateTime)))
		return true
	case len(resp.Forgotten) > 0:
		p := resp.Forgotten[0]
		l.forgot(fmt.Sprintf("its data directory is an older copy, since its replica of shard %d had told %s of more than term %d, index %d", p.ShardID, peer, p.Term, p.LastIndex))
		return true
	}
	l.recall.heard.Store(peer, true)
	return true
}

// forgot notes for good that the node has lost some of what it must remember, and ends it.
func (l *Life) forgot(what string) { l.partWith(what, func(id *datadir.Identity) { id.Lost = what }) }

// partWith ends a node that has lost something, once it has noted what its next start must know.
func (l *Life) partWith(what string, note func(*datadir.Identity)) {
	l.recall.over.Store(true)
	l.EndAfter(&forgottenError{what}, func() {
		l.Logger.Error().Str("lost", what).Msg("this node takes part in nothing more and starts anew: it has lost what it must remember")
		if err := l.Dir.Keep(note); err != nil {
			l.Logger.Error().Err(err).Msg("the next start has to find it out again")
		}
	})
}

// answerRecall tells a node that starts what this one knows of it.
func (l *Life) answerRecall(_ context.Context, peer string, req *recallRequest) (*recallResponse, error) {
	if l.lost.Load() != nil {
		return &recallResponse{}, nil // it knows nothing any more
	}
	l.lapsed.Delete(peer) // what it had lost was put back
	image := l.Image.Load()
	if image == nil {
		return &recallResponse{Later: true}, nil
	}
	resp := &recallResponse{Forgotten: raft.Forgotten(l.Raft.Promises(), peer, req.Positions)}
	if n := image.BrokerByName(peer); n != nil && n.BootEpoch > req.LastBoot && n.BootEpoch != req.BootEpoch {
		resp.Booted = n.BootEpoch
	}
	return resp, nil
}
