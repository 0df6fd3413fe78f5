package lifecycle

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"chronik/actors/node/core"
	"chronik/actors/node/core/coretest"
	"chronik/actors/peers/discovery"
	"chronik/actors/runtime"
	"chronik/cluster/gossip"
)

// hasty runs jobs at once, and no wait takes time.
type hasty struct{ runtime.Goroutines }

func (hasty) Go(_ string, job func())                      { job() }
func (hasty) Await(context.Context, <-chan struct{}) error { return context.DeadlineExceeded }

// voting is a Raft that knows who votes.
type voting struct {
	core.Raft
	voters map[uint64]string
}

func (r voting) Voters(uint64) map[uint64]string { return r.voters }

// witnesses are n1, which is behind, and n3, which knows that the caller's replica is gone.
type witnesses struct {
	coretest.Peers
	asked []string
}

func (w *witnesses) Call(_ context.Context, peer, _ string, _ []byte) ([]byte, error) {
	w.asked = append(w.asked, peer)
	return msgpack.Marshal(removedResponse{Superseded: peer == "n3"})
}

// superseded returns n2, whose replica 2 of the metadata was removed without its knowledge.
func superseded(t *testing.T, voters map[uint64]string) (*Manager, *witnesses) {
	l, w := newSecond(t, gossip.Node{}), &witnesses{}
	for _, name := range []string{"n1", "n3"} {
		w.Nodes = append(w.Nodes, discovery.Entry{Node: gossip.Node{Name: name, ClusterID: "c"}, State: discovery.Alive})
	}
	l.Work, l.Peers, l.Raft = hasty{}, w, voting{voters: voters}
	return l, w
}

// Goal: a node without a vote asks one node after the other until one knows of its removal; a
// voter asks nobody, as it would miss its leader.
func TestWhoHasNoVoteAsksAfterItsStanding(t *testing.T) {
	t.Parallel()
	l, w := superseded(t, map[uint64]string{1: "n1", 2: "n2"})
	l.WatchRemoval()
	require.Empty(t, w.asked)

	l, w = superseded(t, map[uint64]string{1: "n1"})
	var ended error
	running, stop := context.WithCancel(t.Context())
	defer stop()
	l.Living, l.Ended = running, func(err error) { ended = err; stop() }
	l.WatchRemoval()
	require.Equal(t, []string{"n1", "n3"}, w.asked)
	require.ErrorIs(t, ended, ErrSuperseded)
}

// Goal: a start does not wait for ever for shards that only its old metadata name.
func TestStartThatWaitsForShardsAsksAfterItsStanding(t *testing.T) {
	t.Parallel()
	l, _ := superseded(t, nil)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	require.ErrorIs(t, l.awaitShards(ctx), ErrSuperseded)
}
