package handlers

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
)

// overtaken are metadata that somebody else changes before the first proposal.
type overtaken struct {
	t      *testing.T
	m      *metafsm.Machine
	before func()
}

func (o *overtaken) Image() *metafsm.Image { return o.m.Image() }

func (o *overtaken) Confirm(context.Context) error { return nil }

func (o *overtaken) Propose(_ context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	if before := o.before; before != nil {
		o.before = nil
		before()
	}
	b, err := metafsm.Encode(cmd)
	require.NoError(o.t, err)
	return o.m.Apply(o.m.Image().Version()+1, b), nil
}

func (o *overtaken) must(cmds ...metafsm.Command) {
	for _, cmd := range cmds {
		res, _ := o.Propose(o.t.Context(), cmd)
		require.True(o.t, res.OK(), res.Message)
	}
}

// Goal: a partition gets the replicas that were asked for although an earlier move of it
// ends at that moment, which gives it another id.
func TestReassignedWhileAMoveEnds(t *testing.T) {
	o := &overtaken{t: t, m: metafsm.New()}
	o.must(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "a", ReplicaID: 1}}})
	for _, name := range []string{"a", "b", "c"} {
		o.must(&metafsm.RegisterBroker{Name: name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	for id := range int32(3) {
		o.must(&metafsm.CreateShard{ID: uint64(2 + id), ShardKind: metafsm.Data, Factor: 1, Nodes: []int32{1 + id}})
	}
	o.must(&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{1}, Factor: 1, Shards: []uint64{2}})
	partition := func() metafsm.Partition { return o.m.Image().Topic("t").Partitions[0] }
	first := partition().ID
	o.must(&metafsm.BeginMove{Partition: first, To: 3})
	o.before = func() {
		id := o.m.Image().Move(first).NewID
		o.must(&metafsm.AdvanceMove{Partition: first, NewID: id}, &metafsm.AdvanceMove{Partition: first, NewID: id, Done: true})
	}
	a := reassign{h: &Handler{opts: Options{Metadata: o}}, topic: "t", replicas: []int32{3}}
	res := a.run(t.Context())
	require.Nil(t, res.err, res.message)
	require.EqualValues(t, 3, partition().Shard)
	require.EqualValues(t, 4, o.m.Image().Move(partition().ID).To)
}
