package checkpointer_test

import (
	"context"
	"fmt"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
)

var _ checkpointer.Sweeper = (*replica.Data)(nil)

// idleShard never changes. Its sweeps return err.
type idleShard struct {
	sweeps int
	err    error
}

func (*idleShard) Checkpoint(context.Context) (uint64, error) { return 0, nil }

func (s *idleShard) Sweep(context.Context) error {
	s.sweeps++
	return s.err
}

// Goal: an idle shard is swept at every interval. A sweep that the disk rejects is repeated
// without holding up checkpoints, and a failed fsync stops the node.
func TestIdleShardIsSwept(t *testing.T) {
	t.Parallel()
	sim, s := runtime.NewSim(1, runtime.SimOptions{}), &idleShard{}
	var fatal error
	_, err := sim.System().Spawn(runtime.Props{Name: "checkpointer", New: func() runtime.Actor {
		return checkpointer.New(checkpointer.Options{
			Interval: interval, Metrics: checkpointer.NewMetrics(prometheus.NewRegistry()),
			Shards:  func() []uint64 { return []uint64{1} },
			Shard:   func(uint64) (checkpointer.Shard, bool) { return s, true },
			Fatal:   func(err error) { fatal = err },
			Starved: func(err error) { require.NoError(t, err) },
			Go:      func(job func()) { sim.After(0, "job", job) },
		})
	}})
	require.NoError(t, err)
	sim.RunFor(interval/2, 1<<20)
	for _, s.err = range []error{nil, syscall.ENOSPC, syscall.EIO} {
		s.sweeps = 0
		sim.RunFor(10*interval, 1<<20)
		require.Equal(t, 10, s.sweeps)
		require.NoError(t, fatal)
	}
	s.err = fmt.Errorf("%w: %w", partlog.ErrSync, syscall.EIO)
	sim.RunFor(interval, 1<<20)
	require.ErrorIs(t, fatal, partlog.ErrSync)
}
