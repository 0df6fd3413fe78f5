package statelog_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/actors/runtime/simtest"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// ask is one append of a coordinator, and what became of it.
type ask struct {
	id        uint64
	partition int
	instance  int // of the coordinator
	token     uint64
	answered  bool
	refused   bool
	next      int64 // of a good answer
	at        int64 // offset in the log; -1: nowhere
}

// world is a node with the actor under test, coordinators that check what they
// are told, and the shard's real partition actors and commit queue.
type world struct {
	*simShardLog
	system  *runtime.System
	role    *commit.RoleCell
	parts   []*runtime.Ref
	coords  []*runtime.Ref
	live    []*fake
	asks    []*ask
	base    []int32 // epoch base of each partition
	hosted  []bool
	stopped bool
}

var simMetrics = commit.NewMetrics(prometheus.NewRegistry())

func newWorld(seed uint64) *world {
	faults := runtime.SwarmFaults(seed)
	faults.DelayMax = min(faults.DelayMax, 50*time.Millisecond)
	faults.Kill /= 4
	sim := runtime.NewSim(seed, runtime.SimOptions{
		Policy: runtime.Policy(seed % 2), Faults: faults,
		Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 20 * time.Millisecond},
	})
	w := &world{
		simShardLog: newSimShardLog(sim), system: sim.System(), role: new(commit.RoleCell),
		base: make([]int32, simPartitions), hosted: make([]bool, simPartitions), live: make([]*fake, simPartitions),
	}
	w.log = w.spawn("grouplog", statelog.Producer(statelog.Options{
		ReadIndex: func(context.Context, uint64) error { return w.readIndex() },
		Go:        func(job func()) { sim.After(w.delay(20*time.Millisecond), "readindex", job) },
	}))
	w.queue = w.spawn("commit/9", func() runtime.Actor {
		return commit.New(commit.Options{
			ShardID: simShard, Role: w.role, Metrics: simMetrics, Leader: w.info,
			OnRole: func(commit.Role) { w.log.Send(events.RoleChanged{ShardID: simShard}) },
			NewProposer: func(onLost func(uint64)) commit.Proposer {
				return &simProposer{s: w.simShardLog, onLost: onLost}
			},
		})
	})
	for i := range simPartitions {
		lane := new(commit.Lane)
		opts := partition.Options{ID: uint64(i) + 1, Queue: w.queue, Role: w.role}
		w.parts = append(w.parts, w.spawn(fmt.Sprintf("partition/%d", i+1), func() runtime.Actor { return partition.New(opts, lane) }))
		w.host(i)
		w.coords = append(w.coords, w.spawn(fmt.Sprintf("coordinator/%d", i), func() runtime.Actor { return newFake(w, i) }))
	}
	w.open()
	w.elect(true)
	return w
}

func (w *world) spawn(name string, producer func() runtime.Actor) *runtime.Ref {
	ref, err := w.system.Spawn(runtime.Props{Name: name, New: producer})
	if err != nil {
		panic(err)
	}
	return ref
}

// host lets a partition come to the node, in a higher epoch than before (R2).
func (w *world) host(i int) {
	w.base[i] += 100
	w.hosted[i] = true
	w.log.Send(statelog.Host{Index: int32(i), Handle: &partition.Handle{
		ID: uint64(i) + 1, Shard: simShard, EpochBase: w.base[i], Ref: w.parts[i], Queue: w.queue, Role: w.role,
		FindLog: func(id uint64) *partlog.Log { return w.store.Log(id) },
	}})
}

func (w *world) unhost(i int) {
	w.hosted[i] = false
	w.log.Send(statelog.Unhost{ID: uint64(i) + 1})
}

func (w *world) chaos() {
	if w.stopped {
		return
	}
	i := w.rng.IntN(simPartitions)
	switch dice := w.rng.IntN(100); {
	case dice < 40:
		w.elect(true)
	case dice < 60:
		w.elect(false)
	case dice < 70 && w.hosted[i]:
		w.counts["unhosted"]++
		w.unhost(i)
	case dice < 85 && !w.hosted[i]:
		w.host(i)
	}
	w.sim.After(w.delay(300*time.Millisecond), "chaos", w.chaos)
}

// leads tells if the partition's coordinator serves as the shard's role says.
func (w *world) leads(i int) bool {
	r := w.role.Load()
	c := w.live[i]
	return w.hosted[i] && r.Ready && r.Term == w.term && c.leads && c.epoch == w.base[i]+int32(r.Term) &&
		c.next == w.store.Log(uint64(i)+1).View().HighWatermark() && len(c.open) == 0
}

