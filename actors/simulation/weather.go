package simulation

import (
	"math/rand/v2"
	"time"
)

// weather is a seed's mix of faults (swarm testing). Each kind is disabled in many runs, because
// frequent faults mask the effects of rare ones.
type weather struct {
	crash, isolate, elect, slowDisk bool
	proposals, messages, clocks     bool
	writes                          bool   // disk writes fail
	early                           bool   // faults during bootstrap
	operate                         bool   // nodes are added and removed
	transactions                    bool   // if false, the feature level has no transactions
	memory                          bool   // nodes lose durable state
	rot                             bool   // state loss is limited to corrupt record files
	tight                           bool   // little memory: records spill to files as they are applied
	keep                            bool   // records stay in the write-ahead log's files
	sticky                          bool   // replica directories cannot be removed
	stops                           bool   // graceful restarts
	full                            bool   // disks become full or nearly full
	addresses                       bool   // addresses change at restarts
	ambush                          ambush // zero for none
	siege                           int    // the persistent fault at the end, 0 for none
	compact                         bool   // compact the transactional topics and a topic with few keys
	netDelay                        time.Duration
	segments                        int64 // bytes
	checkpoint                      time.Duration
	keyed                           []keyedConfig // topics of the keyed workload; nil in runs without it
	drill                           drillPlan
	subscribers                     subscriberPlan
}

func weatherOf(seed uint64) weather {
	draw := rand.New(rand.NewPCG(seed, 4))
	coin := func() bool { return draw.IntN(2) == 0 }
	x := weather{
		crash: coin(), isolate: coin(), elect: coin(), slowDisk: coin(), proposals: coin(), messages: coin(),
		netDelay:     time.Duration(1+draw.IntN(8)) * time.Millisecond,
		segments:     int64(512 << draw.IntN(4)),
		checkpoint:   time.Duration(100+draw.IntN(1500)) * time.Millisecond,
		clocks:       coin(),
		operate:      coin(),
		transactions: draw.IntN(4) > 0,
		compact:      coin(),
		writes:       coin(),
		early:        coin(),
		memory:       draw.IntN(4) == 0,
		stops:        coin(),
		tight:        draw.IntN(3) == 0,
		full:         coin(),
	}
	// At the first release's feature level, a node is identified by its address.
	x.addresses = coin() && x.transactions
	if draw.IntN(3) == 0 {
		x.ambush = x.drawAmbush(draw)
	}
	if siege := draw.IntN(4 * siegeKinds); siege < siegeKinds {
		x.siege = 1 + siege
	}
	x.keep, x.sticky = coin(), draw.IntN(4) == 0
	x.rot = draw.IntN(6) == 0
	if x.rot { // produces files of all kinds early
		x.memory, x.compact, x.segments, x.checkpoint = true, true, 512, x.checkpoint/4
	}
	if x.keyed, x.drill = drawKeyed(seed); x.keyed != nil { // its drill takes the place of a siege
		x.transactions, x.siege = true, 0
		if x.drill.then == thenRepair { // a repair of many segments can stop between two of them
			x.segments = 512
		}
	}
	if x.transactions { // implies the highest feature level
		x.subscribers = drawSubscribers(seed)
	}
	return x
}
