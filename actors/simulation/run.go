package simulation

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
	"chronik/wal/partlog"
)

// Options configure a run. The zero value is usable.
type Options struct {
	// Nodes is the initial cluster size. Default 3.
	Nodes int
	// Chaos is how long, in virtual time, faults last. Default 2.5 s.
	Chaos time.Duration
	// MaxSteps bounds each phase of the run. Default 400,000.
	MaxSteps int
	// Trace receives a line for each decision. Default: none.
	Trace io.Writer
	// Logger receives the nodes' logs. Default: none.
	Logger zerolog.Logger
}

// EnsureDefaults replaces zero values by the defaults.
func (o *Options) EnsureDefaults() {
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.Chaos == 0 {
		o.Chaos = 2500 * time.Millisecond
	}
	if o.MaxSteps == 0 {
		o.MaxSteps = 400_000
	}
}

// Report summarizes a run.
type Report struct {
	Seed      uint64
	Steps     int
	Virtual   time.Duration
	TraceHash uint64
	// Counts holds the occurrences of each event, including faults and responses.
	Counts map[string]int
	// Met counts the events by the state in which they found a node, replica, shard or move.
	Met map[string]int
	// Faults is the total number of injected faults.
	Faults int
	// Checked is the number of replica records compared at the end.
	Checked int
}

// ErrViolation marks the error of a run that found a bug: a violated invariant, or a cluster that
// does not recover.
var ErrViolation = errors.New("simulation")

// Run runs one seed. The error describes the first violation, and the report covers the run up to
// that point.
func Run(seed uint64, opts Options) (Report, error) {
	opts.EnsureDefaults()
	w := newWorld(seed, opts)
	defer w.sim.Close()
	defer w.endTasks()
	begin := w.sim.Now()
	w.run()
	r := Report{
		Seed: seed, Steps: w.sim.Steps(), Virtual: w.sim.Now().Sub(begin), TraceHash: w.sim.TraceHash(),
		Counts: w.counts, Met: w.met, Checked: w.clients.ledger.checked,
	}
	in := w.sim.Injected()
	w.counts["message delayed"], w.counts["actor killed"] = in.Delayed, in.Killed
	for _, what := range []string{
		"power cut", "power cut of all", "node drained", "node removed", "isolation", "transfer", "slow disk", "message lost", "proposal dropped", "report lost",
		"stop", "new disk", "log lost", "checkpoints lost", "old copy", "bit flipped", "file lost", "file unreadable", "start without room", "removal refused",
		"other address", "disk nearly full", "clock set", "not ready", "disk full", "write refused", "long absence", "cleaner stalled", "move interrupted",
		"message delayed", "actor killed",
	} {
		r.Faults += w.counts[what]
	}
	if w.err != nil {
		return r, fmt.Errorf("%w: seed %d: step %d, %.3f s: %w\nevents of the run:\n%s", ErrViolation, seed, r.Steps, r.Virtual.Seconds(), w.err, strings.Join(w.story, "\n"))
	}
	return r, nil
}

func (w *world) run() {
	for _, n := range w.nodes {
		w.sim.After(w.delay(200*time.Millisecond), "boot", n.boot)
	}
	w.sim.After(300*time.Millisecond, "watch", w.watch)
	if w.weather.early {
		w.disturbFormation()
	}
	ready := false
	w.clients.admin.prepare(func() { ready = true })
	if !w.until("the topics exist", func() bool { return ready }) {
		return
	}
	w.clients.start()
	w.sim.After(w.delay(500*time.Millisecond), "chaos", w.chaos)
	if at := slices.IndexFunc(faults, func(f fault) bool { return f.name == w.weather.ambush.event }); at >= 0 {
		w.lurk(&faults[at])
	}
	if w.weather.operate || w.weather.memory {
		w.operator.begin(w)
	}
	end := w.sim.Now().Add(w.opts.Chaos)
	w.until("the fault phase ends", func() bool { return !w.sim.Now().Before(end) })
	w.heal()
}

// until runs the simulation until cond holds, and fails the run if it never does.
func (w *world) until(what string, cond func() bool) bool {
	ok := w.err != nil || w.sim.RunUntil(w.opts.MaxSteps, func() bool {
		w.wake()
		return w.err != nil || cond()
	})
	if !ok {
		w.failf("condition %q was not reached: %s", what, w.status())
	}
	return w.err == nil
}

// soon is like until with a deadline. It checks cond every 100 ms of virtual time.
func (w *world) soon(what string, within time.Duration, cond func() bool) bool {
	end, next := w.sim.Now().Add(within), w.sim.Now()
	done := false
	return w.until(what, func() bool {
		if now := w.sim.Now(); !done && !now.Before(next) {
			if next, done = now.Add(100*time.Millisecond), cond(); !done && now.After(end) {
				w.failf("condition %q was not reached within %v: %s", what, within, w.status())
			}
		}
		return done
	})
}

