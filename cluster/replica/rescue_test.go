package replica

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/raft/rafttest"
	"chronik/wal/vfs"
)

// logged makes the disk of a stopped replica whose log has all the entries and
// whose checkpoint some. The last three are not known to be committed.
func logged(t *testing.T, rng *rand.Rand, seed uint64, entries []raft.Entry, applied int) *vfs.Mem {
	t.Helper()
	mem := newMem(t, seed)
	h, _ := openHost(t, rng, mem)
	commands := make(map[uint64][]byte)
	for _, e := range entries {
		commands[e.Index] = e.Cmd
	}
	last := entries[len(entries)-1].Index
	require.NoError(t, rafttest.Append(h.log, 3, 1, 4, commands, last, last-3))
	if applied > 0 {
		h.data.Apply(entries[:applied])
		h.mustCheckpoint(t)
	}
	require.NoError(t, h.log.Close())
	require.NoError(t, h.data.Close())
	return mem
}

// R20: a replica is given a new id with all that its log has, committed or not.
// It is interrupted at every operation on the disk, and done again.
func TestR20RescueDataCrashAtEveryOperation(t *testing.T) {
	rescue := Rescue{Node: "n1", From: 1, To: 7}
	for seed := range uint64(2) {
		rng := rand.New(rand.NewPCG(seed, 20))
		entries := story(rng, 45)
		want, _ := openHost(t, rng, newMem(t, seed))
		want.data.Apply(entries)
		last := entries[len(entries)-1].Index
		for _, applied := range []int{0, len(entries) / 2} {
			base := logged(t, rng, seed, entries, applied)
			for k, through := 1, false; !through; k += sampled(t, 5) {
				what := fmt.Sprintf("seed %d, %d applied, crash at %d", seed, applied, k)
				mem := base.Clone()
				h := makeHost(t, rng, mem)
				fault := vfs.NewFault(mem.Boot())
				opts := h.data.opts
				opts.FS = fault
				fault.CrashAt(k)
				err := RescueData(t.Context(), h.log, opts, rescue)
				if through = !fault.Crashed(); through {
					require.NoError(t, err, what)
					require.Greater(t, k, 5)
				}
				h.crash(seed == 1)

				h = makeHost(t, rng, mem)
				require.NoError(t, RescueData(t.Context(), h.log, h.data.opts, rescue), what)
				require.NoError(t, RescueData(t.Context(), h.log, h.data.opts, rescue), "again, "+what)
				h.crash(seed == 1)

				h = makeHost(t, rng, mem)
				states, err := h.log.States()
				require.NoError(t, err)
				require.Len(t, states, 1, what)
				require.EqualValues(t, 7, states[0].ReplicaID)
				require.Equal(t, last, states[0].LastIndex)
				require.Equal(t, last, states[0].Commit)
				require.Greater(t, states[0].Term, uint64(4+1000), "nodes believe the leader of the highest term, which may be one that is lost")
				opts = h.data.opts
				opts.ReplicaID = 7
				h.data = NewData(opts)
				index, err := h.data.Open(nil)
				require.NoError(t, err)
				require.Equal(t, last, index, what)
				sameState(t, want, h, what)
				h.crash(false)
			}
		}
		want.crash(false)
	}
}

// R20: the metadata go on under a new replica id with one command more; the old
// replica stays as it was.
func TestR20RescueMeta(t *testing.T) {
	mem := newMem(t, 3)
	h, _ := openMeta(t, mem)
	commands := make(map[uint64][]byte)
	add := func(index, id uint64, cmd metafsm.Command) {
		raw, err := metafsm.Encode(cmd)
		require.NoError(t, err)
		commands[index] = EncodeProposal(7, id, raw)
	}
	add(2, 1, &metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	add(3, 2, &metafsm.RegisterBroker{Name: "n1", BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	add(5, 3, &metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1}})
	add(6, 3, &metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1}}) // repeated
	require.NoError(t, rafttest.Append(h.log, 1, 1, 2, commands, 6, 3))
	h.crash()
	for range 2 { // it can be done again
		h, _ = openMeta(t, mem)
		opts := h.meta.opts
		opts.ReplicaID = 1
		before, err := SurveyMeta(h.log, opts)
		require.NoError(t, err)
		require.NotNil(t, before.Shard(2), "what was not committed counts")
		image, err := RescueMeta(h.log, opts, Rescue{Node: "n1", From: 1, To: 4},
			&metafsm.RecoverShard{Shard: 1, Nodes: []int32{1}, Raise: 1, From: 1})
		require.NoError(t, err)
		require.Equal(t, []metafsm.Replica{{NodeID: 1, ReplicaID: 4, Role: metafsm.Voter}}, image.Shard(1).Replicas)
		h.crash()
	}
	h, index := openMeta(t, mem)
	require.Zero(t, index, "the old replica is as it was")
	m := NewMeta(MetaOptions{
		ShardID: 1, ReplicaID: 4, FS: mem.Boot(), Dir: "/data/shards", Log: h.log, OnImage: func(i *metafsm.Image) { h.image = i },
		Fatal: func(err error) { t.Error(err) }, CheckpointDue: func(uint64) {}, Logger: zerolog.Nop(),
	})
	index, err := m.Open(nil)
	require.NoError(t, err)
	require.EqualValues(t, 7, index)
	require.EqualValues(t, 4, h.image.Shard(1).Replicas[0].ReplicaID)
	require.NotNil(t, h.image.Shard(2))
	require.NotNil(t, h.image.BrokerByName("n3"), "lost nodes are removed by hand")
	h.crash()
}
