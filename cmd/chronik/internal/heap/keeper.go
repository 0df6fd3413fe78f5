package heap

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// giveBackBytes is how much a heap that was larger gives back, after giveBackAfter
	// without a collection. One that is in heavy use is collected more often.
	giveBackBytes = 32 << 20
	giveBackAfter = 10 * time.Second
	// reachedPercent is a GOGC whose goal any heap has reached, or nearly.
	reachedPercent = 10
	// leastGarbage is how much there is between two collections, also if what is in use
	// leaves no room for it below the limit. Go would spend half of the processors' time on
	// collecting there, and each request would wait for that.
	leastGarbage = 32 << 20
)

// keeper has the heap keep for a while what it once needed.
//
// Go returns what exceeds the next collection's goal within seconds, and the goal
// follows what is in use. When the tails are written, gigabytes go to the system, to be
// fetched again page by page a moment later. A virtual machine hands such memory on to
// its host; where that stops the disk, every fsync waits for it.
//
// So GOGC is set anew after each collection: it makes the goal what the largest heap so
// far needed, less what has been given back since.
type keeper struct {
	percent int           // GOGC at least
	step    uint64        // given back at a time
	after   time.Duration // without a collection
	limit   int64         // of all memory, unless more is in use; 0 for none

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

// stop ends the goroutine. GOGC stays as it is.
func (k *keeper) stop() {
	close(k.quit)
	<-k.ended
}

// marker is garbage from the beginning. It is too large to share its memory with other
// objects, which would keep it.
type marker [64]byte

// await reports the next collection, and all after it.
func (k *keeper) await() {
	runtime.AddCleanup(new(marker), func(k *keeper) {
		select {
		case <-k.quit:
			return
		case k.collected <- struct{}{}:
		default: // one is still to be looked at, which will do for both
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
	kept := uint64(0) // the goal, at least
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
			others := sample[1].Value.Uint64() // stacks and what Go itself needs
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

// collect has Go give back what exceeds the goal that is set next: it only looks after a
// collection. Of that goal it keeps the share that the heap had reached of the last one,
// so that has to be low. Go's own collections, two minutes after the last one, have a
// high goal, and would empty a large heap that is hardly used.
func collect() {
	debug.SetGCPercent(reachedPercent)
	runtime.GC()
}
