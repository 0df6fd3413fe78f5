package simulation

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"chronik/actors/control/metadata"
	"chronik/cluster/metafsm"
)

// drill runs after the random faults, with the keyed workload alone. Random faults are too short for
// replicas to differ by an expired tombstone. A drill keeps one replica behind until the others have
// removed tombstones, and then mixes the two states by a snapshot, a repair or a move.
type drill struct {
	*keyed
	h      *history // of topicChangelog
	behind *node
}

// compactsWithin is how long compaction may take to remove obsolete records while producers write.
const compactsWithin = 20 * time.Second

// runDrill runs the drill of a run that has the keyed workload. It returns false after a violation.
func (k *keyed) runDrill() bool {
	w := k.w
	if len(k.histories) == 0 {
		return true
	}
	idle := func() bool { return k.running == 0 }
	if !w.until("the keyed workload stops", idle) {
		return false
	}
	k.drilling = true
	k.start()
	w.begin(nil, "drill", 0, func() {
		d := &drill{keyed: k, h: k.histories[0]}
		if len(w.members()) >= 3 {
			d.diverge()
		}
		d.awaitCompaction(k.histories...)
		k.drilling = false
	})
	return w.until("the drill ends", idle)
}

// await waits for a condition that must hold within a time. cond returns why it does not, or "".
func (d *drill) await(what string, within time.Duration, cond func() string) {
	end := d.w.sim.Now().Add(within)
	for why := cond(); why != ""; why = cond() {
		if d.w.sim.Now().After(end) {
			d.w.failf("%s takes more than %v: %s", what, within, why)
		}
		d.w.sleep(150 * time.Millisecond)
	}
}

// awaitRecovery waits until all nodes serve and all shards have their voters.
func (d *drill) awaitRecovery() {
	d.await("recovery", leadsWithin, func() string {
		if why := d.w.serves(); why != "" || d.w.redundant() {
			return why
		}
		return "a shard lacks a voter"
	})
	d.checkReplicas(false)
}

// awaitCompaction requires that the running replicas remove everything that is obsolete now.
func (d *drill) awaitCompaction(histories ...*history) {
	ends := make([]int64, len(histories))
	for i, h := range histories {
		ends[i] = h.end()
	}
	for i, h := range histories {
		d.await("compaction", compactsWithin, func() string { return h.uncompacted(ends[i]) })
	}
	d.checkReplicas(false)
}

// partition returns the changelog's partition in the present metadata.
func (d *drill) partition() *metafsm.Partition {
	_, t := d.w.clients.present(topicChangelog)
	return &t.Partitions[0]
}

// voter returns a random node that votes in a shard, but not the one that is behind.
func (d *drill) voter(shard uint64) *node {
	nodes := slices.DeleteFunc(d.w.members(), func(n *node) bool { return n == d.behind || !n.votesIn(shard) })
	return nodes[d.w.rng.IntN(len(nodes))]
}

func (n *node) votesIn(shard uint64) bool {
	return n.up && n.peer(shard) != nil && n.peer(shard).members.votes(n.peer(shard).id)
}

// diverge leaves one replica behind, has the others compact, and brings it back.
func (d *drill) diverge() {
	w, plan := d.w, d.w.weather.drill
	d.awaitRecovery()
	shard := d.partition().Shard
	d.behind = d.voter(shard)
	d.behind.lagging = true
	w.sleep(300*time.Millisecond + w.delay(500*time.Millisecond)) // it collects values and checkpoints them
	if plan.absent {
		w.groups[shard].retains = !plan.snapshot
		w.happens("long absence", d.behind, fmt.Sprintf("%+v", plan))
		d.behind.crash()
	} else {
		w.happens("cleaner stalled", d.behind, fmt.Sprintf("%+v", plan))
	}
	d.deleteKeys(d.h)
	d.awaitCompaction(d.h)
	w.happens("compacted without a replica", d.behind, "")
	if plan.suspend {
		d.configure(metafsm.Override{Key: dirtyRatio, Value: "1"})
	}
	if plan.absent {
		d.bringBack(shard)
	}
	d.awaitRecovery()
	switch plan.then {
	case thenNothing:
	case thenMove:
		d.move()
	case thenRepair:
		d.repair(d.voter(shard), d.behind)
	case thenRepairStale:
		d.repair(d.behind, d.voter(shard))
	}
	d.behind.lagging, w.groups[shard].retains = false, false
	d.awaitRecovery()
	d.configure(d.h.overrides()...)
}

// configure changes the changelog's configuration.
func (d *drill) configure(set ...metafsm.Override) {
	d.w.happens("topic configured", nil, fmt.Sprint(set))
	d.propose(func(t *metafsm.Topic) metafsm.Command {
		return &metafsm.SetTopicConfig{Topic: t.Name, ID: t.ID, Set: set}
	})
}

