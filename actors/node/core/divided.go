package core

import "sync"

// Divided are the shards led here of which replicas differ, and no majority says
// which is right. One comparison is not enough to say so: the replica that would
// make the majority may only be a little behind.
type Divided struct {
	mu     sync.Mutex
	shards map[uint64]division
}

type division struct {
	nodes []int32
	times int // comparisons in a row that found it
}

func (d division) certain() bool { return d.times > 1 }

// Set notes what a comparison of a shard found, and tells if it is news.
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

// Len returns how many there are.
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
