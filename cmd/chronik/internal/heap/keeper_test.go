package heap

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

const (
	blockBytes = 1 << 20
	blocks     = 256
)

// use takes memory for blocks, and leaves it as garbage when the keeper has seen it.
func use(t *testing.T) {
	t.Helper()
	held := make([][]byte, blocks)
	for i := range held {
		held[i] = make([]byte, blockBytes)
		for at := 0; at < blockBytes; at += 4 << 10 {
			held[i][at] = 1
		}
	}
	runtime.GC()
	requireGoal(t)
	runtime.KeepAlive(held)
}

// requireGoal waits until the heap may grow to what the blocks needed.
func requireGoal(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool { return goal() >= blocks*blockBytes*5/4 }, tier.Timeout, time.Millisecond,
		"the goal follows what is in use")
}

// retained is how much memory the heap has, used or not.
func retained() (sum uint64) {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(s)
	for _, m := range s {
		sum += m.Value.Uint64()
	}
	return sum
}

func goal() uint64 {
	s := []metrics.Sample{{Name: "/gc/heap/goal:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// start has a keeper until the test ends. GOGC is then as it was.
func start(t *testing.T, step uint64, after time.Duration, limit int64) {
	t.Helper()
	before, unlimited := debug.SetGCPercent(gcPercent), debug.SetMemoryLimit(-1)
	ballast := make([]byte, ballastBytes)
	k := keep(gcPercent, step, after, limit)
	t.Cleanup(func() {
		k.stop()
		runtime.KeepAlive(ballast)
		debug.SetGCPercent(before)
		debug.SetMemoryLimit(unlimited)
	})
}

func TestMemoryIsKeptThatWasInUse(t *testing.T) {
	tier.Integration(t)
	start(t, 0, 500*time.Millisecond, 0)
	use(t)
	runtime.GC()
	require.Never(t, func() bool { return retained() < ballastBytes+blocks*blockBytes/3 }, 2*time.Second, 10*time.Millisecond)
	requireGoal(t)
}

func TestMemoryIsGivenBackInSteps(t *testing.T) {
	start(t, 8<<20, 5*time.Millisecond, 0)
	use(t)
	runtime.GC()
	require.Eventually(t, func() bool { return retained() < 2*ballastBytes }, tier.Timeout, 10*time.Millisecond)
}

// Goal: a node that needs more than its budget does not spend its time on collecting garbage.
// Method: the limit that Go has while more is in use, and afterwards.
func TestLimitLeavesRoomForGarbage(t *testing.T) {
	const limit = ballastBytes + 2*leastGarbage
	start(t, 8<<20, 5*time.Millisecond, limit)
	held := make([]byte, 2*limit)
	runtime.GC()
	require.Eventually(t, func() bool { return debug.SetMemoryLimit(-1) >= int64(len(held))+leastGarbage }, tier.Timeout, time.Millisecond)
	runtime.KeepAlive(held)
	runtime.GC()
	require.Eventually(t, func() bool { return debug.SetMemoryLimit(-1) == limit }, tier.Timeout, time.Millisecond)
}
