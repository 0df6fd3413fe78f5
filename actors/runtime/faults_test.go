package runtime

import (
	"context"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
)

// armNamed arms a fault on the actors whose names match a pattern.
func (f *Faults) armNamed(pattern string, fault Fault) (FaultStatus, error) {
	return f.Arm(pattern, func(name string) bool {
		matches, _ := path.Match(pattern, name)
		return matches
	}, fault)
}

// arm arms a fault or fails the test.
func arm(t *testing.T, s *System, pattern string, f Fault) FaultStatus {
	t.Helper()
	st, err := s.Faults().armNamed(pattern, f)
	require.NoError(t, err)
	return st
}

// faultRun is a system in a quiet simulation with one actor that records ids.
type faultRun struct {
	sim *Sim
	sys *System
	ref *Ref
	got []int
}

func newFaultRun(t *testing.T) *faultRun {
	f := &faultRun{sim: NewSim(1, SimOptions{Policy: FIFO, MaxBatch: 100, TimerRace: -1, Supervision: Supervision{Jitter: -1, MaxFailures: 10}})}
	f.sys = f.sim.System()
	f.ref = spawn(t, f.sys, "sink/0", &actorFunc{receive: func(_ *Context, msg any) { f.got = append(f.got, msg.(*request).id) }})
	return f
}

func (f *faultRun) send(class Class, ids ...int) []*request {
	var out []*request
	for _, id := range ids {
		q := &request{id: id, class: class}
		out = append(out, q)
		f.ref.Send(q)
	}
	return out
}

// Goal: each message fault does what it says to its class, leaves the other
// classes alone, and loses nothing it should not.
func TestMessageFaults(t *testing.T) {
	t.Run("drop", func(t *testing.T) {
		f := newFaultRun(t)
		st := arm(t, f.sys, "sink/*", Fault{Kind: FaultDrop, Count: 1})
		require.Equal(t, []string{"sink/0"}, st.Actors)
		reqs := f.send(Net, 1, 2)
		f.send(Local, 3)
		f.send(Reliable, 4)
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, []int{2, 3, 4}, f.got)
		require.ErrorIs(t, reqs[0].failure(), ErrInjected)
		require.EqualValues(t, 1, f.sys.Faults().List()[0].Injected)
	})
	t.Run("duplicate", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultDuplicate})
		f.send(Net, 1)
		f.send(Local, 2)
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, []int{1, 1, 2}, f.got)
	})
	t.Run("duplicate of what cannot be cloned is refused", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultDuplicate})
		var twice int
		r := f.ref
		r.life.actor = &actorFunc{}
		other := spawn(t, f.sys, "other", &actorFunc{receive: func(*Context, any) { twice++ }})
		arm(t, f.sys, "other", Fault{Kind: FaultDuplicate})
		other.Send(&netOnly{})
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, 1, twice)
		require.EqualValues(t, 1, f.sys.Faults().List()[1].Refused)
	})
	t.Run("reorder", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultReorder, Count: 1})
		f.send(Net, 1, 2, 3)
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, []int{2, 1, 3}, f.got)
	})
	t.Run("reorder without a second message", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultReorder, Delay: time.Second})
		f.send(Net, 1)
		f.sim.RunFor(999*time.Millisecond, 1000)
		require.Empty(t, f.got)
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, []int{1}, f.got)
	})
	t.Run("delay of net messages lets others pass", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultDelay, Class: Net, Count: 1})
		f.send(Net, 1, 2)
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, []int{2, 1}, f.got)
	})
	t.Run("delay of local messages keeps the order", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultDelay, Count: 1, Delay: time.Second})
		f.send(Local, 1, 2)
		f.sim.RunFor(500*time.Millisecond, 1000)
		require.Empty(t, f.got)
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, []int{1, 2}, f.got)
	})
	t.Run("clear releases what is held", func(t *testing.T) {
		f := newFaultRun(t)
		st := arm(t, f.sys, "sink/0", Fault{Kind: FaultDelay, Class: Net, Delay: time.Minute, Duration: time.Hour})
		f.send(Net, 1, 2)
		require.True(t, f.sys.Faults().Clear(st.ID))
		require.False(t, f.sys.Faults().Clear(st.ID))
		f.sim.Run(1000)
		require.Equal(t, []int{1, 2}, f.got)
		require.Empty(t, f.sys.Faults().List())
	})
}

