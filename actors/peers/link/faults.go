package link

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"chronik/cluster/raft"
)

// Direction is the direction of traffic, seen from this node.
type Direction uint8

// The directions.
const (
	In Direction = iota
	Out
)

// Fault describes the faults for one lane in one direction. Drop, Duplicate and Reorder are
// probabilities per frame. Calls and their replies are never duplicated or reordered, because a
// real connection would not do that; Raft frames and pings may be.
type Fault struct {
	Drop, Duplicate, Reorder float64
	Delay                    time.Duration
	// Cut drops all frames and prevents new connections in that direction.
	Cut bool
}

// Faults injects faults into a node's links, for chaos tests. Without rules it costs one atomic
// load per frame. It is goroutine-safe.
type Faults struct {
	armed atomic.Bool

	mu    sync.Mutex // guards the rest
	rng   *rand.Rand
	rules map[faultKey]Fault
	flows map[faultKey]*faultFlow
	count map[string]uint64
	hits  map[hitKey]uint64
}

// AllPeers matches every peer without its own rule, including peers that connect later.
const AllPeers = "*"

// hitKey is what Struck counts by.
type hitKey struct {
	peer string // of the rule
	what string
}

type faultKey struct {
	peer string
	lane raft.Lane
	dir  Direction
}

// faultFlow holds the withheld frames of one lane and direction.
type faultFlow struct {
	delayed []func()
	due     int    // how many of delayed have waited long enough
	held    func() // waits for the next frame to overtake it
}

// reorderHold is the longest time that a frame waits to be overtaken.
const reorderHold = 50 * time.Millisecond

// NewFaults returns a Faults without rules. The seed determines the random choices.
func NewFaults(seed uint64) *Faults {
	return &Faults{
		rng:   rand.New(rand.NewPCG(seed, 5)),
		rules: make(map[faultKey]Fault),
		flows: make(map[faultKey]*faultFlow),
		count: make(map[string]uint64),
		hits:  make(map[hitKey]uint64),
	}
}

// Reseed resets the random generator.
func (f *Faults) Reseed(seed uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rng = rand.New(rand.NewPCG(seed, 5))
}

// Set installs a rule for a peer's lane and direction. The zero Fault removes it.
func (f *Faults) Set(peer string, lane raft.Lane, dir Direction, fault Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	k := faultKey{peer, lane, dir}
	if fault == (Fault{}) {
		delete(f.rules, k)
	} else {
		f.rules[k] = fault
	}
	f.armed.Store(len(f.rules) > 0 || len(f.flows) > 0)
}

// SetLanes is Set for all lanes.
func (f *Faults) SetLanes(peer string, dir Direction, fault Fault) {
	for lane := range raft.Lane(raft.Lanes) {
		f.Set(peer, lane, dir, fault)
	}
}

// Isolate cuts the given directions to a peer and removes the rules for its other directions.
func (f *Faults) Isolate(peer string, in, out bool) {
	f.SetLanes(peer, In, Fault{Cut: in})
	f.SetLanes(peer, Out, Fault{Cut: out})
}

// Clear removes all rules. Frames that are already delayed still arrive.
func (f *Faults) Clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.rules)
	f.armed.Store(len(f.flows) > 0)
}

// Injected returns how often each fault has triggered.
func (f *Faults) Injected() map[string]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.count)
}

// Struck returns how often the rules for a peer, or for AllPeers, triggered one fault: "cut",
// "drop", "delay", "reorder" or "duplicate".
func (f *Faults) Struck(peer, what string) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hits[hitKey{peer, what}]
}

// rule returns the rule for a flow and the peer that it was set for. The caller
// holds mu.
func (f *Faults) rule(k faultKey) (Fault, string) {
	if r, ok := f.rules[k]; ok {
		return r, k.peer
	}
	k.peer = AllPeers
	return f.rules[k], k.peer
}

func (f *Faults) strike(peer, what string) {
	f.count[what]++
	f.hits[hitKey{peer, what}]++
}

func (f *Faults) unused() bool { return !f.armed.Load() }

// cut reports whether connections of that lane are cut in a direction.
func (f *Faults) cut(peer string, lane raft.Lane, dir Direction) bool {
	if f.unused() {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	rule, set := f.rule(faultKey{peer, lane, dir})
	if rule.Cut {
		f.strike(set, "cut")
	}
	return rule.Cut
}

// holds applies the rules to a frame. It returns true if it took the frame, to drop or deliver it
// itself. Otherwise the caller delivers it.
func (f *Faults) holds(k faultKey, it item, n *Network, deliver func(item)) bool {
	f.mu.Lock()
	rule, set := f.rule(k)
	flow := f.flows[k]
	loose := it.kind == kindData || it.kind == kindPing
	strikes := func(p float64, what string) bool {
		if p <= 0 || f.rng.Float64() >= p {
			return false
		}
		f.strike(set, what)
		return true
	}
	switch {
	case rule.Cut:
		f.strike(set, "cut")
		f.mu.Unlock()
		return true
	case strikes(rule.Drop, "drop"):
		f.mu.Unlock()
		return true
	case rule.Delay > 0 || flow != nil && len(flow.delayed) > 0:
		f.strike(set, "delay")
		flow = f.flow(k)
		flow.delayed = append(flow.delayed, func() { deliver(it) })
		f.mu.Unlock()
		n.clock.AfterFunc(rule.Delay, func() { f.arrive(k) })
		return true
	case flow != nil && flow.held != nil:
		held := flow.held
		flow.held = nil
		f.settle(k)
		f.mu.Unlock()
		deliver(it)
		held()
		return true
	case loose && strikes(rule.Reorder, "reorder"):
		f.flow(k).held = func() { deliver(it) }
		f.mu.Unlock()
		n.clock.AfterFunc(reorderHold, func() { f.letGo(k) })
		return true
	case loose && strikes(rule.Duplicate, "duplicate"):
		f.mu.Unlock()
		twin := it
		twin.bufs = make([][]byte, len(it.bufs))
		for i, b := range it.bufs {
			twin.bufs[i] = bytes.Clone(b)
		}
		deliver(twin)
		return false
	}
	f.mu.Unlock()
	return false
}

func (f *Faults) flow(k faultKey) *faultFlow {
	if f.flows[k] == nil {
		f.flows[k] = &faultFlow{}
	}
	return f.flows[k]
}

// settle forgets a flow that holds nothing. The caller holds mu.
func (f *Faults) settle(k faultKey) {
	if fl := f.flows[k]; fl != nil && len(fl.delayed) == 0 && fl.held == nil {
		delete(f.flows, k)
	}
	f.armed.Store(len(f.rules) > 0 || len(f.flows) > 0)
}

// arrive is called once for each delayed frame. It preserves their order: one goroutine delivers
// at a time, and a frame stays queued until it is delivered, so that new frames wait behind it.
func (f *Faults) arrive(k faultKey) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl := f.flows[k]
	if fl.due++; fl.due > 1 {
		return
	}
	for ; fl.due > 0; fl.due-- {
		next := fl.delayed[0]
		f.mu.Unlock()
		next()
		f.mu.Lock()
		fl.delayed = fl.delayed[1:]
	}
	f.settle(k)
}

// letGo delivers a held frame that nothing has overtaken.
func (f *Faults) letGo(k faultKey) {
	f.mu.Lock()
	var held func()
	if fl := f.flows[k]; fl != nil {
		held, fl.held = fl.held, nil
	}
	f.settle(k)
	f.mu.Unlock()
	if held != nil {
		held()
	}
}
