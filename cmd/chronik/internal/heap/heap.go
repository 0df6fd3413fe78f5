// Package heap tunes Go's garbage collector for a node. A node's heap is nearly all record bytes:
// the tails grow to gigabytes and then release most of that in one step.
package heap

import (
	"os"
	"runtime"
	"runtime/debug"
)

const (
	// gcPercent lets a large heap grow to 1.5 times the live data instead of twice. Record bytes
	// contain no pointers, so collecting them is cheaper than faulting in new pages.
	gcPercent = 50
	// ballastBytes prevents constant collection of a small heap, which would delay requests. The
	// ballast counts as live but is never touched, so it uses only address space.
	ballastBytes = 64 << 20
	// outsideBytes is the memory that the GC does not count, such as the binary itself. The GC also
	// exceeds its limit, by less than a sixteenth.
	outsideBytes = 48 << 20
)

// SetUp derives the GC's memory limit from a budget in bytes, so that the GC runs more often
// instead of letting the process grow (R14), though never continuously. It also retains memory that
// is likely to be reused. GOMEMLIMIT overrides the first and GOGC the second. SetUp affects the
// whole process; call release when the node has stopped.
func SetUp(budget int64) (release func()) {
	var (
		ballast []byte
		k       *keeper
	)
	if os.Getenv("GOGC") == "" {
		ballast = make([]byte, ballastBytes)
	}
	limit := int64(0)
	if os.Getenv("GOMEMLIMIT") == "" {
		limit = budget - budget/16 - outsideBytes + int64(len(ballast))
		debug.SetMemoryLimit(limit)
	}
	if ballast != nil {
		k = keep(gcPercent, giveBackBytes, giveBackAfter, limit)
	}
	return func() {
		if k != nil {
			k.stop()
		}
		runtime.KeepAlive(ballast)
	}
}
