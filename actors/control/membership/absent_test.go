package membership

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/metafsm"
)

// replaceAbsent has node 4 replace the unreachable node 3 in a shard, and calls check after each step.
func (w *world) replaceAbsent(shard uint64, check func(*group)) {
	w.calm()
	g := w.groups[shard]
	g.leader = rapid.Uint64Range(1, 2).Draw(w.t, "leader")
	w.up[3] = false
	w.fence(3)
	w.apply(&metafsm.AddReplica{Shard: shard, Node: 4})
	w.apply(&metafsm.SetReplicaRole{Shard: shard, ReplicaID: 3, Role: metafsm.Leaving})
	filling := rapid.IntRange(0, 4).Draw(w.t, "looks until the successor has caught up")
	for look := range 12 {
		w.look(shard, w.m.Image(), func(r uint64) bool { return r < 4 || look >= filling }, taken)
		check(g)
	}
	require.Equal(w.t, []string{"n1", "n2", "n4"}, slices.Sorted(maps.Values(g.members.Voters)))
	require.Len(w.t, w.m.Image().Shard(shard).Replicas, 3)
}

// hasQuorumWithout reports whether a group has a quorum if all nodes but these run.
func hasQuorumWithout(g *group, down ...string) bool {
	voters := slices.Collect(maps.Values(g.members.Voters))
	live := slices.DeleteFunc(slices.Clone(voters), func(n string) bool { return slices.Contains(down, n) })
	return len(live) > len(voters)/2
}

// Goal: at every step of an unreachable voter's replacement, any three of the four nodes are a quorum.
func TestReplacementOfAnAbsentVoterSurvivesAnotherFailure(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		newWorldOf(rt, 4).replaceAbsent(rapid.Uint64Range(1, 3).Draw(rt, "shard"), func(g *group) {
			for _, down := range []string{"n1", "n2", "n3", "n4"} {
				require.True(rt, hasQuorumWithout(g, down), "voters %v without %s", g.members.Voters, down)
			}
		})
	})
}

// Goal: a node that replaces its previous incarnation may lose its disk again at every step.
func TestReplacementOfALostVoterSurvivesASecondLoss(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorldOf(rt, 4)
		for _, name := range []string{"n3", "n4"} {
			w.apply(&metafsm.RegisterBroker{
				Name: name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel, Listeners: []metafsm.Listener{{Name: "L", Host: "host3", Port: 9092}},
			})
		}
		w.replaceAbsent(rapid.Uint64Range(1, 3).Draw(rt, "shard"), func(g *group) {
			require.True(rt, hasQuorumWithout(g, "n3", "n4"), "voters %v", g.members.Voters)
		})
	})
}
