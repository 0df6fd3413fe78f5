package controller_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/control/controller"
	"chronik/actors/control/metadata"
	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
)

const nodes = 4

// world is a cluster whose metadata is the real machine. Each node has a
// controller; leadership moves, proposals are late or lost, nodes go and come.
type world struct {
	sim     *runtime.Sim
	machine *metafsm.Machine
	index   uint64
	term    uint64
	leader  int
	refs    [nodes]*runtime.Ref
	up      [nodes]bool
	changed [nodes]time.Time // when up did
	deposed [nodes]time.Time // when it led last, before the present leader
	boots   [nodes]uint64
	calm    bool
	err     error
	gaveUp  int // voters of the metadata that were called leaving
}

const (
	replaceAfter = 6 * time.Second
	retireAfter  = 5 * time.Second
)

func name(i int) string { return fmt.Sprintf("n%d", i) }

func (w *world) apply(cmd metafsm.Command) metafsm.Result {
	b, err := metafsm.Encode(cmd)
	if err != nil {
		w.err = err
		return metafsm.Result{}
	}
	w.index++
	before := w.machine.Image().Shard(1)
	res := w.machine.Apply(w.index, b)
	w.checkVoters(before, w.machine.Image())
	w.checkMembers(cmd, res)
	for i := range w.refs {
		if w.refs[i] != nil {
			image := w.machine.Image()
			w.sim.After(w.delay(100), "image", func() { w.refs[i].Send(events.ImageChanged{Image: image}) })
		}
	}
	return res
}

// checkVoters fails the run if voters of the metadata leave two at a time, without
// a node that can follow them, or though no majority of them is there.
func (w *world) checkVoters(before *metafsm.Shard, image *metafsm.Image) {
	s := image.Shard(1)
	if before == nil || s == nil {
		return
	}
	leaving, live, successors := 0, 0, 0
	for _, r := range s.Replicas {
		fenced := image.Broker(r.NodeID).Fenced
		switch {
		case r.Role == metafsm.Leaving:
			leaving++
		case r.Role == metafsm.Voter && !fenced:
			live++
		case r.Role == metafsm.NonVoter && !fenced:
			successors++
		}
	}
	was := before.Voters() - s.Voters()
	if was == 1 && leaving == 1 {
		w.gaveUp++
		if successors == 0 || live <= before.Voters()/2 {
			w.err = fmt.Errorf("a voter leaves with %d live voters and %d successors", live, successors)
		}
	}
	if leaving > 1 {
		w.err = fmt.Errorf("%d members of the metadata leave at once", leaving)
	}
}

// checkMembers fails the run if a new shard gets a member on a node that had died before, as
// far as the controller could know.
func (w *world) checkMembers(cmd metafsm.Command, res metafsm.Result) {
	c, ok := cmd.(*metafsm.CreateShard)
	if !ok || !res.OK() || c.Factor != 0 {
		return
	}
	for _, n := range c.Nodes {
		i := int(n) - 1
		if w.sim.Now().Sub(w.deposed[i]) < 500*time.Millisecond {
			continue // its own last command: a leader believes in itself
		}
		if away := w.sim.Now().Sub(w.changed[i]); !w.up[i] && i != w.leader && away > 500*time.Millisecond {
			w.err = fmt.Errorf("shard %d begins on a node that is away for %v", c.ID, away)
		}
	}
}

// membership does what the actor of that name does: a successor votes before a member that
// leaves is forgotten.
func (w *world) membership() {
	for _, s := range w.machine.Image().Shards() {
		if s.Factor != 0 {
			continue
		}
		var next metafsm.Command
		for _, r := range s.Replicas {
			switch b := w.machine.Image().Broker(r.NodeID); {
			case r.Role == metafsm.NonVoter && !b.Fenced && s.Voters() < 3:
				next = &metafsm.SetReplicaRole{Shard: s.ID, ReplicaID: r.ReplicaID, Role: metafsm.Voter}
			case r.Role == metafsm.Leaving && s.Voters() >= 3:
				next = &metafsm.RemoveReplica{Shard: s.ID, ReplicaID: r.ReplicaID}
			}
		}
		if next != nil {
			w.apply(next)
		}
	}
	w.sim.After(200*time.Millisecond+w.delay(300), "membership", w.membership)
}

func (w *world) delay(ms int) time.Duration {
	return time.Duration(w.sim.Rand().IntN(ms)) * time.Millisecond
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{sim: runtime.NewSim(seed, runtime.SimOptions{
		Faults:      runtime.SimFaults{Kill: 0.01, Budget: 20},
		Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 100 * time.Millisecond},
	}), machine: metafsm.New()}
	var members []metafsm.Member
	for i := range 3 {
		members = append(members, metafsm.Member{Name: name(i), ReplicaID: uint64(i + 1)})
	}
	w.apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: members})
	for i := range w.refs {
		ref, err := w.sim.System().Spawn(runtime.Props{Name: name(i), New: func() runtime.Actor {
			return controller.New(controller.Options{
				Self: name(i), Placement: placement.Params{DataShardsPerNode: 2, CoordinationShards: 1}, Propose: w.propose,
				ReplaceAfter: replaceAfter, RetireAfter: retireAfter, ReplaceIdleAfter: replaceAfter,
				Resume: func(self *runtime.Ref) { w.brief(i, self) },
			})
		}})
		require.NoError(t, err)
		w.refs[i] = ref
	}
	return w
}

var errLost = errors.New("lost")

