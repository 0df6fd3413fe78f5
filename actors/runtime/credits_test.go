package runtime

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"chronik/wal/invariant"
)

// Goal: credits never go below zero, all come home, and every waiter is served.
func TestCreditsUnderContention(t *testing.T) {
	c := NewCredits("test", 10)
	var inUse atomic.Int64
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(i)))
			for range 500 {
				n := 1 + rng.Int64N(10)
				if rng.IntN(2) == 0 {
					if !c.TryAcquire(n) {
						continue
					}
				} else if err := c.Acquire(t.Context(), n); err != nil {
					t.Error(err)
					return
				}
				if used := inUse.Add(n); used > c.Capacity() {
					t.Errorf("%d of %d credits in use", used, c.Capacity())
				}
				inUse.Add(-n)
				c.Release(n)
			}
		})
	}
	wg.Wait()
	require.Zero(t, c.InUse())
}

// Goal: waiters are served in order, a small request does not overtake a large
// one, and one that gives up lets those behind it through.
func TestCreditsAreFair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCredits("test", 10)
		require.NoError(t, c.Acquire(t.Context(), 6))
		ctx, cancel := context.WithCancelCause(t.Context())
		large, small := make(chan error, 1), make(chan error, 1)
		go func() { large <- c.Acquire(ctx, 8) }()
		synctest.Wait()
		require.False(t, c.TryAcquire(1), "somebody waits")
		go func() { small <- c.Acquire(t.Context(), 3) }()
		synctest.Wait()
		require.Empty(t, small)
		why := errors.New("connection closed")
		cancel(why)
		require.ErrorIs(t, <-large, why)
		require.NoError(t, <-small)
		require.EqualValues(t, 9, c.InUse())
		c.Release(9)
		require.ErrorIs(t, c.Acquire(t.Context(), 11), ErrCreditSize)
		require.Zero(t, c.InUse())
	})
}

// Goal: releasing more than was taken is caught, and does not create credits.
func TestCreditsMisuseIsCaught(t *testing.T) {
	c := NewCredits("test", 10)
	require.True(t, c.TryAcquire(3))
	if invariant.Enabled {
		require.Panics(t, func() { c.Release(4) })
		return
	}
	c.Release(4)
	require.EqualValues(t, 1, c.Misuses())
	require.Zero(t, c.InUse())
	require.True(t, c.TryAcquire(10))
	require.False(t, c.TryAcquire(1))
}

// Goal: a squeeze takes credits out of circulation, also those in use, and gives them back once.
func TestCreditsSqueeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCredits("test", 10)
		require.True(t, c.TryAcquire(5))
		restore := c.Squeeze(8)
		require.EqualValues(t, 5, c.InUse())
		require.False(t, c.TryAcquire(1))
		c.Release(5)
		require.False(t, c.TryAcquire(3))
		got := make(chan error, 1)
		go func() { got <- c.Acquire(t.Context(), 6) }()
		synctest.Wait()
		require.Empty(t, got)
		restore()
		restore()
		require.NoError(t, <-got)
		require.EqualValues(t, 6, c.InUse())
		require.True(t, c.TryAcquire(4))
		require.False(t, c.TryAcquire(1))
	})
}
