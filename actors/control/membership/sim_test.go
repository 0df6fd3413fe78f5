package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// cluster is four nodes, each with an actor that is killed now and then, over
// modelled Raft groups. Calls of Raft fail at times, and take effect all the same
// at some of those.
type cluster struct {
	t      *testing.T
	sim    *runtime.Sim
	m      *metafsm.Machine
	index  uint64
	groups map[uint64]*group
	nodes  map[string]*simNode
	poor   map[int32]bool // nodes that serve badly
	began  time.Time      // since when
	hung   string         // a node whose actor's jobs never end
}

// Healthier and Recovered implement Nodes.
func (c *cluster) Healthier(a, b int32, _ []int32) bool { return c.poor[b] && !c.poor[a] }
func (c *cluster) Recovered(node int32) bool            { return !c.poor[node] }

// Stops implements Nodes.
func (c *cluster) Stops(int32) bool { return false }

// DegradedFor implements Nodes.
func (c *cluster) DegradedFor(node int32) time.Duration {
	if c.poor[node] {
		return c.sim.Now().Sub(c.began)
	}
	return 0
}

// simNode is what one node's actor sees of Raft.
type simNode struct {
	c    *cluster
	name string
	ref  *runtime.Ref
	stop *GiveAway // sent already
}

var errUnknown = errors.New("outcome unknown")

