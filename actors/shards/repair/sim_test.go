package repair_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"chronik/actors/runtime"
	"chronik/actors/runtime/simtest"
	"chronik/actors/shards/repair"
	"chronik/wal/partlog"
)

var simMetrics = repair.NewMetrics(nil)

// world is a node's partitions, of which some are damaged.
type world struct {
	sim       *runtime.Sim
	repair    *runtime.Ref
	all       []repair.Target
	damaged   map[repair.Target]bool
	published []repair.Target
	alone     map[repair.Target]bool // nobody else has them
	mending   map[repair.Target]int
	verified  map[repair.Target]int
	hidden    map[repair.Target]bool // damaged, and nobody has noticed
	calm      bool
	counts    map[string]int
	err       error
}

func (w *world) failf(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *world) delay(most time.Duration) time.Duration {
	return time.Duration(1 + w.sim.Rand().Int64N(int64(most)))
}

func (w *world) list(set map[repair.Target]bool) []repair.Target {
	var out []repair.Target
	for _, t := range w.all {
		if set[t] {
			out = append(out, t)
		}
	}
	return out
}

func newWorld(seed uint64) *world {
	faults := runtime.SwarmFaults(seed)
	faults.DelayMax = min(faults.DelayMax, 50*time.Millisecond)
	w := &world{
		sim: runtime.NewSim(seed, runtime.SimOptions{
			Policy: runtime.Policy(seed % 3), Faults: faults,
			Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 20 * time.Millisecond},
		}),
		damaged: map[repair.Target]bool{}, alone: map[repair.Target]bool{}, mending: map[repair.Target]int{},
		verified: map[repair.Target]int{}, hidden: map[repair.Target]bool{}, counts: map[string]int{},
	}
	for i := range 6 {
		w.all = append(w.all, repair.Target{Shard: uint64(i%2) + 2, Partition: uint64(i) + 1})
	}
	w.repair = w.spawn("repair", func() runtime.Actor {
		return repair.New(repair.Options{
			Damaged: func() []repair.Target { return w.list(w.damaged) },
			Publish: func(d []repair.Target) { w.published = d },
			Repair:  w.mend, Run: w.run("mend"), Metrics: simMetrics,
		})
	})
	w.spawn("scrubber", func() runtime.Actor {
		return repair.NewScrubber(repair.ScrubOptions{
			Interval: 20 * time.Second, Partitions: func() []repair.Target { return w.all },
			Verify: w.verify, Run: w.run("verify"), Metrics: simMetrics,
			Fatal: func(err error) { w.failf("fatal: %v", err) },
		})
	})
	return w
}

func (w *world) spawn(name string, producer func() runtime.Actor) *runtime.Ref {
	ref, err := w.sim.System().Spawn(runtime.Props{Name: name, New: producer})
	if err != nil {
		panic(err)
	}
	return ref
}

// run lets a job take its time, as one event.
func (w *world) run(name string) func(func()) {
	return func(job func()) { w.sim.After(w.delay(2*time.Second), name, job) }
}

func (w *world) mend(ctx context.Context, t repair.Target) error {
	w.mending[t]++
	switch {
	case ctx.Err() != nil:
		w.counts["cancelled"]++
		return ctx.Err()
	case w.alone[t]:
		w.counts["alone"]++
		return repair.ErrNoOtherReplica
	case !w.calm && w.sim.Rand().IntN(3) == 0:
		w.counts["failed"]++
		return errors.New("injected")
	}
	delete(w.damaged, t)
	w.counts["mended"]++
	return nil
}

func (w *world) verify(ctx context.Context, t repair.Target) (partlog.Verified, error) {
	if ctx.Err() != nil {
		return partlog.Verified{}, ctx.Err()
	}
	w.verified[t]++
	if !w.calm && w.sim.Rand().IntN(8) == 0 {
		w.counts["unreadable"]++
		return partlog.Verified{}, errors.New("injected")
	}
	if !w.hidden[t] {
		return partlog.Verified{Bytes: 1}, nil
	}
	w.counts["scrubbed"]++
	w.damage(t)
	return partlog.Verified{Bytes: 1, Damage: &partlog.CorruptionError{}}, nil
}

// damage is the log's news.
func (w *world) damage(t repair.Target) {
	delete(w.hidden, t)
	w.damaged[t] = true
	w.repair.Send(repair.Found{})
}

func (w *world) chaos() {
	if w.calm {
		return
	}
	t := w.all[w.sim.Rand().IntN(len(w.all))]
	switch w.sim.Rand().IntN(4) {
	case 0:
		w.damage(t)
	case 1:
		w.hidden[t] = true
	case 2:
		w.alone[t] = !w.alone[t]
	}
	w.sim.After(w.delay(3*time.Second), "chaos", w.chaos)
}

func runSim(seed uint64) *world {
	w := newWorld(seed)
	w.sim.After(w.delay(time.Second), "chaos", w.chaos)
	w.sim.RunFor(90*time.Second, 40_000)
	w.calm = true
	w.sim.Quiesce()
	lonely := w.all[0]
	w.alone = map[repair.Target]bool{lonely: true}
	w.damage(lonely)
	seen := len(w.all)
	clear(w.verified)
	w.sim.RunUntil(200_000, func() bool { return len(w.damaged) == 1 && len(w.hidden) == 0 && len(w.verified) == seen })
	if got := w.list(w.damaged); !slices.Equal(got, []repair.Target{lonely}) || len(w.hidden) > 0 {
		w.failf("damaged is %v, hidden %v", got, w.hidden)
	}
	if len(w.verified) != seen {
		w.failf("verified in the end: %v", w.verified)
	}
	before := w.mending[lonely]
	w.sim.RunFor(5*time.Minute, 40_000)
	if n := w.mending[lonely] - before; n > 12 {
		w.failf("what nobody has was tried %d times in five minutes", n)
	}
	clear(w.alone)
	w.sim.RunUntil(40_000, func() bool { return len(w.damaged) == 0 && len(w.published) == 0 })
	if len(w.damaged) > 0 || len(w.published) > 0 {
		w.failf("in the end %v is damaged, %v published", w.damaged, w.published)
	}
	return w
}

// simulate is runSim for simtest.
func simulate(seed uint64) simtest.Run {
	w := runSim(seed)
	return simtest.Run{Sim: w.sim, Counts: w.counts, Err: w.err}
}

// TestSimulation damages partitions, in the open and hidden, while repairs fail,
// peers are missing and both actors are killed. At rest everything that can be
// mended is, the scrubber has met all partitions, what nobody has is tried again
// with growing pauses, and what is published is what is.
func TestSimulation(t *testing.T) {
	simtest.Seeds(t, 300, 40, simulate,
		"mended", "failed", "alone", "cancelled", "unreadable", "scrubbed", "killed",
	)
}

// TestSimulationIsReproducible shows that a seed that fails can be run again.
func TestSimulationIsReproducible(t *testing.T) { simtest.Repeats(t, 10, simulate) }