type netOnly struct{}

func (*netOnly) MessageClass() Class { return Net }

// Goal: faults on the actor: a kill loses no message, a stall and slowness only cost time.
func TestActorFaults(t *testing.T) {
	t.Run("kill", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultKill, Count: 3})
		f.send(Local, 1, 2, 3)
		f.sim.RunFor(time.Minute/2, 1000)
		require.Equal(t, []int{1, 2, 3}, f.got)
		require.EqualValues(t, 3, f.ref.class.restarts.Load())
	})
	t.Run("stall", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultStall, Count: 1, Delay: time.Second})
		f.send(Local, 1, 2)
		f.sim.RunFor(999*time.Millisecond, 1000)
		require.Empty(t, f.got)
		f.sim.RunFor(2*time.Millisecond, 1000)
		require.Equal(t, []int{1, 2}, f.got)
	})
	t.Run("a stall does not stop a stop", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultStall, Count: 1, Delay: time.Minute})
		q := f.send(Local, 1)
		f.sim.RunFor(time.Second, 1000)
		f.ref.Stop()
		f.sim.RunFor(time.Second, 1000)
		require.ErrorIs(t, q[0].failure(), ErrStopped)
	})
	t.Run("slow", func(t *testing.T) {
		f := newFaultRun(t)
		arm(t, f.sys, "sink/0", Fault{Kind: FaultSlow, Delay: time.Second})
		f.send(Local, 1, 2, 3)
		f.sim.RunFor(1500*time.Millisecond, 1000)
		require.Equal(t, []int{1, 2}, f.got)
		f.sim.RunFor(time.Second, 1000)
		require.Equal(t, []int{1, 2, 3}, f.got)
	})
}

// Goal: clearing a fault ends at once what it does, in whatever state it is.
func TestClearEndsFaultsAtOnce(t *testing.T) {
	for _, kind := range []FaultKind{FaultStall, FaultSlow, FaultDelay} {
		f := newFaultRun(t)
		st := arm(t, f.sys, "sink/0", Fault{Kind: kind, Delay: time.Minute})
		f.send(Local, 1, 2, 3)
		f.sim.RunFor(time.Second, 1000)
		require.Less(t, len(f.got), 3, kind)
		require.True(t, f.sys.Faults().Clear(st.ID))
		f.send(Local, 4)
		f.sim.RunFor(time.Millisecond, 1000)
		require.Equal(t, []int{1, 2, 3, 4}, f.got, kind)
		require.Empty(t, f.ref.box.hook.Load().faults)
	}
}

// Goal: a mailbox that two faults keep waiting waits until both let go.
func TestStallsAddUp(t *testing.T) {
	f := newFaultRun(t)
	first := arm(t, f.sys, "sink/0", Fault{Kind: FaultDelay, Class: Local, Delay: time.Second})
	second := arm(t, f.sys, "sink/0", Fault{Kind: FaultDelay, Class: Local, Delay: 10 * time.Second})
	f.send(Local, 1)
	f.sim.RunFor(2*time.Second, 1000)
	require.Empty(t, f.got)
	f.sys.Faults().Clear(first.ID)
	f.sim.RunFor(time.Second, 1000)
	require.Empty(t, f.got)
	f.sys.Faults().Clear(second.ID)
	f.sim.RunFor(time.Second, 1000)
	require.Equal(t, []int{1}, f.got)
}

