package runtime

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// boom makes the test actor panic.
type boom struct {
	request
	value any
}

// Goal: a panic fails the message in process, once; the rest of the batch is
// handled, in order, by a new instance built from New and Started; what the old
// instance held is failed in Abandon before the restart.
func TestPanicFailsMessageAndRestarts(t *testing.T) {
	sim := NewSim(1, SimOptions{Policy: FIFO, MaxBatch: 100})
	var log []string
	var held *request
	built := 0
	r, err := sim.System().Spawn(Props{Name: "a", New: func() Actor {
		built++
		return &actorFunc{
			started: func(*Context) { log = append(log, "started") },
			receive: func(_ *Context, msg any) {
				switch m := msg.(type) {
				case *boom:
					panic(m.value)
				case *request:
					log = append(log, "request")
					if m.id == 1 {
						held = m
					}
				}
			},
			abandon: func(_ *Context, cause error) {
				log = append(log, "abandon")
				held.Fail(cause)
			},
		}
	}})
	require.NoError(t, err)
	bad := &boom{value: errors.New("bad disk")}
	r.Send(&request{id: 1})
	r.Send(bad)
	r.Send(&request{id: 2})
	sim.Run(1000)
	require.Equal(t, []string{"started", "request", "abandon", "started", "request"}, log)
	require.Equal(t, 2, built)
	require.EqualValues(t, 1, bad.fails.Load())
	var p *PanicError
	require.ErrorAs(t, bad.failure(), &p)
	require.Equal(t, "a", p.Actor)
	require.ErrorContains(t, p.Unwrap(), "bad disk")
	require.NotEmpty(t, p.Stack)
	require.ErrorAs(t, held.failure(), &p)
	require.NoError(t, r.Err())
}

// Goal: the backoff doubles up to its cap and a quiet window resets it.
func TestBackoffDoublesCapsAndResets(t *testing.T) {
	sim := NewSim(1, SimOptions{Policy: FIFO})
	var at []time.Duration
	begin := sim.Now()
	r, err := sim.System().Spawn(Props{
		Name: "a",
		New: func() Actor {
			return &actorFunc{
				started: func(ctx *Context) { at = append(at, ctx.Now().Sub(begin)) },
				receive: func(*Context, any) { panic("again") },
			}
		},
		Supervision: Supervision{
			MaxFailures: 100, Window: time.Minute, BackoffMin: 100 * time.Millisecond, BackoffMax: 400 * time.Millisecond, Jitter: -1,
		},
	})
	require.NoError(t, err)
	for range 4 {
		r.Send(tick{})
	}
	sim.Run(1000)
	ms := time.Millisecond
	require.Equal(t, []time.Duration{0, 100 * ms, 300 * ms, 700 * ms, 1100 * ms}, at)
	sim.After(2*time.Minute, "later", func() { r.Send(tick{}) })
	sim.Run(1000)
	require.Equal(t, 100*ms, at[5]-at[4]-2*time.Minute, "the window has passed, the wait begins anew")
}

// Goal: jitter only adds, and by no more than its share.
func TestBackoffJitterStaysInBounds(t *testing.T) {
	for seed := range uint64(50) {
		sim := NewSim(seed, SimOptions{Policy: FIFO})
		var at []time.Duration
		begin := sim.Now()
		r, err := sim.System().Spawn(Props{Name: "a", New: func() Actor {
			return &actorFunc{
				started: func(ctx *Context) { at = append(at, ctx.Now().Sub(begin)) },
				receive: func(*Context, any) { panic("again") },
			}
		}, Supervision: Supervision{BackoffMin: time.Second, Jitter: 0.5}})
		require.NoError(t, err)
		r.Send(tick{})
		sim.Run(100)
		require.GreaterOrEqual(t, at[1], time.Second)
		require.Less(t, at[1], 1500*time.Millisecond)
	}
}

// Goal: too many failures are a visible give-up: both callbacks, the counter, the
// actor's end, and every message failing with the verdict. The library would
// stop the actor silently.
func TestGiveUpIsVisible(t *testing.T) {
	var told []error
	sim := NewSim(1, SimOptions{Policy: FIFO, OnGiveUp: func(_ *Ref, err error) { told = append(told, err) }})
	built := 0
	r, err := sim.System().Spawn(Props{
		Name: "a",
		New: func() Actor {
			built++
			return &actorFunc{receive: func(*Context, any) { panic("always") }}
		},
		Supervision: Supervision{MaxFailures: 3, OnGiveUp: func(ref *Ref, err error) {
			require.Equal(t, "a", ref.Name())
			told = append(told, err)
		}},
	})
	require.NoError(t, err)
	var reqs []*request
	for i := range 10 {
		reqs = append(reqs, &request{id: i})
		r.Send(reqs[i])
	}
	sim.Run(1000)
	wait(t, r.Done(), "the end")
	require.Equal(t, 4, built, "the first instance and three restarts")
	require.Len(t, told, 2)
	var verdict *GaveUpError
	require.ErrorAs(t, told[0], &verdict)
	require.Equal(t, 4, verdict.Failures)
	for i, q := range reqs {
		require.EqualValues(t, 1, q.fails.Load())
		if i >= 4 {
			require.ErrorAs(t, q.failure(), &verdict)
		}
	}
	late := &request{}
	r.Send(late)
	require.ErrorAs(t, late.failure(), &verdict)
	require.ErrorAs(t, r.Err(), &verdict)
	require.EqualValues(t, 1, r.class.giveUps.Load())
	require.EqualValues(t, 3, r.class.restarts.Load())
}

