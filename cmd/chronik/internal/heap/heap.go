// Package heap sets Go's garbage collector up for a node, whose memory is nearly all
// record bytes: the tails grow to gigabytes and lose most of that at once.
package heap

import (
	"os"
	"runtime"
	"runtime/debug"
)

const (
	// gcPercent lets a large heap grow to one and a half times what is in use,
	// not to twice. Nearly all of it is record bytes without pointers:
	// collecting it costs little, memory that was never touched before costs
	// more.
	gcPercent = 50
	// ballastBytes keeps a small heap from being collected all the time, which
	// single requests would wait for. It is counted as in use, but never
	// touched, so it is address space and no memory.
	ballastBytes = 64 << 20
	// outsideBytes is the memory that the collector does not count, such as
	// the program itself. It also exceeds its limit a little, by less than a
	// sixteenth.
	outsideBytes = 48 << 20
)

// SetUp gives the garbage collector a budget of bytes as its limit, so that it works
// harder instead of letting the process grow (R14), though not all the time, and has it
// keep memory that is likely to be used again. The variables GOMEMLIMIT and GOGC each take the place of
// one of the two. It is for the whole process; call release when the node has stopped.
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