// Goal: a restart replaces the instance between two messages, lets go of what the
// old one held, loses nothing, and is no failure however often it happens.
func TestRestartFault(t *testing.T) {
	f := newFaultRun(t)
	started, abandoned := 0, 0
	var got []int
	ref := spawn(t, f.sys, "other", &actorFunc{
		started: func(*Context) { started++ },
		receive: func(_ *Context, msg any) { got = append(got, msg.(*request).id) },
		abandon: func(_ *Context, err error) { abandoned++; require.ErrorIs(t, err, errRestarted) },
	})
	arm(t, f.sys, "other", Fault{Kind: FaultRestart, Count: 50})
	for id := range 100 {
		ref.Send(&request{id: id})
		f.sim.RunFor(time.Millisecond, 1000)
	}
	require.Len(t, got, 100)
	require.IsIncreasing(t, got)
	require.Equal(t, 51, started)
	require.Equal(t, 50, abandoned)
	require.NoError(t, ref.Err())
}

// Goal: kills on purpose never add up to a give-up, however many they are.
func TestKillFaultNeverGivesUp(t *testing.T) {
	f := newFaultRun(t)
	arm(t, f.sys, "sink/0", Fault{Kind: FaultKill, Count: 30, Duration: time.Hour})
	f.send(Local, 1, 2, 3)
	f.sim.Run(10_000)
	require.Equal(t, []int{1, 2, 3}, f.got)
	require.NoError(t, f.ref.Err())
	require.EqualValues(t, 30, f.ref.class.restarts.Load())
}

// Goal: the actor that injects faults is hit by none, whatever the pattern.
func TestExemptActor(t *testing.T) {
	f := newFaultRun(t)
	f.sys.Faults().Exempt("sink/0")
	_, err := f.sys.Faults().armNamed("sink/*", Fault{Kind: FaultDrop})
	require.ErrorIs(t, err, ErrNotFound)
}

// Goal: a cleared worker stall gives the worker back at once.
func TestClearEndsWorkerStall(t *testing.T) {
	s := NewSystem(Options{Workers: 1, Seed: 1})
	t.Cleanup(func() { require.NoError(t, s.Shutdown(context.Background())) })
	got := make(chan struct{}, 1)
	ref := spawn(t, s, "sink/0", &actorFunc{receive: func(*Context, any) { got <- struct{}{} }})
	st := arm(t, s, "sink/0", Fault{Kind: FaultWorkerStall, Delay: time.Minute})
	ref.Send(&request{})
	eventually(t, "the stall", func() bool { return s.Faults().List()[0].Injected == 1 })
	s.Faults().Clear(st.ID)
	select {
	case <-got:
	case <-time.After(50 * time.Second):
		t.Fatal("the worker is still stalled")
	}
}

// Goal: what a class forbids is refused with the reason, and so is nonsense.
func TestFaultRefusals(t *testing.T) {
	f := newFaultRun(t)
	for _, kind := range []FaultKind{FaultDrop, FaultDuplicate, FaultReorder} {
		_, err := f.sys.Faults().armNamed("sink/0", Fault{Kind: kind, Class: Reliable})
		require.ErrorIs(t, err, ErrForbidden)
		require.ErrorContains(t, err, kind.String()+" of reliable messages")
	}
	_, err := f.sys.Faults().armNamed("nobody", Fault{Kind: FaultDrop})
	require.ErrorIs(t, err, ErrNotFound)
	for _, bad := range []Fault{
		{Kind: 99},
		{Kind: FaultStall, Class: 9},
		{Kind: FaultDrop, Probability: 2},
		{Kind: FaultStall, Delay: -1},
		{Kind: FaultStall, Duration: 2 * faultDurationMax},
	} {
		_, err := f.sys.Faults().armNamed("sink/0", bad)
		require.Error(t, err, "%+v", bad)
	}
}

// Goal: a fault ends by itself, and covers actors spawned while it is armed.
func TestFaultDurationAndLateSpawn(t *testing.T) {
	f := newFaultRun(t)
	arm(t, f.sys, "sink/*", Fault{Kind: FaultDrop, Duration: time.Second})
	var got int
	late := spawn(t, f.sys, "sink/1", &actorFunc{receive: func(*Context, any) { got++ }})
	f.sim.RunFor(time.Millisecond, 1000)
	require.Equal(t, []string{"sink/0", "sink/1"}, f.sys.Faults().List()[0].Actors)
	q := &request{class: Net}
	late.Send(q)
	f.sim.RunFor(time.Second, 1000)
	require.ErrorIs(t, q.failure(), ErrInjected)
	require.Empty(t, f.sys.Faults().List())
	late.Send(&request{class: Net})
	f.sim.Run(1000)
	require.Equal(t, 1, got)
}

