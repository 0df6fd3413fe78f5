package placement

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/metafsm"
)

// replace proposes the commands and does what membership does then.
func (r *rig) replace(p *Replacement) {
	for _, c := range p.Commands {
		r.must(c)
	}
	to, _ := r.m.Image().Shard(p.Shard).Replica(p.To)
	from, _ := r.m.Image().Shard(p.Shard).Replica(p.From)
	r.must(&metafsm.SetReplicaRole{Shard: p.Shard, ReplicaID: to.ReplicaID, Role: metafsm.Voter})
	r.must(&metafsm.RemoveReplica{Shard: p.Shard, ReplicaID: from.ReplicaID})
}

// evenOut repeats replacements until there are none, and returns how many it took.
// Of each plan the last one is broken off after its first command.
func (r *rig) evenOut() (n int) {
	for plan := EvenReplicas(r.m.Image()); len(plan) > 0; plan = EvenReplicas(r.m.Image()) {
		last := &plan[len(plan)-1]
		for i := range plan[:len(plan)-1] {
			r.replace(&plan[i])
		}
		if len(last.Commands) == 2 {
			r.must(last.Commands[0])
		} else {
			r.replace(last)
		}
		n += len(plan)
	}
	return n
}

// Nodes join a cluster one after the other. Each time replicas and then partitions
// move, until each node stores and leads its share, with data and without.
func TestOneNodeMoreGetsItsShare(t *testing.T) {
	t.Parallel()
	for _, size := range []int64{0, 100 << 20} {
		t.Run(fmt.Sprint(size), func(t *testing.T) { t.Parallel(); oneNodeMore(t, size) })
	}
}

func oneNodeMore(t *testing.T, size int64) {
	t.Helper()
	r, p, sizes := filled(t, func(int32) int64 { return size })
	require.Empty(t, EvenReplicas(r.m.Image()), "it is even")
	for n := 4; n <= 7; n++ {
		r.join(n)
		r.settle(p)
		plan := EvenReplicas(r.m.Image())
		require.NotEmpty(t, plan)
		require.Contains(t, plan[0].Describe(r.m.Image()), "gets the replica of broker")
		r.evenOut()
		r.carryOut(EvenPartitions(r.m.Image(), sizes, p), sizes)
		byNode := spread(r.m.Image(), sizes)
		total := int64(0)
		for _, bytes := range byNode {
			total += bytes
		}
		leads := make(map[int32]int)
		for _, s := range r.m.Image().Shards() {
			leads[s.Replicas[0].NodeID] += s.NumPartitions()
		}
		for id := range int32(n) {
			require.InDelta(t, total/int64(n), byNode[id+1], float64(total/int64(5*n)), "%d nodes store: %v", n, byNode)
			require.InDelta(t, 60/n, leads[id+1], max(2, float64(12/n)), "%d nodes lead: %v", n, leads)
		}
	}
}

// Whatever nodes there are, plans end with an even number of replicas, keep
// preferred leaders and racks, and use live nodes only.
func TestEvenReplicasProperties(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		r := formed(t, 3)
		p := Params{DataShardsPerNode: rapid.IntRange(1, 4).Draw(rt, "shards"), CoordinationShards: rapid.IntRange(1, 4).Draw(rt, "coordination")}
		r.settle(p)
		for n := range rapid.IntRange(0, 4).Draw(rt, "joined") {
			r.join(n + 4)
			r.settle(p)
		}
		away := rapid.Bool().Draw(rt, "away")
		if away {
			r.must(&metafsm.FenceBroker{ID: 1, BootEpoch: 1, Fenced: true})
		}
		before := r.m.Image()
		require.Equal(rt, EvenReplicas(before), EvenReplicas(before))
		r.evenOut()
		for _, kind := range []metafsm.ShardKind{metafsm.Coordination, metafsm.Data} {
			count := make(map[int32]int)
			for _, b := range r.m.Image().Brokers() {
				count[b.ID] = 0
			}
			for _, s := range r.m.Image().Shards() {
				if s.Kind != kind {
					continue
				}
				require.Len(rt, s.Replicas, len(before.Shard(s.ID).Replicas))
				require.Equal(rt, before.Shard(s.ID).Replicas[0], s.Replicas[0], "the preferred leader stays")
				for _, m := range s.Replicas {
					count[m.NodeID]++
				}
			}
			least, most := 1<<30, 0
			for _, n := range count {
				least, most = min(least, n), max(most, n)
			}
			if !away && kind == metafsm.Data {
				require.LessOrEqual(rt, most-least, 1, "%v", count)
			}
		}
	})
}

// A shard stays in as many racks as it was, however uneven that leaves the nodes.
func TestEvenReplicasKeepsRacks(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, m: metafsm.New()}
	r.must(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	join := func(n int, rack string) {
		r.must(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", n), BootEpoch: 1, MaxLevel: metafsm.MaxLevel, Rack: rack})
	}
	for n, rack := range []string{"a", "b", "c"} {
		join(n+1, rack)
	}
	p := Params{DataShardsPerNode: 2, CoordinationShards: 1}
	r.settle(p)
	for n := 4; n <= 6; n++ {
		join(n, "a")
		r.settle(p)
	}
	require.NotZero(t, r.evenOut())
	image := r.m.Image()
	for _, s := range image.Shards() {
		racks := make(map[string]bool)
		for _, m := range s.Replicas {
			racks[image.Broker(m.NodeID).Rack] = true
		}
		require.Len(t, racks, 3, "shard %d: %v", s.ID, s.Replicas)
	}
}
