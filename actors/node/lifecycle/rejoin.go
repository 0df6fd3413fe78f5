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

// A node without its memory has no vote: it could give it twice, and what it had
// acknowledged would count as held by a majority that is none. It starts anew instead, as
// a node that joins, once the others hold all that its shards have. Nothing is removed
// from its disk before they say so.

// errRejoin ends a start of a node without its memory. The next one joins the cluster.
var errRejoin = errors.New("local Raft state is lost; peers hold all committed data; rejoining as a new member")

// methodSpare asks a member if the cluster holds all that the caller's shards have without
// the caller, which has lost its memory.
const methodSpare = "cluster.spare"

type spareRequest struct {
	BootEpoch uint64 `msgpack:"boot_epoch"`
}

type spareResponse struct {
	Spared  bool   `msgpack:"spared"`
	Waiting string `msgpack:"waiting"` // for what, if not yet
	Refused string `msgpack:"refused"` // why never
}

// askPause is the time between two rounds of questions.
const askPause = 500 * time.Millisecond

// rejoinAsNew waits until the cluster can spare the node as it was, makes it a new one, and
// returns errRejoin. It returns another error if nobody has what is lost.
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

// isAlone tells if there can be no other node of the cluster, as far as this one can know.
func (l *Manager) isAlone() bool {
	return len(l.Place.Load().Founders) == 1 && !l.opts.Seeded && len(l.Peers.View().Nodes) == 1
}

// askReplaceable asks the live nodes until one gives an answer that decides.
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

// answerSpare answers a node that has lost its memory. It is fenced in any case, so that nothing
// is given to it.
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

// metaQuorumLost says what to do if so many voters of the metadata have lost their memory that the
// others cannot be a majority any more, empty if they can. Only people can know whether those
// that are left have everything.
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

// handleLogFailure ends a start whose log cannot be opened, or has the node start anew if that is
// because the log is damaged and others have copies.
func (l *Manager) handleLogFailure(ctx context.Context, err error) error {
	if _, damaged := errors.AsType[*wal.CorruptionError](err); !damaged || l.isAlone() {
		return err
	}
	lost := err.Error()
	l.lost.Store(&lost)
	return l.rejoinAsNew(ctx)
}

// RejoinsFor ends the node if a replica cannot be loaded for want of sound files that others may
// have. It returns false if that is not so.
func (l *Manager) RejoinsFor(id raft.Stored, err error) bool {
	if !replica.IsCorrupt(err) || l.isAlone() {
		return false
	}
	u := l.Dir.Unsound(id, err)
	l.exitToRejoin(u.What, func(own *datadir.Identity) { own.Unsound = u })
	return true
}
