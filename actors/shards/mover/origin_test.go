package mover

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// thinned returns a chunk from a node in which compaction has removed the offset at.
func thinned(node string, at int64) replica.Chunk {
	return replica.Chunk{Batches: batch.AppendFiller(nil, at, at, 0), First: at, End: 100, Origin: partlog.Origin{Node: node}}
}

// R24: a chunk that lacks records is imported only behind chunks of its own origin, and only if no
// other leader of the new shard has imported in between.
func TestR24ImportsHaveOneOrigin(t *testing.T) {
	t.Parallel()
	trimmed := thinned("b", 1)
	trimmed.First = 2
	for name, c := range map[string]struct {
		holding replica.Holding
		chunk   replica.Chunk
		want    error
	}{
		"same origin":                {replica.Holding{End: 1, Epoch: 1}, thinned("a", 1), nil},
		"other origin":               {replica.Holding{End: 1, Epoch: 1}, thinned("b", 1), partlog.ErrCompacted},
		"gap below the log start":    {replica.Holding{End: 1, Epoch: 1}, trimmed, nil},
		"elected again":              {replica.Holding{End: 1, Epoch: 3}, thinned("a", 1), nil},
		"another leader has written": {replica.Holding{End: 2, Epoch: 3}, thinned("a", 2), partlog.ErrCompacted},
	} {
		var state copying
		require.NoError(t, state.admit(replica.Holding{Epoch: 1}, new(thinned("a", 0)), 1))
		state.next = 1
		require.ErrorIs(t, state.admit(c.holding, &c.chunk, c.holding.End+1), c.want, name)
	}
}

// inherited is a move that another node began.
type inherited struct {
	Source
	Target
}

func (inherited) Holding(*metafsm.Move) replica.Holding {
	return replica.Holding{Held: replica.Importing, End: 7, Epoch: 2}
}

func (inherited) Pull(_ context.Context, _ *metafsm.Move, from int64, _ int) (replica.Chunk, bool, error) {
	return thinned("a", from), true, nil
}

// R24: a move that cannot continue gets a new id and keeps its target, at every feature level.
func TestR24MoveStartsOver(t *testing.T) {
	t.Parallel()
	for level := uint32(1); level <= metafsm.MaxLevel; level++ {
		meta, index := metafsm.New(), uint64(0)
		propose := func(_ context.Context, cmd metafsm.Command) (metafsm.Result, error) {
			raw, err := metafsm.Encode(cmd)
			require.NoError(t, err)
			index++
			res := meta.Apply(index, raw)
			require.True(t, res.OK(), "level %d, %T: %s", level, cmd, res.Message)
			return res, nil
		}
		for _, cmd := range []metafsm.Command{
			&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n", ReplicaID: 1}}},
			&metafsm.RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: metafsm.MaxLevel},
			&metafsm.SetLevel{Level: level},
			&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1}},
			&metafsm.CreateShard{ID: 3, ShardKind: metafsm.Data, Nodes: []int32{1}},
			&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{1}, Factor: 1, Shards: []uint64{2}},
			&metafsm.BeginMove{Partition: 1, To: 3},
		} {
			propose(t.Context(), cmd)
		}
		first := meta.Image().Move(1)
		s := step{opts: &Options{Source: inherited{}, Target: inherited{}, Propose: propose}, m: first, level: level, copy: &copying{next: -1}}
		require.ErrorIs(t, s.run(t.Context()), errRestarted)
		second := meta.Image().Move(1)
		require.Equal(t, first.To, second.To)
		require.Greater(t, second.NewID, first.NewID)
		require.True(t, meta.Image().MoveAborted(1, first.NewID))
	}
}