func (w *world) propose(cmd metafsm.Command, done func(metadata.Reply)) {
	lost := !w.calm && w.sim.Rand().IntN(5) == 0
	w.sim.After(w.delay(200), "propose", func() {
		if lost && w.sim.Rand().IntN(2) == 0 {
			done(metadata.Reply{Err: errLost})
			return
		}
		res := w.apply(cmd)
		if lost {
			done(metadata.Reply{Err: errLost})
			return
		}
		done(metadata.Reply{Result: res})
	})
}

// boot starts a node: it registers, as the broker does, and everybody sees it.
func (w *world) boot(i int) {
	w.boots[i]++
	w.up[i] = true
	boot := w.boots[i]
	w.sim.After(w.delay(500), "register", func() {
		if w.boots[i] == boot {
			w.apply(&metafsm.RegisterBroker{Name: name(i), BootEpoch: boot, MaxLevel: metafsm.MaxLevel})
		}
	})
	w.tell(i)
}

// cut keeps a running node from the others for long enough to be fenced. It may lead
// as soon as it is back.
func (w *world) cut(i int) {
	boot := w.boots[i]
	if !w.up[i] || w.leader == i {
		return
	}
	w.up[i] = false
	w.tell(i)
	w.sim.After(4*time.Second, "back", func() {
		if w.up[i] || w.boots[i] != boot {
			return
		}
		w.up[i] = true
		w.tell(i)
		if w.sim.Rand().IntN(2) == 0 {
			w.elect(i)
		}
	})
}

func (w *world) tell(i int) {
	w.changed[i] = w.sim.Now()
	for to := range w.refs {
		m := controller.PeerChanged{Name: name(i), BootEpoch: w.boots[i], Up: w.up[i] || to == i}
		up := w.up[i]
		w.sim.After(w.delay(100), "peer", func() {
			if w.boots[i] == m.BootEpoch && w.up[i] == up { // news of an older state came later are dropped by the links
				w.refs[to].Send(m)
			}
		})
	}
}

// brief tells a controller what the broker would.
func (w *world) brief(i int, self *runtime.Ref) {
	self.Send(events.ImageChanged{Image: w.machine.Image()})
	self.Send(w.led(i))
	for of := range w.refs {
		if w.boots[of] > 0 {
			self.Send(controller.PeerChanged{Name: name(of), BootEpoch: w.boots[of], Up: w.up[of] || of == i})
		}
	}
}

// led returns what Raft tells controller i of the leader.
func (w *world) led(i int) raft.LeaderInfo {
	info := raft.LeaderInfo{ReplicaID: uint64(i + 1), Term: w.term}
	if w.term > 0 {
		info.LeaderID = uint64(w.leader + 1)
	}
	return info
}

func (w *world) elect(i int) {
	w.term++
	w.deposed[w.leader] = w.sim.Now()
	w.leader = i
	for to := range w.refs {
		w.refs[to].Send(w.led(to))
	}
}

// Whatever fails on the way, in the end exactly the nodes that are away are
// fenced, and the cluster has its shards with their replicas, and none besides.
func TestControllerConverges(t *testing.T) {
	killed, gaveUp := 0, 0
	for seed := range uint64(250) {
		w := newWorld(t, seed)
		w.elect(0)
		w.membership()
		for i := range w.refs {
			w.sim.After(w.delay(2000), "boot", func() { w.boot(i) })
		}
		for range 8 {
			at := 3*time.Second + w.delay(15_000)
			i := w.sim.Rand().IntN(nodes)
			switch w.sim.Rand().IntN(4) {
			case 0:
				w.sim.After(at, "elect", func() { w.elect(i) })
			case 1:
				w.sim.After(at, "down", func() { w.up[i] = false; w.tell(i) })
			case 2:
				w.sim.After(at, "boot", func() { w.boot(i) })
			case 3:
				w.sim.After(at, "cut off", func() { w.cut(i) })
			}
		}
		done := false
		w.sim.After(6*time.Second, "a topic comes and goes", func() {
			w.apply(&metafsm.CreateShard{ID: w.machine.Image().NextShardID(), ShardKind: metafsm.Data, Factor: 1, Nodes: []int32{1}})
		})
		w.sim.After(20*time.Second, "calm", func() {
			w.calm = true
			if !w.up[w.leader] {
				w.boot(w.leader) // a leader is alive
			}
		})
		w.sim.After(60*time.Second, "end", func() { done = true })
		for !done {
			w.sim.Run(1000)
		}
		w.check(t, seed)
		killed += w.sim.Injected().Killed
		gaveUp += w.gaveUp
	}
	require.Positive(t, killed)
	require.Positive(t, gaveUp)
}

func (w *world) check(t *testing.T, seed uint64) {
	require.NoError(t, w.err, "seed %d", seed)
	image := w.machine.Image()
	for i := range nodes {
		b := image.BrokerByName(name(i))
		require.NotNil(t, b, "seed %d: %s", seed, name(i))
		require.Equal(t, !w.up[i], b.Fenced, "seed %d: fence of %s", seed, name(i))
	}
	require.Nil(t, placement.ReplaceVoter(image, func(*metafsm.Broker) bool { return true }), "seed %d: a voter is away, and another could vote", seed)
	if image.LiveBrokers() < 3 {
		return
	}
	require.Empty(t, placement.MissingShards(image, placement.Params{DataShardsPerNode: 2, CoordinationShards: 1}), "seed %d", seed)
	require.Empty(t, placement.MissingReplicas(image), "seed %d", seed)
	require.Empty(t, placement.SpareShards(image), "seed %d", seed)
	require.Nil(t, placement.ReplaceIdle(image, func(*metafsm.Broker) bool { return true }), "seed %d: a shard without data waits for a node", seed)
	for _, s := range image.Shards() {
		if s.Kind != metafsm.Meta {
			require.Len(t, s.Replicas, 3, "seed %d: shard %d", seed, s.ID)
		}
	}
}