// status returns why the cluster has not recovered.
func (w *world) status() string {
	if w.over {
		return ""
	}
	if reason := w.serves(); w.operator.busy {
		return w.waiting + "; " + reason
	} else if reason != "" {
		return reason
	}
	if reason := w.clients.subscribers.unstable(); reason != "" {
		return reason
	}
	for _, s := range w.clients.streams {
		if !s.ended && len(s.queue) > 0 && s.told != nil {
			return fmt.Sprintf("%s received %s for record %d", s.name, s.told.Message, s.queue[0].first)
		}
	}
	for _, k := range w.clients.consumers {
		if n, at := k.behind(); n != nil {
			return fmt.Sprintf("%s has read up to %d of %d on %s (last request to %s, waiting %t)", k.name, k.next, at, n.name, k.at, k.asleep)
		}
	}
	for _, k := range w.clients.consumers {
		if w.clients.last && (!k.asleep || !k.calm) {
			return fmt.Sprintf("%s is not waiting at %s; last error %v, last epoch %d", k.name, k.at, k.told, k.epoch)
		}
	}
	if reason := w.uneven(); reason != "" {
		return reason
	}
	if h := w.hangs(); h != nil {
		return h.String() + "\n" + w.clients.txns.storyOf(h)
	}
	if found := w.findings(); len(found) > 0 {
		return "the doctor reports: " + found[0].Problem
	}
	return w.untidy()
}

// leadsWithin is the time after the last fault and change within which every partition must have a
// serving leader and every node must be back.
const leadsWithin = 15 * time.Second

// heal ends all faults. The cluster must recover, answer all requests, accept new records and hold
// everything that it acknowledged.
func (w *world) heal() {
	if w.err != nil {
		return
	}
	c := w.clients
	w.calm, w.stopped = true, true
	w.sim.Quiesce()
	clear(w.cuts)
	for _, n := range w.nodes {
		n.clock.Off = 0
		n.healDisk()
		if n != w.operator.mending {
			n.boot()
		}
	}
	w.happens("faults end", nil, "")
	if !w.until("the operator is done", func() bool { return !w.operator.busy }) ||
		!w.soon("every shard has a leader that serves", leadsWithin, func() bool { return w.serves() == "" }) ||
		!c.subscribers.settle() ||
		!c.keyed.runDrill() ||
		!w.until("every producer is done", c.settled) ||
		!w.until("every transaction is done, and what is committed is copied", c.transacted) ||
		!w.stable() ||
		!w.until("every operation is answered", func() bool { return c.open() == 0 }) {
		return
	}
	if w.weather.siege > 0 && len(w.members()) >= 3 && !w.besiege() {
		return
	}
	if len(w.members()) < 3 && !w.trial() {
		return
	}
	// From here on, some messages are delayed, which exposes lost wake-ups.
	w.sim.SetFaults(runtime.SimFaults{LocalDelay: 0.2, DelayMax: 30 * time.Millisecond})
	c.last = true
	if !w.until("every fetch waits", func() bool { return c.waiting() }) {
		return
	}
	for _, s := range c.streams {
		if !s.ended {
			s.rounds = 8
			if s.idle {
				s.idle = false
				w.sim.Go(s.name, s.turn)
			}
		}
	}
	if w.groupsGetOn() && w.until("new records are acknowledged", c.settled) && w.until("waiting fetches are woken", c.consumed) && w.quiet() &&
		w.soon("no resources are leaked", findingWithin, func() bool { return w.untidy() == "" }) && w.until("all replicas are caught up", w.level) {
		w.compare()
		w.stopAll()
	}
}

// groupsGetOn checks that each group can commit and fetch offsets.
func (w *world) groupsGetOn() bool {
	done := 0
	for _, k := range w.clients.committers {
		k.commits, k.reads = 0, 0
		var again func()
		again = func() {
			if k.commits > 0 && k.reads > 0 {
				done++
				return
			}
			k.commit(func() { k.read(again) })
		}
		w.sim.Go(k.name, again)
	}
	return w.until("groups commit and read", func() bool { return done == len(w.clients.committers) })
}

// quiet waits until the doctor has no findings.
func (w *world) quiet() bool {
	return w.soon("the doctor finds nothing", findingWithin, func() bool { return len(w.findings()) == 0 })
}

