package checkpointer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
)

// world is a node's shards, which are applied to, come and go, beside a
// checkpointer that is killed. Checkpoints take a while, and Raft refuses some
// compactions.
type world struct {
	sim     *runtime.Sim
	ref     *runtime.Ref
	shards  map[uint64]*shard
	writing int // jobs under way
	most    int
	fatal   error
	nearly  bool  // the disk is nearly full
	full    bool  // it has no room
	reserve bool  // but this
	starved error // as last told
}

type shard struct {
	w         *world
	id        uint64
	applied   uint64
	durable   uint64
	compacted uint64
	pressed   uint64 // index of the last compaction under pressure
	gone      bool
	refusals  int // checkpoints that the disk will refuse
}

// Checkpoint implements checkpointer.Shard.
func (s *shard) Checkpoint(context.Context) (uint64, error) {
	if s.gone {
		return 0, errors.New("a shard that is gone is checkpointed")
	}
	if s.w.full && s.durable != s.applied {
		return 0, fmt.Errorf("write: %w", syscall.ENOSPC)
	}
	if s.refusals > 0 {
		s.refusals--
		return 0, fmt.Errorf("write: %w", syscall.EIO)
	}
	s.durable = s.applied
	return s.durable, nil
}

const interval = 10 * time.Second

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{sim: runtime.NewSim(seed, runtime.SimOptions{
		Faults:      runtime.SimFaults{Kill: 0.05, LocalDelay: 0.2, Budget: 20},
		Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 100 * time.Millisecond},
	}), shards: make(map[uint64]*shard)}
	metrics := checkpointer.NewMetrics(prometheus.NewRegistry())
	var err error
	w.ref, err = w.sim.System().Spawn(runtime.Props{Name: "checkpointer", New: func() runtime.Actor {
		return checkpointer.New(checkpointer.Options{
			Interval: interval, Metrics: metrics, Compact: w.compact, Fatal: func(err error) { w.fatal = err }, Starved: func(err error) { w.starved = err },
			Shards: w.ids, Shard: w.shard, Go: w.run, Reserve: w, Full: func() bool { return w.nearly },
		})
	}})
	require.NoError(t, err)
	return w
}

func (w *world) ids() []uint64 {
	var out []uint64
	for id := range w.shards {
		out = append(out, id)
	}
	slices.Sort(out)
	return out
}

func (w *world) shard(id uint64) (checkpointer.Shard, bool) {
	s, ok := w.shards[id]
	return s, ok
}

// run has a job begin at once and end some time later.
func (w *world) run(job func()) {
	w.writing++
	w.most = max(w.most, w.writing)
	w.sim.After(time.Duration(1+w.sim.Rand().IntN(500))*time.Millisecond, "job", func() {
		w.writing--
		job()
	})
}

func (w *world) compact(_ context.Context, id, index uint64, pressed bool) error {
	if w.full {
		return fmt.Errorf("write: %w", syscall.ENOSPC)
	}
	if w.sim.Rand().IntN(4) == 0 {
		return errors.New("refused")
	}
	if s := w.shards[id]; s != nil {
		s.compacted = index
		if pressed {
			s.pressed = index
		}
	}
	return nil
}

// Hold implements checkpointer.Reserve.
func (w *world) Hold() {}

// Spend implements checkpointer.Reserve.
func (w *world) Spend() bool {
	held := w.reserve
	w.reserve, w.full = false, w.full && !held
	return held
}

func (w *world) durable() bool {
	for _, s := range w.shards {
		if s.durable != s.applied {
			return false
		}
	}
	return w.writing == 0 && w.starved == nil
}

// Goal: whatever fails on the way, every shard that has changed is checkpointed
// in the end, one at a time. Method: seeded simulation with kills.
func TestEveryShardIsCheckpointed(t *testing.T) {
	t.Parallel()
	killed := 0
	for seed := range uint64(300) {
		w := newWorld(t, seed)
		rng := w.sim.Rand()
		for id := range uint64(5) {
			w.shards[id] = &shard{w: w, id: id}
		}
		for range 40 {
			id := uint64(rng.IntN(6))
			w.sim.After(time.Duration(rng.IntN(30_000))*time.Millisecond, "event", func() {
				s := w.shards[id]
				switch dice := rng.IntN(12); {
				case dice > 9: // others fill the disk, or make room
					w.full = !w.full
				case s == nil:
					w.shards[id] = &shard{w: w, id: id}
				case dice < 6:
					s.applied++
					w.ref.Send(checkpointer.Due{ShardID: id, Pressed: dice == 0})
				case dice < 9:
					s.applied++
				case w.writing == 0: // a replica ends only when its checkpoint has
					s.gone = true
					delete(w.shards, id)
				}
			})
		}
		w.sim.RunFor(30*time.Second, 1<<20)
		w.sim.Quiesce()
		w.full = false
		// Of virtual time any amount may pass while a turn waits, so the end is
		// when all is durable; an actor at rest has nothing but its interval left.
		require.True(t, w.sim.RunUntil(1<<12, w.durable), "seed %d", seed)
		require.NoError(t, w.fatal, "seed %d", seed)
		killed += w.sim.Injected().Killed
		if w.sim.Injected().Killed == 0 {
			require.LessOrEqual(t, w.most, 1, "seed %d: checkpoints at the same time", seed)
		}
	}
	require.Positive(t, killed)
}

