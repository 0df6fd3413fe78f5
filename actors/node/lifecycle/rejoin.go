package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal"
)

// A node that has lost its Raft state must not vote: it could vote twice in a term, and entries
// that it had acknowledged would wrongly count as held by a majority. It rejoins as a new member
// instead, once the other nodes hold all data of its shards. Nothing is deleted from its disk until
// they confirm that.

// errRejoin aborts the start of a node that has lost its Raft state. The next start joins the
// cluster.
var errRejoin = errors.New("local Raft state is lost; peers hold all committed data; rejoining as a new member")

// methodSpare asks a member whether the cluster holds all data of the caller's shards without the
// caller, which has lost its Raft state.
const methodSpare = "cluster.spare"

type spareRequest struct {
	BootEpoch uint64 `msgpack:"boot_epoch"`
}

type spareResponse struct {
	Spared  bool   `msgpack:"spared"`
	Waiting string `msgpack:"waiting"` // what is still missing
	Refused string `msgpack:"refused"` // why it can never succeed
}

// askPause is the time between rounds of methodSpare calls.
const askPause = 500 * time.Millisecond

// rejoinAsNew waits until the cluster no longer needs this incarnation, resets the node's identity
// and returns errRejoin. It returns another error if no node has the lost data.
func (l *Manager) rejoinAsNew(ctx context.Context) error {
	lost := *l.lost.Load()
	l.Logger.Warn().Str("lost", lost).Msg("local Raft state is lost; this node does not vote until it has rejoined")
	told := l.Work.Now()
	for {
		if l.isAlone() {
			return &datadir.StorageError{Err: fmt.Errorf("%s; no known node has a replica: restore the missing files, pass another node of the cluster to --join if there is one, or give up the data and start with an empty data directory", lost)}
		}
		answer := l.askReplaceable(ctx)
		switch {
		case answer.Spared:
			return cmp.Or(l.Dir.Leave(&datadir.Former{ClusterID: l.ClusterID(), Name: l.Name}), errRejoin)
		case answer.Refused != "":
			return &datadir.StorageError{Err: fmt.Errorf("%s; %s", lost, answer.Refused)}
		}
		l.SetStatus(fmt.Sprintf("local Raft state is lost (%s); waiting for the other nodes before rejoining: %s", lost, answer.Waiting))
		if l.Since(told) >= statusInterval {
			told = l.Work.Now()
			l.logWaiting(l.Status())
		}
		if l.Pause(ctx, askPause) != nil {
			return context.Cause(ctx)
		}
	}
}

// isAlone reports whether, as far as this node knows, the cluster has no other node.
func (l *Manager) isAlone() bool {
	return len(l.Place.Load().Founders) == 1 && !l.opts.Seeded && len(l.Peers.View().Nodes) == 1
}

// askReplaceable asks the live nodes until one gives a final answer.
func (l *Manager) askReplaceable(ctx context.Context) spareResponse {
	out, problem := spareResponse{}, "no other node is reachable"
	for _, e := range l.others() {
		var resp spareResponse
		err := l.CallWithin(ctx, core.CallTimeout, e.Name, methodSpare, &spareRequest{BootEpoch: l.BootEpoch}, &resp)
		switch {
		case err != nil:
			problem = fmt.Sprintf("%s at %s: %v", core.PeerName(l.Image.Load(), e.Name), e.GossipAddr, err)
		case resp.Spared, resp.Refused != "":
			return resp
		default:
			out.Waiting = resp.Waiting
		}
	}
	out.Waiting = cmp.Or(out.Waiting, problem)
	return out
}

// answerSpare responds to a node that has lost its Raft state. It fences that node whatever the
// answer, so that nothing is placed on it.
func (l *Manager) answerSpare(ctx context.Context, peer string, req *spareRequest) (*spareResponse, error) {
	if l.lost.Load() != nil {
		return nil, errors.New("that node has also lost its Raft state")
	}
	l.lostState.Store(peer, true)
	if reason := l.metaQuorumLost(); reason != "" {
		return &spareResponse{Waiting: reason}, nil
	}
	if !l.Ready.Load() {
		return nil, core.ErrNotReady
	}
	image, err := l.PresentImage(ctx)
	if err != nil {
		return nil, err
	}
	node := image.BrokerByName(peer)
	if node == nil {
		return &spareResponse{Spared: true}, nil // it was removed, or never registered
	}
	if e, _ := l.Peers.View().Find(peer); e.BootEpoch != req.BootEpoch {
		return &spareResponse{Waiting: "another process is running with this node's identity"}, nil
	}
	if !node.Fenced {
		if _, err := l.Propose(ctx, &metafsm.FenceBroker{ID: node.ID, BootEpoch: node.BootEpoch, Fenced: true}); err != nil {
			return nil, err
		}
	}
	known, _ := l.GatherProgress(ctx, image)
	waiting, refused := known.Without(image, node.ID)
	return &spareResponse{Spared: waiting+refused == "", Waiting: waiting, Refused: refused}, nil
}

// metaQuorumLost returns recovery advice if so many metadata voters have lost their Raft state that
// the rest cannot form a quorum, and "" otherwise. Only an operator can know whether the remaining
// voters have all data.
func (l *Manager) metaQuorumLost() string {
	voters, image := l.metaVoters(), l.Image.Load()
	var left []string
	for _, name := range voters {
		if _, lostState := l.lostState.Load(name); lostState {
			continue
		}
		if image != nil && image.BrokerByName(name) != nil {
			name = core.LabelOf(image.BrokerByName(name))
		}
		left = append(left, name)
	}
	if len(left) == len(voters) || len(left) > len(voters)/2 {
		return ""
	}
	return fmt.Sprintf("%d of the %d nodes that are metadata voters have lost their Raft state, so no quorum is possible: stop the remaining voters (%s), "+
		"run 'chronik doctor recover-shard --all --data-dir DIRECTORY' there and restart them; the other nodes then get new replicas",
		len(voters)-len(left), len(voters), strings.Join(left, ", "))
}

// handleLogFailure returns err, the error from opening the write-ahead log, unless the log is
// corrupt and other nodes may have replicas. In that case the node rejoins.
func (l *Manager) handleLogFailure(ctx context.Context, err error) error {
	if _, damaged := errors.AsType[*wal.CorruptionError](err); !damaged || l.isAlone() {
		return err
	}
	lost := err.Error()
	l.lost.Store(&lost)
	return l.rejoinAsNew(ctx)
}

// RejoinsFor makes the node exit to rejoin if a replica failed to load because of corrupt or
// missing files that other nodes may have. It reports whether it did.
func (l *Manager) RejoinsFor(id raft.Stored, err error) bool {
	if !replica.IsCorrupt(err) || l.isAlone() {
		return false
	}
	u := l.Dir.Unsound(id, err)
	l.exitToRejoin(u.What, func(own *datadir.Identity) { own.Unsound = u })
	return true
}