func newCluster(t *testing.T, seed uint64) *cluster {
	c := &cluster{t: t, m: metafsm.New(), groups: make(map[uint64]*group), nodes: make(map[string]*simNode), poor: make(map[int32]bool)}
	c.sim = runtime.NewSim(seed, runtime.SimOptions{
		Faults:      runtime.SimFaults{Kill: 0.03, LocalDelay: 0.2, Budget: 30},
		Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 100 * time.Millisecond},
	})
	names := []string{"n1", "n2", "n3", "n4"}
	c.apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	for _, n := range names {
		c.apply(&metafsm.RegisterBroker{Name: n, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	for i, nodes := range [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, {1, 3, 2}} {
		c.apply(&metafsm.CreateShard{ID: uint64(2 + i), ShardKind: metafsm.Data, Nodes: nodes})
	}
	for _, s := range c.m.Image().Shards() {
		g := newGroup(c.m.Image(), s)
		g.leader = s.Initial[c.sim.Rand().IntN(len(s.Initial))].ReplicaID
		c.groups[s.ID] = g
	}
	for _, name := range names {
		n := &simNode{c: c, name: name}
		ref, err := c.sim.NewSystem(name).Spawn(runtime.Props{Name: "membership", New: func() runtime.Actor {
			return New(Options{
				Self: name, Placement: params, Raft: n, Propose: n.propose, Resume: n.resume, Settle: 5 * time.Second, Nodes: c,
				Leader: func(shard uint64) int32 { return int32(c.groups[shard].leaderNode()[1] - '0') },
				Run: func(job func()) {
					if c.hung == name {
						return
					}
					c.sim.After(time.Duration(1+c.sim.Rand().IntN(200))*time.Millisecond, "job", job)
				},
			})
		}})
		require.NoError(t, err)
		n.ref = ref
		c.nodes[name] = n
	}
	return c
}

func (c *cluster) apply(cmd metafsm.Command) metafsm.Result {
	b, err := metafsm.Encode(cmd)
	require.NoError(c.t, err)
	c.index++
	res := c.m.Apply(c.index, b)
	for _, n := range c.nodes {
		n.ref.Send(events.ImageChanged{Image: c.m.Image()})
	}
	return res
}

// lead makes a replica the leader and tells the nodes.
func (c *cluster) lead(shard, replica uint64) {
	g := c.groups[shard]
	before := g.members.Voters[g.leader]
	g.leader = replica
	if n := c.nodes[before]; n != nil {
		n.ref.Send(events.RoleChanged{ShardID: shard})
	}
	c.nodes[g.members.Voters[replica]].ref.Send(events.RoleChanged{ShardID: shard, Leads: true})
}

func (n *simNode) resume(self *runtime.Ref) {
	self.Send(events.ImageChanged{Image: n.c.m.Image()})
	for _, id := range slices.Sorted(maps.Keys(n.c.groups)) {
		if n.leads(id) {
			self.Send(events.RoleChanged{ShardID: id, Leads: true})
		}
	}
	if n.stop != nil {
		self.Send(n.stop)
	}
}

func (n *simNode) leads(shard uint64) bool {
	g := n.c.groups[shard]
	return g.members.Voters[g.leader] == n.name
}

// call runs a change, as its leader can: it may fail, also after it took effect.
func (n *simNode) call(ctx context.Context, shard uint64, change func(*group)) error {
	if !n.leads(shard) {
		return errUnknown
	}
	return n.ask(ctx, shard, change)
}

// ask is call for what Raft passes on to the leader.
func (n *simNode) ask(ctx context.Context, shard uint64, change func(*group)) error {
	dice := n.c.sim.Rand().IntN(10)
	if ctx.Err() != nil || dice == 0 {
		return errUnknown
	}
	change(n.c.groups[shard])
	if dice == 1 {
		return errUnknown
	}
	return nil
}

func (n *simNode) propose(_ context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	if n.c.sim.Rand().IntN(10) == 0 {
		return metafsm.Result{}, errUnknown
	}
	return n.c.apply(cmd), nil
}

func (n *simNode) Membership(ctx context.Context, shard uint64) (m raft.Members, err error) {
	err = n.call(ctx, shard, func(g *group) {
		m = raft.Members{Voters: maps.Clone(g.members.Voters), NonVoters: maps.Clone(g.members.NonVoters), Removed: maps.Clone(g.members.Removed)}
	})
	return m, err
}

func (n *simNode) Progress(shard uint64) (out []raft.Progress) {
	g := n.c.groups[shard]
	if !n.leads(shard) {
		return nil
	}
	for _, set := range []map[uint64]string{g.members.Voters, g.members.NonVoters} {
		for _, id := range slices.Sorted(maps.Keys(set)) {
			out = append(out, raft.Progress{ReplicaID: id, Match: 9, Active: true})
		}
	}
	return out
}

func (n *simNode) LastIndex(uint64, uint64) uint64 { return 9 }

func (n *simNode) AddNonVoting(ctx context.Context, shard, replica uint64, node string) error {
	return n.call(ctx, shard, func(g *group) {
		if _, removed := g.members.Removed[replica]; !removed && g.members.Voters[replica] == "" {
			g.members.NonVoters[replica] = node
		}
	})
}

func (n *simNode) Promote(ctx context.Context, shard, replica uint64) error {
	return n.call(ctx, shard, func(g *group) {
		if name, ok := g.members.NonVoters[replica]; ok {
			delete(g.members.NonVoters, replica)
			g.members.Voters[replica] = name
		}
	})
}

func (n *simNode) RemoveReplica(ctx context.Context, shard, replica uint64) error {
	return n.call(ctx, shard, func(g *group) {
		require.NotEqual(n.c.t, g.leader, replica, "the leader is removed")
		delete(g.members.Voters, replica)
		delete(g.members.NonVoters, replica)
		g.members.Removed[replica] = struct{}{}
		require.GreaterOrEqual(n.c.t, len(g.members.Voters), 3, "a voter goes before its successor votes")
	})
}

func (n *simNode) TransferLeadership(ctx context.Context, shard, replica uint64) error {
	return n.ask(ctx, shard, func(g *group) {
		if _, votes := g.members.Voters[replica]; votes {
			n.c.lead(shard, replica)
		}
	})
}

// settled tells if Raft is what the metadata say, and preferred replicas lead.
func (c *cluster) settled() bool {
	for _, s := range c.m.Image().Shards() {
		g := c.groups[s.ID]
		if !metafsmSettled(s) || len(g.members.Voters) != len(s.Replicas) || len(g.members.NonVoters) > 0 {
			return false
		}
		if s.Kind != metafsm.Meta && g.leader != s.Replicas[0].ReplicaID {
			return false
		}
	}
	return true
}

// move has the node that lacks a replica of a shard take the place of one that has one.
func (c *cluster) move(shard uint64) {
	s := c.m.Image().Shard(shard)
	for node := int32(1); node <= 4; node++ {
		if _, member := s.Replica(node); member {
			continue
		}
		if res := c.apply(&metafsm.AddReplica{Shard: shard, Node: node}); res.OK() {
			c.apply(&metafsm.SetReplicaRole{Shard: shard, ReplicaID: s.Replicas[c.sim.Rand().IntN(len(s.Replicas))].ReplicaID, Role: metafsm.Leaving})
		}
		return
	}
}

// Goal: whatever fails on the way, Raft's memberships become what the metadata
// say and leadership ends at the preferred replicas; no leader is removed, and no
// voter before its successor votes. Method: seeded simulation of four nodes with
// kills and lost outcomes, while replicas move to other nodes and back, and leaders
// change.
func TestMembershipsSettle(t *testing.T) {
	t.Parallel()
	killed := 0
	for seed := range uint64(400) {
		c := newCluster(t, seed)
		rng := c.sim.Rand()
		for range 3 { // some at once, some of the same shard
			c.sim.After(time.Duration(rng.IntN(10_000))*time.Millisecond, "move", func() { c.move(uint64(2 + rng.IntN(4))) })
		}
		for range 5 {
			id := uint64(1 + rng.IntN(5))
			c.sim.After(time.Duration(rng.IntN(20_000))*time.Millisecond, "election", func() {
				voters := slices.Sorted(maps.Keys(c.groups[id].members.Voters))
				c.lead(id, voters[rng.IntN(len(voters))])
			})
		}
		c.sim.RunFor(20*time.Second, 1<<20)
		c.sim.Quiesce()
		require.True(t, c.sim.RunUntil(1<<16, c.settled), "seed %d", seed)
		killed += c.sim.Injected().Killed
		c.sim.Close()
	}
	require.Positive(t, killed)
}

// Goal: a node that is about to stop gives away what it leads and hears when that
// has been tried, also if its actor fails meanwhile. Method: the same simulation.
func TestLeadershipIsGivenAwayBeforeAStop(t *testing.T) {
	t.Parallel()
	given := 0
	for seed := range uint64(150) {
		c := newCluster(t, seed)
		for _, id := range slices.Sorted(maps.Keys(c.groups)) {
			c.lead(id, 1)
		}
		n := c.nodes[c.groups[2].members.Voters[c.groups[2].leader]]
		done := false
		c.sim.After(time.Second, "stop", func() {
			n.stop = &GiveAway{Done: func() { done = true }}
			n.ref.Send(n.stop)
		})
		require.True(t, c.sim.RunUntil(1<<16, func() bool { return done }), "seed %d", seed)
		if !slices.ContainsFunc(slices.Sorted(maps.Keys(c.groups)), n.leads) {
			given++ // a call that fails is not repeated: time is short
		}
		c.sim.Close()
	}
	require.Greater(t, given, 50)
}

// Goal: leadership leaves nodes that serve badly for as long as others serve better, that of
// the metadata too, and returns to the preferred replicas afterwards; where all serve badly it
// stays. Method: the same simulation, in which some nodes serve badly for a while.
func TestLeadershipGoesToWhoServesWell(t *testing.T) {
	t.Parallel()
	for seed := range uint64(150) {
		c := newCluster(t, seed)
		for id := int32(1); id <= 3; id++ {
			c.poor[id] = c.sim.Rand().IntN(2) == 0
		}
		shards := slices.Sorted(maps.Keys(c.groups))
		well := func() bool {
			return !slices.ContainsFunc(shards, func(id uint64) bool { return c.poor[int32(c.groups[id].leaderNode()[1]-'0')] })
		}
		if all := c.poor[1] && c.poor[2] && c.poor[3]; all {
			before := make(map[uint64]uint64)
			for _, id := range shards {
				before[id] = c.groups[id].leader
			}
			c.sim.RunFor(20*time.Second, 1<<20)
			for _, id := range shards {
				require.Equal(t, before[id], c.groups[id].leader, "seed %d", seed)
			}
		} else {
			c.sim.RunFor(20*time.Second, 1<<20)
			c.sim.Quiesce()
			require.True(t, c.sim.RunUntil(1<<16, well), "seed %d", seed)
			c.sim.RunFor(20*time.Second, 1<<20)
			require.True(t, well(), "seed %d: it goes back too early", seed)
		}
		clear(c.poor)
		c.sim.Quiesce()
		require.True(t, c.sim.RunUntil(1<<16, c.settled), "seed %d", seed)
		c.sim.Close()
	}
}

// Goal: a node that serves badly and hangs so much that it gives nothing away is deposed by
// the others, and not before it had the time to do so itself. Method: the same simulation; one
// node's jobs never end.
func TestHungLeadersAreDeposed(t *testing.T) {
	t.Parallel()
	for seed := range uint64(150) {
		c := newCluster(t, seed)
		hung := int32(1 + c.sim.Rand().IntN(3))
		shards := slices.Sorted(maps.Keys(c.groups))
		n := c.nodes[fmt.Sprintf("n%d", hung)]
		for _, id := range shards {
			for _, r := range c.m.Image().Shard(id).Replicas {
				if r.NodeID == hung {
					c.lead(id, r.ReplicaID)
				}
			}
		}
		c.hung, c.poor[hung], c.began = n.name, true, c.sim.Now()
		c.sim.RunFor(deposeAfter-lookInterval, 1<<20)
		require.False(t, slices.ContainsFunc(shards, func(id uint64) bool { return !n.leads(id) }), "seed %d: too early", seed)
		c.sim.RunFor(time.Minute, 1<<20)
		require.False(t, slices.ContainsFunc(shards, n.leads), "seed %d", seed)
		c.sim.Close()
	}
}

// slow is a Raft host whose groups have the members that their shards began with.
type slow struct {
	Raft
	c     *cluster
	added map[uint64]bool // shards that got another member
}

func (s slow) Membership(_ context.Context, shard uint64) (raft.Members, error) {
	return newGroup(s.c.m.Image(), s.c.m.Image().Shard(shard)).members, nil
}
func (slow) Progress(uint64) []raft.Progress { return nil }
func (slow) LastIndex(uint64, uint64) uint64 { return 9 }
func (s slow) AddNonVoting(_ context.Context, shard, _ uint64, _ string) error {
	s.added[shard] = true
	return nil
}

// Goal: every shard has its turn, however long the others take. Method: all shards of a
// node lack a member in Raft, and adding one is slow and comes to nothing.
func TestSlowShardsLetOthersHaveTheirTurn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.sim.Quiesce()
	host := slow{c: c, added: make(map[uint64]bool)}
	ref, err := c.sim.NewSystem("slow").Spawn(runtime.Props{Name: "membership", New: func() runtime.Actor {
		return New(Options{
			Self: "n1", Placement: params, Raft: host, Resume: func(*runtime.Ref) {},
			Run: func(job func()) { c.sim.After(2*time.Second, "job", job) },
		})
	}})
	require.NoError(t, err)
	for id := uint64(2); id <= 5; id++ {
		c.apply(&metafsm.AddReplica{Shard: id, Node: 4})
		ref.Send(events.RoleChanged{ShardID: id, Leads: true})
	}
	ref.Send(events.ImageChanged{Image: c.m.Image()})
	c.sim.RunFor(time.Minute, 1<<20)
	require.Len(t, host.added, 4)
	c.sim.Close()
}
