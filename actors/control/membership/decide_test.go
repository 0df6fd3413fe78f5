package membership

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
)

// group is a Raft group as far as memberships go.
type group struct {
	members raft.Members
	leader  uint64 // replica id, 0 for none
}

// newGroup returns the group that a new shard begins with, without a leader.
func newGroup(image *metafsm.Image, s *metafsm.Shard) *group {
	g := &group{members: raft.Members{Voters: map[uint64]string{}, NonVoters: map[uint64]string{}, Removed: map[uint64]struct{}{}}}
	for _, r := range s.Initial {
		g.members.Voters[r.ReplicaID] = image.Broker(r.NodeID).Name
	}
	return g
}

// leaderNode returns the name of the leader's node.
func (g *group) leaderNode() string { return g.members.Voters[g.leader] }

// lives tells if a member is on a node: Raft takes no second one there.
func (g *group) lives(node string) bool {
	is := func(name string) bool { return name == node }
	return slices.ContainsFunc(slices.Collect(maps.Values(g.members.Voters)), is) ||
		slices.ContainsFunc(slices.Collect(maps.Values(g.members.NonVoters)), is)
}

// world is real metadata beside modelled Raft groups and nodes.
type world struct {
	t      *rapid.T
	m      *metafsm.Machine
	index  uint64
	images []*metafsm.Image // all there were, for actors that are behind
	groups map[uint64]*group
	up     map[int32]bool
	parts  map[int32]bool // nodes that are about to stop
	params placement.Params
}

var params = placement.Params{MetaVoters: 3}

func newWorld(t *rapid.T) *world { return newWorldOf(t, rapid.IntRange(1, 5).Draw(t, "nodes")) }

func newWorldOf(t *rapid.T, n int) *world {
	w := &world{t: t, params: params, m: metafsm.New(), groups: make(map[uint64]*group), up: make(map[int32]bool), parts: make(map[int32]bool)}
	var members []metafsm.Member
	for i := range min(n, 3) {
		members = append(members, metafsm.Member{Name: fmt.Sprintf("n%d", i+1), ReplicaID: uint64(i + 1)})
	}
	w.apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: members})
	for i := range n {
		w.apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", i+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
		w.up[int32(i+1)] = true
	}
	all := []int32{1, 2, 3}[:min(n, 3)]
	w.apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Coordination, Nodes: all})
	w.apply(&metafsm.CreateShard{ID: 3, ShardKind: metafsm.Data, Nodes: all})
	w.apply(&metafsm.CreateShard{ID: 4, ShardKind: metafsm.Data, Factor: 1, Nodes: []int32{1}})
	for _, s := range w.m.Image().Shards() {
		w.groups[s.ID] = newGroup(w.m.Image(), s)
	}
	return w
}

func (w *world) apply(c metafsm.Command) metafsm.Result {
	b, err := metafsm.Encode(c)
	require.NoError(w.t, err)
	w.index++
	res := w.m.Apply(w.index, b)
	w.images = append(w.images, w.m.Image())
	return res
}

// home returns the node of a Raft member.
func (w *world) home(name string) int32 {
	var id int32
	_, err := fmt.Sscanf(name, "n%d", &id)
	require.NoError(w.t, err)
	return id
}

// live returns the voters that are up, in order.
func (w *world) live(g *group) []uint64 {
	var out []uint64
	for _, id := range slices.Sorted(maps.Keys(g.members.Voters)) {
		if w.up[w.home(g.members.Voters[id])] {
			out = append(out, id)
		}
	}
	return out
}

func (w *world) hasQuorum(g *group) bool { return len(w.live(g)) > len(g.members.Voters)/2 }

// look is what the actor's job does for a shard: with an image, news of its
// followers that may be old, and an outcome that may be lost.
func (w *world) look(id uint64, image *metafsm.Image, level func(uint64) bool, loss int) step {
	g, s := w.groups[id], image.Shard(id)
	if s == nil || g.leader == 0 || !w.hasQuorum(g) || !slices.Contains(w.live(g), g.leader) {
		return step{}
	}
	f := &facts{image: image, shard: s, self: g.leader, members: g.members, progress: map[uint64]raft.Progress{}, last: 1000, settled: true, params: w.params, nodes: equalHealth{}, parting: func(n int32) bool { return w.parts[n] }}
	for _, set := range []map[uint64]string{g.members.Voters, g.members.NonVoters} {
		for r, name := range set {
			p := raft.Progress{ReplicaID: r, Match: 1, Active: w.up[w.home(name)]}
			if level(r) {
				p.Match = 1000
			}
			f.progress[r] = p
		}
	}
	did := decide(f)
	if loss != lostBefore {
		w.do(g, f, did)
	}
	return did
}

