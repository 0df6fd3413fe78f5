package simulation

import (
	"math/rand/v2"
	"time"
)

// weather is the mix of faults that a seed has (swarm testing): each kind is
// left out in half of the runs, since frequent faults hide what rare ones show.
type weather struct {
	crash, isolate, elect, slowDisk bool
	proposals, messages, clocks     bool
	writes                          bool   // fail
	early                           bool   // there are faults while the cluster forms
	operate                         bool   // nodes come and go
	transactions                    bool   // or the cluster is of a level without them
	memory                          bool   // nodes lose what they must remember
	rot                             bool   // of that, only records
	tight                           bool   // memory: records go to files as they are applied
	keep                            bool   // records stay in the files of the log
	sticky                          bool   // what replicas leave cannot be removed
	stops                           bool   // in order
	full                            bool   // disks are, or nearly so
	addresses                       bool   // change with a start
	ambush                          ambush // none, if it is empty
	siege                           int    // which fault lasts in the end, 0 for none
	compact                         bool   // what transactions write, and a topic with few keys
	netDelay                        time.Duration
	segments                        int64 // bytes
	checkpoint                      time.Duration
	keyed                           []keyedConfig // topics of the keyed workload; nil in runs without it
	drill                           drillPlan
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
	// At the level of the first release a node is known by its address.
	x.addresses = coin() && x.transactions
	if draw.IntN(3) == 0 {
		x.ambush = x.drawAmbush(draw)
	}
	if siege := draw.IntN(4 * siegeKinds); siege < siegeKinds {
		x.siege = 1 + siege
	}
	x.keep, x.sticky = coin(), draw.IntN(4) == 0
	x.rot = draw.IntN(6) == 0
	if x.rot { // soon there are files of all kinds
		x.memory, x.compact, x.segments, x.checkpoint = true, true, 512, x.checkpoint/4
	}
	if x.keyed, x.drill = drawKeyed(seed); x.keyed != nil { // its drill takes the place of a siege
		x.transactions, x.siege = true, 0
		if x.drill.then == thenRepair { // a repair of many segments can stop between two of them
			x.segments = 512
		}
	}
	return x
}