// propose repeats a metadata command for the changelog until it is applied.
func (d *drill) propose(command func(*metafsm.Topic) metafsm.Command) {
	d.await("a metadata change", leadsWithin, func() string {
		n, t := d.w.clients.present(topicChangelog)
		reply, ok := d.w.clients.call("drill", n, time.Second, func(reply func(any)) {
			n.Client().Go(command(t), func(r metadata.Reply) { reply(r) })
		}).(metadata.Reply)
		if !ok || reply.Err != nil {
			return fmt.Sprint("it is not applied: ", reply.Err)
		}
		return ""
	})
}

// bringBack starts the absent node. The leader from which it catches up may just have been repaired.
func (d *drill) bringBack(shard uint64) {
	w := d.w
	leader := d.voter(shard)
	if w.weather.drill.repairLeader {
		d.repair(leader, nil)
	}
	d.lead(leader, shard, func() bool { return true })
	w.happens("node returns", d.behind, "from "+leader.name)
	d.behind.boot()
	end := d.h.end()
	d.lead(leader, shard, func() bool {
		v := d.behind.fetchView(topicChangelog)
		return v != nil && v.HighWatermark() >= end
	})
	d.checkReplicas(false)
}

// lead makes a node the leader of a shard, and keeps it so until cond holds. It stops trying after 3 s.
func (d *drill) lead(n *node, shard uint64, cond func() bool) {
	d.w.await(context.Background(), 3*time.Second, func() bool {
		if d.w.leaderOf(shard) != n && n.votesIn(shard) {
			d.w.groups[shard].elect(n.peer(shard))
		}
		return d.w.leaderOf(shard) == n && cond()
	})
}

// repair corrupts a segment of the changelog on a node and waits until the node has repaired it. If
// source is not nil, only that peer sends records. It may stop doing so after some requests; the node
// then loses its power, and any peer completes the repair.
func (d *drill) repair(n, source *node) {
	w, dir := d.w, fmt.Sprint("p", d.partition().ID)
	scrub := func() {
		n.boot()
		w.await(context.Background(), leadsWithin, n.serves)
		w.sleep(1200 * time.Millisecond) // the scrubber reads all files
	}
	n.crash()
	matches := 0
	n.rotOneOf(func(file string) bool { // an early segment, which an interrupted repair has already replaced
		if path.Ext(file) != ".log" || path.Base(path.Dir(file)) != dir {
			return false
		}
		matches++
		return matches == 1 || w.rng.IntN(8) == 0
	})
	if n.rotten != nil && source != nil {
		n.rotten.source = source
		if w.rng.IntN(4) > 0 {
			n.rotten.help = 1 + w.rng.IntN(8)
			scrub()
			w.happens("repair interrupted", n, "")
			n.crash()
			n.rotten.help, n.rotten.source = -1, nil
		}
	}
	scrub()
	d.await("a repair", leadsWithin, func() string {
		if !n.serves() || len(n.Integrity.Offline()) > 0 {
			return n.name + " does not serve all of its partitions" + n.excuse()
		}
		return ""
	})
	n.mended()
	d.checkReplicas(false)
}

// move moves the changelog to another shard. The node that is behind begins the copy, and another one
// completes it.
func (d *drill) move() {
	w, n := d.w, d.behind
	from := d.partition()
	var targets []uint64
	for _, s := range w.image().Shards() {
		if s.Kind == w.image().Shard(from.Shard).Kind && s.ID != from.Shard && n.votesIn(s.ID) {
			targets = append(targets, s.ID)
		}
	}
	if len(targets) == 0 {
		return
	}
	to := targets[w.rng.IntN(len(targets))]
	successor := d.voter(to)
	d.lead(n, to, func() bool { return true })
	w.happens("partition moves", nil, fmt.Sprintf("%s/0 to shard %d", topicChangelog, to))
	n.after(0, "drill", func() {
		n.Client().Go(&metafsm.BeginMove{Partition: from.ID, To: to, EpochBase: from.EpochBase}, func(metadata.Reply) {})
	})
	for range 1000 {
		w.sleep(time.Millisecond)
		m, target := n.Image.Load().Move(from.ID), n.Shards.Replica(to)
		if m != nil && target != nil && target.Holding(m.NewID).End > d.h.trimmed {
			d.interrupt(successor, to)
			return
		}
	}
}

// interrupt takes the leadership of a shard from the node that is behind.
func (d *drill) interrupt(successor *node, shard uint64) {
	w := d.w
	w.happens("move interrupted", d.behind, "")
	if w.rng.IntN(2) == 0 {
		d.behind.crash()
	}
	d.lead(successor, shard, func() bool { return w.image() != nil && len(w.image().Moves()) == 0 })
	d.behind.boot()
}
