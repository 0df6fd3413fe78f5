package core

import "sync"

// Divided tracks the shards led here whose replicas have diverged with no majority for any state.
// It takes two consecutive comparisons, because the deciding replica may only be lagging.
type Divided struct {
	mu     sync.Mutex
	shards map[uint64]division
}

type division struct {
	nodes []int32
	times int // comparisons in a row that found it
}

func (d division) certain() bool { return d.times > 1 }

// Set records the result of a comparison and reports whether it newly confirms the divergence.
func (d *Divided) Set(shard uint64, nodes []int32) (news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(nodes) == 0 {
		delete(d.shards, shard)
		return false
	}
	if d.shards == nil {
		d.shards = make(map[uint64]division)
	}
	times := d.shards[shard].times + 1
	d.shards[shard] = division{nodes: nodes, times: times}
	return times == 2
}

func (d *Divided) of(shard uint64) []int32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if found := d.shards[shard]; found.certain() {
		return found.nodes
	}
	return nil
}

// Len returns the number of shards with confirmed divergence.
func (d *Divided) Len() (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, found := range d.shards {
		if found.certain() {
			n++
		}
	}
	return n
}
