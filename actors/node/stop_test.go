package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/core/coretest"
	"chronik/actors/node/lifecycle"
)

type checkpointFunc func(ctx context.Context) (uint64, error)

func (f checkpointFunc) Checkpoint(ctx context.Context) (uint64, error) { return f(ctx) }

// A disk without time for a last checkpoint does not make a stop fail, since the next
// start replays the log; an error of the storage does.
func TestLastCheckpoint(t *testing.T) {
	t.Parallel()
	slow := func(ctx context.Context) (uint64, error) {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	broken := errors.New("input/output error")
	for _, c := range []struct {
		checkpoint checkpointFunc
		want       error
	}{
		{slow, nil},
		{func(context.Context) (uint64, error) { return 7, nil }, nil},
		{func(ctx context.Context) (uint64, error) {
			<-ctx.Done()
			return 0, broken
		}, broken},
	} {
		n := New(coretest.Ports(nil), Settings{Lifecycle: lifecycle.Options{ShutdownTimeout: time.Millisecond}})
		n.Shards.Add(2, c.checkpoint)
		require.ErrorIs(t, n.lastCheckpoint(t.Context()), c.want)
		require.Equal(t, c.want != nil, n.Failed())
	}
}