const (
	lostBefore = iota // the step was not taken
	taken
)

func (w *world) do(g *group, f *facts, s step) {
	v, n := g.members.Voters, g.members.NonVoters
	_, removed := g.members.Removed[s.replica]
	switch s.kind {
	case nothing:
	case addNonVoting:
		if !removed && !g.lives(s.node) {
			n[s.replica] = s.node
		}
	case promote:
		require.Equal(w.t, uint64(1000), f.progress[s.replica].Match, "promoted before it is level")
		for _, r := range f.shard.Replicas {
			if _, votes := v[r.ReplicaID]; votes && r.Role == metafsm.Leaving && !w.up[r.NodeID] && f.image.Broker(r.NodeID).Fenced {
				needless := len(v)%2 == 0 || f.isSuperseded(r.NodeID)
				require.False(w.t, needless && f.canSpare(r.ReplicaID), "an absent voter counts in a larger majority")
			}
		}
		if name, ok := n[s.replica]; ok {
			delete(n, s.replica)
			v[s.replica] = name
		}
	case removeRaft:
		w.checkRemoval(g, f, s.replica)
		delete(v, s.replica)
		delete(n, s.replica)
		g.members.Removed[s.replica] = struct{}{}
	case transfer:
		require.Contains(w.t, w.live(g), s.replica, "leadership goes to a live voter")
		g.leader = s.replica
	case setRole:
		w.apply(&metafsm.SetReplicaRole{Shard: f.shard.ID, ReplicaID: s.replica, Role: s.role})
	case forget:
		w.apply(&metafsm.RemoveReplica{Shard: f.shard.ID, ReplicaID: s.replica})
	}
}

// checkRemoval: never the last voter, never the leader, never a majority, and not
// below what is wanted while a replacement is coming.
func (w *world) checkRemoval(g *group, f *facts, replica uint64) {
	if _, votes := g.members.Voters[replica]; !votes {
		return
	}
	require.NotEqual(w.t, g.leader, replica)
	require.Greater(w.t, len(g.members.Voters), 1, "the last voter")
	live := slices.DeleteFunc(w.live(g), func(id uint64) bool { return id == replica })
	require.Greater(w.t, len(live), (len(g.members.Voters)-1)/2, "the others are a majority")
	if f.shard.Forgotten(replica) {
		return
	}
	if home := w.home(g.members.Voters[replica]); !w.up[home] && f.image.Broker(home).Fenced {
		if len(g.members.Voters)%2 == 1 && f.awaitsReplacement(metafsm.Replica{ReplicaID: replica, NodeID: home}) {
			require.True(w.t, f.isSuperseded(home), "it may return before its successor votes")
			require.Equal(w.t, promote, f.promote().kind, "its successor has not caught up")
		}
		return // no service is lost with who is away
	}
	stay := 0
	for _, r := range f.shard.Replicas {
		if _, votes := g.members.Voters[r.ReplicaID]; votes && r.Role == metafsm.Voter {
			stay++
		}
	}
	if placement.ReplacementComing(f.image, f.shard) {
		require.GreaterOrEqual(w.t, stay, placement.WantedVoters(f.image, f.shard, w.params), "a replacement is coming")
	}
	if home := w.home(g.members.Voters[replica]); w.up[home] && !w.parts[home] && len(g.members.Voters) > 2 && placement.AbsentSuccessor(f.image, f.shard) != 0 {
		require.GreaterOrEqual(w.t, stay, placement.WantedVoters(f.image, f.shard, w.params), "its successor is only away")
	}
}

func (w *world) elect(g *group) {
	g.leader = 0
	if live := w.live(g); w.hasQuorum(g) {
		g.leader = rapid.SampledFrom(live).Draw(w.t, "leader")
	}
}

func (w *world) node() int32 {
	return rapid.SampledFrom(slices.Sorted(maps.Keys(w.up))).Draw(w.t, "node")
}

// fence makes the metadata say of a node what is true.
func (w *world) fence(n int32) {
	if b := w.m.Image().Broker(n); b.Fenced == w.up[n] {
		w.apply(&metafsm.FenceBroker{ID: n, BootEpoch: 1, Fenced: !w.up[n]})
	}
}

