package heap

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// giveBackBytes is how much retained memory is released after each giveBackAfter without a
	// collection. A busy heap is collected more often and so releases nothing.
	giveBackBytes = 32 << 20
	giveBackAfter = 10 * time.Second
	// reachedPercent is a GOGC whose goal every heap has reached, or nearly.
	reachedPercent = 10
	// leastGarbage is the minimum allocation between two collections, even if the live data leaves
	// no space for it below the limit. Otherwise Go would spend half of the CPU time on GC and
	// delay every request.
	leastGarbage = 32 << 20
)

// keeper retains the heap's peak size for a while.
//
// Go releases memory above the next GC goal within seconds, and the goal follows the live data.
// When the tails are flushed, gigabytes return to the OS, only to be faulted in again a moment
// later. A virtual machine passes such memory on to its host; where that stalls the disk, every
// fsync waits.
//
// The keeper therefore sets GOGC after each collection, so that the goal is the peak so far minus
// what has been released since.
type keeper struct {
	percent int           // minimum GOGC
	step    uint64        // bytes released at a time
	after   time.Duration // without a collection
	limit   int64         // memory limit, raised if the live data needs more; 0 for none

	collected chan struct{}
	quit      chan struct{}
	ended     chan struct{}
}

func keep(percent int, step uint64, after time.Duration, limit int64) *keeper {
	k := &keeper{
		percent: percent, step: step, after: after, limit: limit,
		collected: make(chan struct{}, 1), quit: make(chan struct{}), ended: make(chan struct{}),
	}
	debug.SetGCPercent(percent)
	k.await()
	go k.run()
	return k
}

// stop stops the goroutine and leaves GOGC as it is.
func (k *keeper) stop() {
	close(k.quit)
	<-k.ended
}

// marker is allocated as garbage. It is too large to share an allocation with other objects, which
// would keep it alive.
type marker [64]byte

// await signals the next collection and all later ones.
func (k *keeper) await() {
	runtime.AddCleanup(new(marker), func(k *keeper) {
		select {
		case <-k.quit:
			return
		case k.collected <- struct{}{}:
		default: // a pending signal covers this collection too
		}
		k.await()
	}, k)
}

func (k *keeper) run() {
	defer close(k.ended)
	giveBack := time.NewTimer(k.after)
	defer giveBack.Stop()
	sample := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	kept := uint64(0) // minimum GC goal
	for {
		select {
		case <-k.quit:
			return
		case <-k.collected:
		case <-giveBack.C:
			kept -= min(kept, k.step)
			collect()
		}
		metrics.Read(sample)
		live := sample[0].Value.Uint64()
		if k.limit > 0 {
			others := sample[1].Value.Uint64() // stacks and runtime structures
			for _, heap := range sample[2:] {
				others -= min(others, heap.Value.Uint64())
			}
			debug.SetMemoryLimit(max(k.limit, int64(live+others+leastGarbage)))
		}
		needed := live + live*uint64(k.percent)/100
		kept = max(kept, needed)
		debug.SetGCPercent(max(k.percent, int((kept-live)*100/max(live, 1))))
		if kept >= needed+k.step {
			giveBack.Reset(k.after)
		}
	}
}

// collect makes Go release the memory above the goal that is set next, which it does only after a
// collection. Go keeps the same share of the new goal that the heap had reached of the previous
// one, so the previous goal must be low. Go's periodic collection, after two minutes, has a high
// goal and would empty a large idle heap.
func collect() {
	debug.SetGCPercent(reachedPercent)
	runtime.GC()
}