// follow lets another node lead and append for a while. When it falls silent the
// coordinators here know everything, though nobody has asked them to lead: a
// change of leadership is no load phase.
func (w *world) follow() {
	w.elect(false)
	var before int64
	for _, c := range w.live {
		before += c.next
	}
	w.sim.RunFor(500*time.Millisecond, 30_000)
	w.epoch++ // what it had in mind is void
	for i := range simPartitions {
		c := w.live[i]
		if !w.sim.RunUntil(60_000, func() bool {
			return !c.leads && c.restored && c.next == w.store.Log(uint64(i)+1).View().HighWatermark()
		}) {
			w.failf("coordinator %d: follows (%v) up to %d of %d", i, !c.leads, c.next, w.store.Log(uint64(i)+1).View().HighWatermark())
		}
		before -= c.next
	}
	if before < 0 {
		w.counts["fed while following"]++
	}
}

// locate finds where each append is in the logs.
func (w *world) locate() {
	where := make(map[uint64]int64)
	for i := range simPartitions {
		v := w.store.Log(uint64(i) + 1).View()
		var read partlog.Read
		for next := v.LogStart(); next < v.HighWatermark(); {
			if err := v.Read(&read, next, 1<<20, true, v.HighWatermark()); err != nil {
				w.failf("read: %v", err)
				return
			}
			for _, buf := range read.Bufs {
				for len(buf) > 0 {
					b, rest, err := batch.Next(buf)
					if err != nil {
						break
					}
					id := recordID(b)
					if _, twice := where[id]; twice && id != foreignRecord {
						w.failf("append %d is in the log twice", id)
					}
					where[id] = b.BaseOffset()
					next, buf = b.NextOffset(), rest
				}
			}
			read.Release()
		}
	}
	for _, a := range w.asks {
		a.at = -1
		if at, ok := where[a.id]; ok {
			a.at = at
		}
	}
}

// check compares all answers with the logs.
func (w *world) check() {
	w.locate()
	for n, a := range w.asks {
		switch {
		case a.answered && !a.refused && (a.at < 0 || a.next != a.at+1):
			w.failf("append %d is acknowledged up to %d and at %d", a.id, a.next, a.at)
		case a.answered && a.refused && a.at >= 0:
			w.counts["refused and applied"]++
			for _, later := range w.asks[n+1:] {
				if later.partition == a.partition && later.instance == a.instance && later.at >= 0 && later.at < a.at && later.token > a.token {
					w.failf("append %d stands behind %d, which was asked for after it was refused", a.id, later.id)
				}
			}
		}
	}
	for _, c := range w.live {
		for _, s := range c.starts {
			for _, a := range w.asks[:s.asked] {
				if a.partition == c.index && a.at >= s.start {
					w.failf("append %d at %d was asked for before the leadership that starts at %d", a.id, a.at, s.start)
				}
			}
		}
	}
}

func runSim(seed uint64) *world {
	w := newWorld(seed)
	w.sim.After(w.delay(200*time.Millisecond), "chaos", w.chaos)
	w.sim.RunFor(2*time.Second, 30_000)
	w.stopped = true
	w.sim.Quiesce()
	w.calm = true
	w.sim.Go("chaos", func() { // the same sender, so that an Unhost cannot come later
		for i := range simPartitions {
			if !w.hosted[i] {
				w.host(i)
			}
		}
	})
	w.sim.RunFor(300*time.Millisecond, 30_000)
	w.follow()
	w.elect(true)
	for i := range simPartitions {
		if !w.sim.RunUntil(60_000, func() bool { return w.leads(i) }) {
			c := w.live[i]
			w.failf("coordinator %d: leads %v in %d up to %d with %d appends open; role %+v", i, c.leads, c.epoch, c.next, len(c.open), *w.role.Load())
		}
	}
	w.check()
	return w
}

// simulate is runSim for simtest.
func simulate(seed uint64) simtest.Run {
	w := runSim(seed)
	return simtest.Run{Sim: w.sim, Counts: w.counts, Err: w.err}
}

// TestSimulation runs the actor between coordinators and a shard that loses,
// refuses and repeats, changes leaders within and between terms, and moves its
// partitions away and back, while any of the actors is killed. Invariants: a
// coordinator is given its partition's log without a gap; an append has one
// answer as long as the leadership lasts, and what is acknowledged is there; what
// was refused stands before everything asked for later; a leadership starts
// behind everything that was asked for before it; a coordinator that follows
// knows everything as soon as it is applied; a confirmed read sees
// everything acknowledged before; at rest the leader leads, knowing everything.
func TestSimulation(t *testing.T) {
	simtest.Seeds(t, 500, 40, simulate,
		"dropped", "silent", "election", "unhosted", "killed", "acknowledged", "refused", "resigned", "confirmed", "not confirmed", "restarted",
		"fed while following",
	)
}

// TestSimulationIsReproducible shows that a seed that fails can be run again.
func TestSimulationIsReproducible(t *testing.T) { simtest.Repeats(t, 20, simulate) }