// Goal: a shard that holds up the log is checkpointed without waiting for the
// interval, and Raft is told that it is pressed. Method: a calm simulation.
func TestPressureIsPassedOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.sim.Quiesce()
	s := &shard{w: w, id: 1, applied: 7}
	w.shards[1] = s
	require.True(t, w.sim.RunUntil(1<<16, func() bool {
		if s.pressed == 0 && w.writing == 0 {
			w.ref.Send(checkpointer.Due{ShardID: 1, Pressed: true}) // Raft may refuse
		}
		return s.pressed == 7
	}))
	require.Less(t, w.sim.Now().Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)), interval)
}

// Goal: a checkpoint that fails ends the node, and no other one is written.
func TestFailedCheckpointIsFatal(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.sim.Quiesce()
	w.shards[1] = &shard{w: w, id: 1, gone: true}
	w.shards[2] = &shard{w: w, id: 2, applied: 1}
	w.ref.Send(checkpointer.Due{ShardID: 1})
	w.ref.Send(checkpointer.Due{ShardID: 2})
	w.sim.RunFor(3*interval, 1<<20)
	require.Error(t, w.fatal)
	require.Zero(t, w.shards[2].durable)
}

// Goal: a disk that refuses a write now and then ends no node, and one that always does is
// given up. Method: calm simulations of both.
func TestRefusedCheckpointIsRepeated(t *testing.T) {
	t.Parallel()
	for refusals, fatal := range map[int]bool{3: false, 1000: true} {
		w := newWorld(t, 1)
		w.sim.Quiesce()
		s := &shard{w: w, id: 1, applied: 7, refusals: refusals}
		w.shards[1] = s
		w.ref.Send(checkpointer.Due{ShardID: 1})
		require.True(t, w.sim.RunUntil(1<<16, func() bool { return s.durable == 7 || w.fatal != nil }))
		require.Equal(t, fatal, w.fatal != nil)
		require.NoError(t, w.starved, "there is room")
	}
}

// Goal: a checkpoint that finds the disk full ends nothing. That is told once, the shard is tried again soon, still
// pressed, and that it is over is told, too. Method: a calm simulation of a disk that is full for a while.
func TestCheckpointWaitsForRoom(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.sim.Quiesce()
	s := &shard{w: w, id: 1, applied: 7}
	w.shards[1], w.full = s, true
	w.ref.Send(checkpointer.Due{ShardID: 1, Pressed: true})
	require.True(t, w.sim.RunUntil(1<<16, func() bool { return w.starved != nil }))
	require.ErrorIs(t, w.starved, syscall.ENOSPC)
	w.sim.RunFor(5*time.Second, 1<<20)
	require.NoError(t, w.fatal)
	require.Zero(t, s.durable)
	w.full = false
	require.True(t, w.sim.RunUntil(1<<16, func() bool { return w.starved == nil }))
	require.EqualValues(t, 7, s.durable)
	require.Less(t, w.sim.Now().Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)), interval)
}

// Goal: a full disk that only the log can leave is left: the reserve also serves to cut the log. Method: a calm
// simulation of a shard that has nothing to write any more.
func TestReserveServesToCutTheLog(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.sim.Quiesce()
	s := &shard{w: w, id: 1, applied: 7, durable: 7}
	w.shards[1], w.full, w.reserve = s, true, true
	require.True(t, w.sim.RunUntil(1<<16, func() bool {
		if s.pressed == 0 && w.writing == 0 {
			w.ref.Send(checkpointer.Due{ShardID: 1, Pressed: true}) // Raft may refuse
		}
		return s.pressed == 7
	}))
	require.Less(t, w.sim.Now().Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)), interval)
}

// Goal: on a disk that is nearly full checkpoints come soon, and nothing is put off where the room
// changes again and again. Method: calm simulations in which that is told each second.
func TestChangesOfRoomPutNothingOff(t *testing.T) {
	t.Parallel()
	for nearly, within := range map[bool]time.Duration{true: 5 * time.Second, false: interval + 3*time.Second} {
		w := newWorld(t, 1)
		w.sim.Quiesce()
		s := &shard{w: w, id: 1, applied: 7}
		w.shards[1], w.nearly = s, nearly
		for at := time.Duration(0); at < within; at += time.Second {
			w.sim.After(at, "room", func() { w.ref.Send(checkpointer.DiskSpaceChanged{}) })
		}
		w.sim.RunFor(within, 1<<20)
		require.EqualValues(t, 7, s.durable, "nearly full: %v", nearly)
	}
}