func (w *world) grow() bool {
	image := w.m.Image()
	missing := placement.MissingReplicas(image)
	if !placement.MayGrow(image) || len(missing) == 0 {
		return false
	}
	return w.apply(&missing[0]).Code == 0
}

// disturb does something that happens to clusters.
func (w *world) disturb() {
	switch rapid.IntRange(0, 12).Draw(w.t, "event") {
	case 0:
		n := w.node()
		w.up[n] = !w.up[n]
		delete(w.parts, n)
		for _, id := range slices.Sorted(maps.Keys(w.groups)) {
			if g := w.groups[id]; !slices.Contains(w.live(g), g.leader) {
				g.leader = 0
			}
		}
	case 1:
		w.fence(w.node())
	case 2:
		w.grow()
	case 3:
		e := placement.Evacuate(w.m.Image(), w.node(), rapid.Bool().Draw(w.t, "metadata"), rapid.Bool().Draw(w.t, "replace"), params)
		for _, c := range e.Commands[:rapid.IntRange(0, len(e.Commands)).Draw(w.t, "proposed")] {
			w.apply(c)
		}
	case 4:
		w.elect(w.groups[rapid.Uint64Range(1, 4).Draw(w.t, "shard")])
	case 5: // a replica that is added and given up at once
		if res := w.apply(&metafsm.AddReplica{Shard: 3, Node: w.node()}); res.Code == 0 {
			w.apply(&metafsm.SetReplicaRole{Shard: 3, ReplicaID: res.ReplicaID, Role: metafsm.Leaving})
		}
	case 6: // an addition of an earlier leader takes effect late
		g, s := w.groups[3], rapid.SampledFrom(w.images).Draw(w.t, "image").Shard(3)
		if s == nil {
			return
		}
		r := rapid.SampledFrom(s.Replicas).Draw(w.t, "late")
		name := fmt.Sprintf("n%d", r.NodeID)
		if _, removed := g.members.Removed[r.ReplicaID]; !removed && !g.lives(name) {
			g.members.NonVoters[r.ReplicaID] = name
		}
	case 7:
		if n := w.node(); w.up[n] {
			w.parts[n] = true
		}
	default:
		at := len(w.images) - 1 - min(len(w.images)-1, rapid.IntRange(0, 5).Draw(w.t, "behind"))
		level := rapid.Bool()
		w.look(rapid.Uint64Range(1, 4).Draw(w.t, "shard"), w.images[at], func(uint64) bool { return level.Draw(w.t, "level") }, rapid.IntRange(lostBefore, taken).Draw(w.t, "loss"))
	}
}

// Goal: from any state that failures, late news and lost outcomes lead to, Raft
// and the metadata agree once the nodes that are up stay up; on the way no shard
// loses its majority, its last voter, or a voter whose replacement is coming.
// Method: random events, then calm.
func TestMembershipsConverge(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(rt)
		for range rapid.IntRange(0, 150).Draw(rt, "events") {
			w.disturb()
		}
		clear(w.parts)
		for _, n := range slices.Sorted(maps.Keys(w.up)) {
			w.fence(n)
		}
		w.calm()
		for _, s := range w.m.Image().Shards() {
			w.checkSettled(s)
		}
	})
}

// Goal: of two nodes, one can stop in good order at any moment and the other goes on with
// everything that has members on both; when the first one is back, it gets its votes back.
// Method: random events, then both nodes are there, and one parts, is away, and returns.
func TestOneOfTwoNodesGivesUpItsVotes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorldOf(rt, 2)
		for range rapid.IntRange(0, 80).Draw(rt, "events") {
			w.disturb()
		}
		clear(w.parts)
		for n := range int32(2) {
			w.up[n+1] = true
			w.fence(n + 1)
		}
		w.calm()
		leaves := w.node()
		for _, id := range slices.Sorted(maps.Keys(w.groups)) { // it has given its leadership away
			for r, name := range w.groups[id].members.Voters {
				if w.home(name) != leaves {
					w.groups[id].leader = r
				}
			}
		}
		w.parts[leaves] = true
		w.calm()
		w.up[leaves] = false
		for id, g := range w.groups {
			if len(w.live(g)) > 0 {
				require.True(rt, w.hasQuorum(g), "shard %d", id)
			}
		}
		w.fence(leaves)
		w.calm()
		clear(w.parts)
		w.up[leaves] = true
		w.fence(leaves)
		w.calm()
		for _, s := range w.m.Image().Shards() {
			w.checkSettled(s)
			require.GreaterOrEqual(rt, s.Voters(), placement.WantedVoters(w.m.Image(), s, params), "shard %d", s.ID)
		}
	})
}