// serves returns why the cluster is not fully available, or "". Every shard must have a leader that
// is ready for all its partitions, and every node must serve.
func (w *world) serves() string {
	image := w.image()
	if image == nil {
		return "the metadata shard has no leader"
	}
	if moves := image.Moves(); len(moves) > 0 {
		return fmt.Sprintf("partition %d moves from shard %d to shard %d", moves[0].Partition, moves[0].From, moves[0].To)
	}
	for _, s := range image.Shards() {
		l := w.leaderOf(s.ID)
		if l == nil || l.Image.Load() == nil {
			return fmt.Sprintf("shard %d has no leader", s.ID)
		}
		if s.ID == metaShard {
			continue
		}
		for id := range s.Partitions() {
			if h := l.Table.Get(id); h == nil || !h.IsOpen() || !h.Role.Load().Ready {
				return fmt.Sprintf("shard %d: %s does not serve partition %d", s.ID, l.name, id)
			}
		}
		if s.NumClosing() > 0 {
			return fmt.Sprintf("shard %d has %d partitions to close", s.ID, s.NumClosing())
		}
	}
	all := w.members()
	for _, n := range all {
		if n.serves() && (n.stopping || n.Image.Load().LiveBrokers() < len(all)) {
			return n.name + " is stopping, or sees brokers that are not live"
		}
	}
	return w.strangers(image)
}

// settled reports whether all producers are done.
func (c *clients) settled() bool {
	for _, s := range c.streams {
		if !s.ended && (len(s.queue) > 0 || s.open > 0 || s.rounds > 0) {
			return false
		}
	}
	return true
}

// waiting reports whether all consumers have read everything and wait without a timer.
func (c *clients) waiting() bool {
	for _, k := range c.consumers {
		if !k.asleep || !k.calm {
			return false
		}
	}
	return c.consumed()
}

// consumed reports whether all consumers have read everything.
func (c *clients) consumed() bool {
	for _, k := range c.consumers {
		if n, _ := k.behind(); n != nil {
			return false
		}
	}
	return true
}

// behind returns the leader and high watermark of the consumer's partition, if there is more to
// read.
func (k *consumer) behind() (*node, int64) {
	for _, n := range k.c.w.members() {
		if _, l, e := n.find(k.topic, k.index); e == nil && k.next < l.View().HighWatermark() {
			return n, l.View().HighWatermark()
		}
	}
	return nil, 0
}

// image returns the metadata leader's image, or nil if there is no leader.
func (w *world) image() *metafsm.Image {
	if l := w.leaderOf(metaShard); l != nil {
		return l.Image.Load()
	}
	return nil
}

// level reports whether Raft membership matches the metadata and all replicas have applied their
// leader's whole log.
func (w *world) level() bool { return w.uneven() == "" }

// uneven returns why level is false, or "".
func (w *world) uneven() string {
	image := w.image()
	if image == nil || image.Shard(metaShard) == nil {
		return "the metadata shard has no leader"
	}
	for _, s := range image.Shards() {
		l := w.leaderOf(s.ID)
		if l == nil {
			return fmt.Sprintf("shard %d has no leader", s.ID)
		}
		lead := l.peer(s.ID)
		last := lead.disk.last()
		for _, r := range s.Replicas {
			p := w.groups[s.ID].replica(r.ReplicaID)
			if p == nil || r.Role == metafsm.Leaving || lead.members.votes(p.id) != (r.Role == metafsm.Voter) ||
				p.applied != last || p.disk.synced != last || p.staging {
				what := fmt.Sprintf("shard %d: replica %d on node %d, of role %v,", s.ID, r.ReplicaID, r.NodeID, r.Role)
				if p == nil {
					return what + " never started"
				}
				return fmt.Sprintf("%s holds %d of %d entries, %d applied; it runs: %t, votes: %t", what, p.disk.synced, last, p.applied, p.running, lead.members.votes(p.id))
			}
		}
	}
	return ""
}

// compare checks every partition.
func (w *world) compare() {
	image := w.image()
	found := make(map[uint64]int64)
	for _, t := range image.SortedTopics() {
		for i := range t.Partitions {
			part := &t.Partitions[i]
			var views []*partlog.View
			for _, r := range image.Shard(part.Shard).Replicas {
				n := w.groups[part.Shard].replica(r.ReplicaID).n
				l := n.Shards.Replica(part.Shard).Log(part.ID)
				if l == nil {
					w.failf("%s/%d: %s has no log", t.Name, i, n.name)
					return
				}
				views = append(views, l.View())
				w.clients.admin.checkStart(t.Name, part.Index, l.View())
			}
			if t.Internal || t.Name == topicReborn || strings.HasPrefix(t.Name, topicPassing) {
				continue
			}
			switch p := (place{t.Name, part.Index}); t.Name {
			case topicInput, topicCopies:
				w.clients.txns.check(p, views, found)
			case topicChangelog, topicJournal:
				w.clients.keyed.checkFinal(p, views)
			case topicTable:
				w.clients.ledger.checkTable(p, views)
			default:
				w.clients.ledger.check(p, views)
			}
		}
	}
	for _, n := range w.members() {
		w.clients.configurer.check(n)
	}
	w.clients.txns.checkWhole(found)
	w.clients.keyed.checkAcks()
}