// Goal: on a live node under kills, stalls, delays, reorders, duplicates and
// drops, every message is received or failed, and only chaos explains the count.
func TestLiveChaosLosesNothing(t *testing.T) {
	var log syncBuffer
	s := testSystem(t, Options{
		Workers: 4, MaxBatch: 16, Logger: zerolog.New(&log),
		Supervision: Supervision{MaxFailures: 1 << 20, BackoffMin: time.Microsecond, BackoffMax: time.Millisecond},
	})
	const actors, each = 4, 4000
	var received, dropped atomic.Int64
	var refs []*Ref
	for _, name := range []string{"a/0", "a/1", "a/2", "a/3"} {
		refs = append(refs, spawn(t, s, name, &actorFunc{receive: func(*Context, any) { received.Add(1) }}))
	}
	p := 0.005
	for i, kind := range []FaultKind{FaultKill, FaultStall, FaultReorder, FaultDelay, FaultDuplicate, FaultDrop} {
		f := Fault{Kind: kind, Class: Net, Probability: p, Delay: 200 * time.Microsecond, Seed: uint64(i)}
		if kind == FaultKill || kind == FaultStall {
			f.Probability, f.Class = 0.05, Local
		}
		arm(t, s, "a/*", f)
	}
	var wg sync.WaitGroup
	for i := range actors {
		wg.Go(func() {
			for n := range each {
				refs[(i+n)%actors].Send(&chaosMsg{dropped: &dropped})
			}
		})
	}
	wg.Wait()
	var injected [faultKinds]uint64
	for _, st := range s.Faults().List() {
		injected[st.Fault.Kind] = st.Injected
	}
	s.Faults().ClearAll()
	want := int64(actors*each) + int64(injected[FaultDuplicate]) - dropped.Load()
	eventually(t, "every message", func() bool { return received.Load() == want })
	require.EqualValues(t, injected[FaultDrop], dropped.Load())
	t.Logf("injected: %v", injected)
	for _, k := range []FaultKind{FaultReorder, FaultDelay, FaultDuplicate, FaultDrop} {
		require.NotZero(t, injected[k], k)
	}
	require.Contains(t, log.String(), `"message":"fault injected"`)
	require.Contains(t, log.String(), `"seed":5`)
	require.Nil(t, refs[0].box.hook.Load(), "disarmed means no hook")
}

type chaosMsg struct{ dropped *atomic.Int64 }

func (*chaosMsg) MessageClass() Class { return Net }
func (m *chaosMsg) CloneMessage() any { return &chaosMsg{m.dropped} }
func (m *chaosMsg) Fail(error)        { m.dropped.Add(1) }