// calm lets controller and leaders work until nothing is left to do.
func (w *world) calm() {
	for round := 0; ; round++ {
		require.Less(w.t, round, 300, "no end")
		busy := w.grow()
		for _, id := range []uint64{1, 2, 3, 4} {
			if g := w.groups[id]; !slices.Contains(w.live(g), g.leader) {
				w.elect(g)
			}
			did := w.look(id, w.m.Image(), func(uint64) bool { return true }, taken)
			busy = busy || did.kind != nothing
		}
		if !busy {
			return
		}
	}
}

// Goal: taking a node out ends, with the node in no shard and every shard with
// the voters that it wants as far as there are nodes, or with a refusal that
// changed nothing. Method: some nodes down, then rounds of planning and calm.
func TestEvacuationEnds(t *testing.T) {
	done, refused := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(rt)
		for _, n := range slices.Sorted(maps.Keys(w.up)) {
			w.up[n] = rapid.IntRange(0, 4).Draw(rt, "up") > 0
			w.fence(n)
		}
		w.calm()
		node := w.node()
		metadata, replace := !w.up[node], w.up[node] || rapid.Bool().Draw(rt, "replace")
		for round := 0; ; round++ {
			require.Less(rt, round, 50, "no end")
			e := placement.Evacuate(w.m.Image(), node, metadata, replace, params)
			require.Len(rt, e.Steps, len(e.Commands))
			if e.Refused != "" {
				require.Empty(rt, e.Commands)
				refused++
				return
			}
			if e.Done() {
				break
			}
			for _, c := range e.Commands {
				require.Zero(rt, w.apply(c).Code, "%+v", c)
			}
			w.calm()
		}
		done++
		for _, s := range w.m.Image().Shards() {
			_, member := s.Replica(node)
			require.False(rt, member && (s.Kind != metafsm.Meta || metadata), "shard %d", s.ID)
			w.checkSettled(s)
			if replace && s.Kind != metafsm.Meta {
				require.GreaterOrEqual(rt, s.Voters(), min(placement.WantedVoters(w.m.Image(), s, params), len(w.up)-1))
			}
		}
	})
	require.Positive(t, done)
	require.Positive(t, refused)
}

func (w *world) checkSettled(s *metafsm.Shard) {
	g := w.groups[s.ID]
	if !w.hasQuorum(g) {
		return
	}
	voters := map[uint64]bool{}
	liveStay := 0
	for _, r := range s.Replicas {
		_, votes := g.members.Voters[r.ReplicaID]
		_, follows := g.members.NonVoters[r.ReplicaID]
		switch r.Role {
		case metafsm.Voter:
			require.True(w.t, votes, "shard %d replica %d", s.ID, r.ReplicaID)
			voters[r.ReplicaID] = true
			if w.up[r.NodeID] {
				liveStay++
			}
		case metafsm.NonVoter:
			require.True(w.t, follows, "shard %d replica %d", s.ID, r.ReplicaID)
			if w.up[r.NodeID] {
				require.GreaterOrEqual(w.t, s.Voters(), placement.WantedVoters(w.m.Image(), s, params), "shard %d: replica %d could vote", s.ID, r.ReplicaID)
			}
		case metafsm.Leaving:
			voters[r.ReplicaID] = true
		}
	}
	for id := range g.members.NonVoters {
		require.True(w.t, !s.Forgotten(id), "shard %d: Raft has %d", s.ID, id)
	}
	for id := range g.members.Voters {
		require.True(w.t, voters[id] || !w.spare(g, id), "shard %d: Raft has %d", s.ID, id)
	}
	for _, r := range s.Replicas {
		// One that is there waits for a successor that is not, until people remove that one.
		waits := w.up[r.NodeID] && len(g.members.Voters) > 2 && placement.AbsentSuccessor(w.m.Image(), s) != 0
		if r.Role == metafsm.Leaving && !waits {
			require.False(w.t, liveStay > 0 && w.spare(g, r.ReplicaID), "shard %d: replica %d could have left", s.ID, r.ReplicaID)
		}
	}
}

// spare tells if the other voters are a majority without this one.
func (w *world) spare(g *group, replica uint64) bool {
	live := slices.DeleteFunc(w.live(g), func(id uint64) bool { return id == replica })
	return len(live) > (len(g.members.Voters)-1)/2
}