// Goal: an error that must not be retried ends the actor at its first failure.
func TestDecideGivesUpAtOnce(t *testing.T) {
	disk := errors.New("fsync: input/output error")
	sim := NewSim(1, SimOptions{})
	r, err := sim.System().Spawn(Props{
		Name: "a",
		New:  func() Actor { return &actorFunc{receive: func(*Context, any) { panic(disk) }} },
		Supervision: Supervision{Decide: func(err error) Directive {
			if errors.Is(err, disk) {
				return GiveUp
			}
			return Restart
		}},
	})
	require.NoError(t, err)
	r.Send(tick{})
	sim.Run(100)
	require.ErrorIs(t, r.Err(), disk)
}

// Goal: panics in Started, New and Drained are failures like others.
func TestPanicOutsideReceiveIsSupervised(t *testing.T) {
	for _, where := range []string{"new", "started", "drained"} {
		t.Run(where, func(t *testing.T) {
			sim := NewSim(1, SimOptions{})
			lives, got := 0, 0
			r, err := sim.System().Spawn(Props{Name: "a", New: func() Actor {
				lives++
				life := lives
				if where == "new" && life == 1 {
					panic("new")
				}
				return &actorFunc{
					started: func(*Context) {
						if where == "started" && life == 1 {
							panic("started")
						}
					},
					receive: func(*Context, any) { got++ },
					drained: func(*Context) {
						if where == "drained" && life == 1 {
							panic("drained")
						}
					},
				}
			}})
			require.NoError(t, err)
			r.Send(tick{})
			sim.Run(1000)
			require.Equal(t, 2, lives)
			require.Equal(t, 1, got)
			require.NoError(t, r.Err())
		})
	}
}

// Goal: a panic in Stopping does not resurrect the actor, and Done is closed.
func TestPanicInStoppingDoesNotResurrect(t *testing.T) {
	s := testSystem(t, Options{})
	var lives atomic.Int32
	r, err := s.Spawn(Props{Name: "a", New: func() Actor {
		lives.Add(1)
		return &actorFunc{stopping: func(*Context) { panic("in stopping") }}
	}})
	require.NoError(t, err)
	r.Stop()
	wait(t, r.Done(), "stop")
	require.Nil(t, s.Lookup("a"))
	again := spawn(t, s, "a", &actorFunc{})
	again.Poison()
	wait(t, again.Done(), "stop of the successor")
	require.EqualValues(t, 1, lives.Load())
}

// Goal: a stop that arrives during the backoff wins over the restart.
func TestStopDuringBackoffIsFinal(t *testing.T) {
	clock := NewVirtualClock(time.Unix(0, 0))
	s := testSystem(t, Options{Clock: clock, Watchdog: WatchdogOptions{Interval: -1}})
	var lives atomic.Int32
	r, err := s.Spawn(Props{Name: "a", New: func() Actor {
		lives.Add(1)
		return &actorFunc{receive: func(*Context, any) { panic("x") }}
	}})
	require.NoError(t, err)
	r.Send(tick{})
	eventually(t, "the backoff", func() bool { return clock.Pending() == 1 })
	waiting := &request{}
	r.Send(waiting)
	r.Stop()
	wait(t, r.Done(), "stop")
	require.ErrorIs(t, waiting.failure(), ErrStopped)
	clock.Advance(time.Hour)
	require.EqualValues(t, 1, lives.Load())
}

// Goal: no message reaches Receive after Stopping.
func TestNoMessageAfterStopping(t *testing.T) {
	for seed := range uint64(200) {
		sim := NewSim(seed, SimOptions{})
		stopping := false
		ref := spawn(t, sim.System(), "a", &actorFunc{
			receive:  func(*Context, any) { require.False(t, stopping, "seed %d", seed) },
			stopping: func(*Context) { stopping = true },
		})
		var reqs []*request
		for range 10 {
			q := &request{}
			reqs = append(reqs, q)
			sim.Go("send", func() { ref.Send(q) })
		}
		sim.Go("stop", ref.Stop)
		sim.Run(1000)
		wait(t, ref.Done(), "stop")
		for _, q := range reqs {
			require.LessOrEqual(t, q.fails.Load(), int32(1))
		}
	}
}