// Goal: the watchdog reports an actor that sits in a turn and one whose messages
// wait, once each, with a stack; readiness fails meanwhile and recovers. Method: it looks
// when they are known to be stuck, and by itself in the end.
func TestWatchdog(t *testing.T) {
	stuck, over := make(chan Stuck, 10), make(chan *Ref, 10)
	s := testSystem(t, Options{Workers: 2, Watchdog: WatchdogOptions{
		Interval: -1, StuckAfter: time.Nanosecond,
		OnStuck:     func(st Stuck) { stuck <- st },
		OnRecovered: func(r *Ref) { over <- r },
	}})
	s.watchdog.scan()
	require.NoError(t, s.Healthy())
	release, entered := make(chan struct{}), make(chan struct{})
	spawn(t, s, "busy", &actorFunc{receive: func(*Context, any) {
		close(entered)
		blockHere(release)
	}}).Send(tick{})
	wait(t, entered, "the turn")
	s.watchdog.scan()
	s.watchdog.scan()
	st := wait(t, stuck, "the busy actor")
	require.Equal(t, "busy", st.Ref.Name())
	require.Positive(t, st.Busy)
	require.Contains(t, string(st.Stack), "blockHere")
	require.ErrorContains(t, s.Healthy(), "busy")
	held := spawn(t, s, "held", &actorFunc{})
	arm(t, s, "held", Fault{Kind: FaultStall, Delay: time.Minute})
	held.Send(tick{})
	eventually(t, "the stall", func() bool { return held.box.cause(false) == Injected })
	s.watchdog.scan()
	st = wait(t, stuck, "the stalled actor")
	require.Equal(t, "held", st.Ref.Name())
	require.Positive(t, st.Waited)
	require.Equal(t, 1, st.Depth)
	held.Stop()
	wait(t, held.Done(), "the stop")
	eventually(t, "the end of the turn in which it stopped", func() bool {
		s.watchdog.scan()
		return len(over) > 0
	})
	require.Equal(t, held, wait(t, over, "the end of the stalled actor"))
	s.watchdog.opts.Interval = time.Millisecond
	s.watchdog.start()
	close(release)
	wait(t, over, "the end of the turn")
	eventually(t, "readiness", func() bool { return s.Healthy() == nil })
	require.Empty(t, stuck)
}

// Goal: the metrics of a class add up, with valid names and without a label per actor.
func TestMetrics(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	s := testSystem(t, Options{Registerer: reg, Workers: 2})
	a := spawn(t, s, "partition/a", &actorFunc{receive: func(_ *Context, msg any) {
		if _, bad := msg.(*boom); bad {
			panic("x")
		}
	}})
	spawn(t, s, "partition/b", &actorFunc{})
	for range 5 {
		a.Send(&request{})
	}
	bad := &boom{}
	a.Send(bad)
	arm(t, s, "partition/b", Fault{Kind: FaultStall, Delay: time.Minute})
	s.Lookup("partition/b").Send(&request{})
	eventually(t, "the restart", func() bool { return a.class.restarts.Load() == 1 && a.Depth() == 0 })
	eventually(t, "the stall", func() bool { return s.Faults().List()[0].Injected == 1 })
	families, err := reg.Gather()
	require.NoError(t, err)
	value := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				require.NotContains(t, l.GetValue(), "/", "no label per actor")
			}
			value[f.GetName()] += m.GetGauge().GetValue() + m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum()
		}
	}
	require.Positive(t, value["chronik_actor_mailbox_oldest_seconds"])
	require.Positive(t, value["chronik_actor_receive_seconds"])
	require.Contains(t, value, "chronik_actor_blocked_workers_total") // a busy machine may hold up a turn
	delete(value, "chronik_actor_blocked_workers_total")
	delete(value, "chronik_actor_mailbox_oldest_seconds")
	delete(value, "chronik_actor_receive_seconds")
	require.Equal(t, map[string]float64{
		"chronik_actor_count":                 2,
		"chronik_actor_mailbox_depth":         1,
		"chronik_actor_batch_messages":        6,
		"chronik_actor_restarts_total":        1,
		"chronik_actor_failed_messages_total": 1,
		"chronik_actor_give_ups_total":        0,
		"chronik_actor_faults_injected_total": 1,
	}, value)
}

// Goal: the bucket a turn falls into is the smallest whose bound it does not exceed.
func TestMetricBuckets(t *testing.T) {
	for _, tc := range []struct {
		n, batch int
		nanos    int64
		turn     int
	}{
		{1, 0, 1, 0},
		{2, 1, 1000, 0},
		{3, 2, 1001, 1},
		{4, 2, 4000, 1},
		{5, 3, 4001, 2},
		{1024, 10, 16_000, 2},
		{1025, batchBuckets, 1 << 40, turnBuckets},
		{1, 0, -5, 0},
	} {
		c := newClass("x", 1)
		c.observe(0, tc.n, tc.nanos)
		require.EqualValues(t, 1, c.shards[0].batches[tc.batch].Load(), "%+v", tc)
		require.EqualValues(t, 1, c.shards[0].turns[tc.turn].Load(), "%+v", tc)
	}
}