// Goal: leadership leaves a drained node and does not go to one, also that of the
// metadata, unless there is no other.
func TestLeadershipAvoidsDrainedNodes(t *testing.T) {
	m := metafsm.New()
	index := uint64(0)
	apply := func(c metafsm.Command) {
		b, err := metafsm.Encode(c)
		require.NoError(t, err)
		index++
		res := m.Apply(index, b)
		require.True(t, res.OK(), res.Message)
	}
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	for _, n := range []string{"n1", "n2", "n3"} {
		apply(&metafsm.RegisterBroker{Name: n, BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1, 2, 3}})
	voters := map[uint64]string{1: "n1", 2: "n2", 3: "n3"}
	host := catchingUp{replicas: make(map[uint64]bool)}
	next := func(shard, self uint64) step {
		a := New(Options{Self: voters[self], Raft: host})
		a.image = m.Image()
		f := &facts{
			image: m.Image(), shard: m.Image().Shard(shard), self: self, settled: true, last: 9, params: params, nodes: equalHealth{},
			behind:  a.behind([]uint64{2}),
			members: raft.Members{Voters: voters}, progress: make(map[uint64]raft.Progress),
		}
		for id := range voters {
			if id != self {
				f.progress[id] = raft.Progress{ReplicaID: id, Match: 9, Active: true}
			}
		}
		return decide(f)
	}
	require.Equal(t, nothing, next(1, 1).kind)
	require.Equal(t, step{kind: transfer, replica: 1}, next(2, 3), "to the preferred one")
	host.replicas[1] = true
	require.Equal(t, nothing, next(2, 3).kind, "its node has enough to do")
	delete(host.replicas, 1)
	apply(&metafsm.CordonBroker{ID: 1, Cordoned: true})
	require.Equal(t, step{kind: transfer, replica: 2}, next(1, 1))
	require.Equal(t, step{kind: transfer, replica: 2}, next(2, 1))
	require.Equal(t, nothing, next(2, 3).kind, "not to the preferred one")
	apply(&metafsm.CordonBroker{ID: 2, Cordoned: true})
	require.Equal(t, step{kind: transfer, replica: 3}, next(1, 1))
	apply(&metafsm.CordonBroker{ID: 3, Cordoned: true})
	require.Equal(t, nothing, next(1, 1).kind, "there is no better place")
}

// catchingUp is a Raft host that leads shards in which some replicas are behind.
type catchingUp struct {
	Raft
	replicas map[uint64]bool
}

func (c catchingUp) Progress(uint64) []raft.Progress {
	out := []raft.Progress{{ReplicaID: 2, Match: 9000, Active: true}}
	for id := range c.replicas {
		out = append(out, raft.Progress{ReplicaID: id, Match: 9, Active: true})
	}
	return out
}

func (c catchingUp) LastIndex(uint64, uint64) uint64 { return 9000 }

// Goal: a replica that is not fit to serve never keeps or gets leadership while
// another one can have it, and keeps it if none can: its other partitions are
// served. Method: three voters, of which each set is unfit.
func TestUnfitReplicaYieldsLeadership(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(rt)
		image := w.m.Image()
		s := image.Shard(3)
		unfit := make(map[int32]bool)
		for _, r := range s.Replicas {
			unfit[r.NodeID] = rapid.Bool().Draw(rt, "unfit")
		}
		self := rapid.SampledFrom(s.Replicas).Draw(rt, "leader")
		f := &facts{
			image: image, shard: s, self: self.ReplicaID, members: w.groups[3].members, progress: map[uint64]raft.Progress{},
			last: 1000, settled: rapid.Bool().Draw(rt, "settled"), params: params,
			offline: func(shard uint64, node int32) bool { return shard == 3 && unfit[node] }, nodes: equalHealth{},
		}
		fit := 0
		for _, r := range s.Replicas {
			f.progress[r.ReplicaID] = raft.Progress{ReplicaID: r.ReplicaID, Match: 1000, Active: true}
			if !unfit[r.NodeID] && r != self {
				fit++
			}
		}
		did := decide(f)
		if unfit[self.NodeID] && fit > 0 {
			require.Equal(rt, transfer, did.kind)
		}
		if did.kind == transfer {
			for _, r := range s.Replicas {
				require.False(rt, r.ReplicaID == did.replica && unfit[r.NodeID])
			}
		}
		require.Equal(rt, fit > 0 && unfit[self.NodeID], unfit[self.NodeID] && needsLook(image, s, Options{
			Self: image.Broker(self.NodeID).Name, Placement: params, Offline: f.offline, Nodes: equalHealth{}, Parting: func(int32) bool { return false },
		}) && fit > 0)
	})
}
